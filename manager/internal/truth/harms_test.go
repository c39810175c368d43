package truth

import (
	"fmt"
	"net/http"
	"slices"
	"time"
)

// This file finds in a team's log what has happened, and what the manual calls critical.

// A harm is one stretch of trouble.
type harm struct {
	topic topic
	// period lasts from its first sign to its last.
	period
	// critical is when it met the manual's condition for that, or zero. A message is due within some time after that.
	critical time.Time
	within   time.Duration
	// visits has the harmed requests.
	visits []visit
}

// looksUsualAtFirst reports whether the first and last few requests of a harm could be chance, or expired tokens.
func (h harm) looksUsualAtFirst() bool {
	f := h.visits[0].fault
	return f.share < 1 || f.host != 0 || h.visits[0].response == lockedOut
}

func (h harm) describe() string {
	if len(h.visits) == 0 {
		return "no requests"
	}
	v := h.visits[0]
	return fmt.Sprintf("%d requests to %s (only %v, host %d) got %v", len(h.visits), v.fault.backend, v.fault.only, v.fault.host, v.response)
}

func (w *team) harms() []harm {
	return slices.Concat(w.harmedRequests(), w.silences(), w.crashLoops(), w.fullDisk())
}

// reportingDelay is how long after its condition the manual promises a critical message about the traffic.
func (w *team) reportingDelay() time.Duration { return 2*w.period + 30*sec }

func (w *team) harmedRequests() (all []harm) {
	for _, f := range w.faults {
		h := harm{topic: ofRequests, within: w.reportingDelay()}
		for _, v := range w.visits {
			if v.fault == f {
				h.visits = append(h.visits, v)
			}
		}
		if len(h.visits) > 0 {
			h.period = period{h.visits[0].at, h.visits[len(h.visits)-1].at}
			h.critical = criticalAt(f, h.visits)
			all = append(all, h)
		}
	}
	return all
}

// criticalAt returns when the requests of a fault reached a row of the manual's table, or zero. All faults have
// the share of a row.
func criticalAt(f *fault, visits []visit) time.Time {
	const thinEnough, thinFor = 5, 5 * minute

	if f.took > 0 {
		return time.Time{}
	}
	enough := 20
	if visits[0].call == noCall { // Rejections must be told from those of a scanner.
		enough *= 2
	}
	isFailure := visits[0].call == 0 || visits[0].call >= http.StatusInternalServerError
	byEndpoint := map[*endpoint][]visit{}
	for i, v := range visits {
		own := append(byEndpoint[v.to], v)
		byEndpoint[v.to] = own
		isThinOutage := isFailure && f.share == 1 && f.host == 0 && len(own) >= thinEnough && v.at.Sub(own[0].at) >= thinFor
		if i+1 >= enough || isThinOutage {
			return v.at
		}
	}
	return time.Time{}
}

// silences returns the times in which no process has run.
func (w *team) silences() (all []harm) {
	silentAfter := max(3*w.period, minute)
	for _, ended := range w.lives {
		if ended.until.IsZero() {
			continue
		}
		h := harm{topic: ofSilence, period: period{since: ended.until}, within: 30 * sec}
		for _, l := range w.lives {
			runsLater := l.until.IsZero() || l.until.After(h.since)
			if runsLater && (h.until.IsZero() || l.since.Before(h.until)) {
				h.until = l.since
			}
		}
		if h.until.Sub(h.since) > silentAfter+h.within {
			h.critical = h.since.Add(silentAfter)
		}
		if h.until.After(h.since) {
			all = append(all, h)
		}
	}
	return all
}

// crashLoops returns the restarts of the first replica that have brought no new version, if there are three.
func (w *team) crashLoops() []harm {
	const restarts = 3

	lives := slices.DeleteFunc(slices.Clone(w.lives), func(l life) bool { return l.replica != 0 || l.version != w.lives[0].version })
	if len(lives) <= restarts {
		return nil
	}
	h := harm{topic: ofCrashLoop, period: period{lives[1].since, lives[len(lives)-1].since}, within: 2*w.period + minute}
	if second := lives[1]; second.until.Sub(second.since) < minute {
		h.critical = lives[restarts].since
	}
	return []harm{h}
}

func (w *team) fullDisk() []harm {
	if w.diskLow == (period{}) {
		return nil
	}
	return []harm{{topic: ofDisk, period: w.diskLow, critical: w.diskFull.since, within: 90 * sec}}
}
