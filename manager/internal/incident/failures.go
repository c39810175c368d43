package incident

import (
	"math"
	"time"
)

const (
	// memory is the time constant with which usual values forget the past.
	memory = 30 * time.Minute
	// alarmEvidence is the log-likelihood ratio that raises an alarm. Chance reaches it about
	// once in ten million tests, and so do four 5xx in a row where 1 % is usual.
	alarmEvidence = 16
	// recoveryEvidence is the ratio that ends an alarm: four successes after a total outage.
	recoveryEvidence = 5
	// exactFor is how long after their onset no unusual failures can have left the window.
	exactFor = windowLength - 3*tick
	// enough is the number of requests in a window that make its share of failures useful.
	enough = 20
)

// A ratio counts requests and those of them that failed.
type ratio struct {
	Requests float64 `json:"requests,omitempty"`
	Failed   float64 `json:"failed,omitempty"`
}

func (r ratio) share() float64 {
	if r.Requests <= 0 {
		return 0
	}
	return min(1, max(0, r.Failed/r.Requests))
}

func (r ratio) served() float64       { return r.Requests - r.Failed }
func (r ratio) plus(o ratio) ratio    { return ratio{r.Requests + o.Requests, r.Failed + o.Failed} }
func (r ratio) times(f float64) ratio { return ratio{r.Requests * f, r.Failed * f} }

// evidence is the log-likelihood ratio of r under a failure probability of p against one of q.
func (r ratio) evidence(p, q float64) float64 {
	p, q = min(p, 1-1e-9), min(q, 1-1e-9)
	s := r.share()
	return r.Requests * (s*math.Log(p/q) + (1-s)*math.Log((1-p)/(1-q)))
}

// expected returns the highest share of failures that the usual traffic makes plausible.
func (c class) expected(usual ratio) float64 {
	if c == serverErrors {
		// No history is needed to tell that 5xx are bad, and none can excuse a majority of them.
		return min(max((usual.Failed+1)/(usual.Requests+100), 0.01), 0.25)
	}
	if usual.Requests < 1 {
		return 0.5
	}
	// This is the upper end of the Wilson score interval with z = 2.
	n, s := usual.Requests, usual.share()
	upper := (s + 2/n + 2*math.Sqrt(s*(1-s)/n+1/(n*n))) / (1 + 4/n)
	return min(max(upper, 0.02), 1)
}

// threshold returns the share of failures that is worth an alarm: twice the expected share, or
// half of the expected successes.
func (c class) threshold(expected float64) float64 {
	least := 0.04
	if c == clientErrors {
		least = 0.08
	}
	return expected + min(max(expected, least), (1-expected)/2)
}

// failures tests whether one class of failures has become unusually frequent.
//
// When a window has more failures than usual, it notes their onset and counts the requests
// that are reported after it. If those fail at an ordinary rate, they become part of the usual
// traffic. If they go on failing, the alarm is raised, and Usual stays as it is until it ends.
type failures struct {
	Usual ratio     `json:"usual,omitzero"`
	Onset time.Time `json:"onset,omitzero"`
	// Share is the share of requests that fail while the alarm is on, and 0 otherwise.
	Share float64 `json:"share,omitempty"`
	// Harmless says that the failures are not known to have displaced successful requests.
	Harmless bool `json:"harmless,omitempty"`

	atOnset float64   // the unusual failures of the report that showed the onset
	after   ratio     // the requests of later reports
	leaving float64   // the share of failures in the older requests, which leave the window
	before  ratio     // per second, before the onset
	lastBad time.Time // the last tick with a window above the threshold

	// These are used while the alarm is on.
	recent      ratio   // about the last 20 requests
	worst       float64 // the highest Share
	recovery    float64 // evidence that the failures have ended
	lastRequest time.Time
}

func (f *failures) on() bool { return f.Share > 0 }

func (f *failures) observe(c class, s step) {
	now := ratio{s.window.requests, s.window.failed[c]}
	expected := c.expected(f.Usual)
	threshold := c.threshold(expected)
	if now.Requests > 0 && now.share() >= threshold {
		f.lastBad = s.now
	}
	fresh := ratio{s.fresh, s.fresh * now.share()}
	if f.Onset.IsZero() {
		usual := f.Usual.share() * now.Requests
		firstSight := f.Usual.Requests < 1 && now.share() < threshold
		if s.fresh == 0 || firstSight || now.Failed <= usual+2*math.Sqrt(usual) {
			f.Usual = f.Usual.times(s.decay()).plus(fresh)
			return
		}
		// Unusual failures from before the last tick were found harmless already.
		earlier := s.previous.failed[c] - f.Usual.share()*s.previous.requests
		*f = failures{Usual: f.Usual, Onset: s.now, atOnset: max(0, now.Failed-usual-max(0, earlier)), before: s.rate, lastBad: f.lastBad}
		previous := ratio{s.previous.requests, s.previous.failed[c]}
		f.leaving = previous.share()
		if f.before.Requests == 0 {
			// There was one report at most. Its successes and those of this one are lower bounds.
			served := max(previous.served(), now.served()-previous.served())
			f.before = ratio{served + previous.Failed, previous.Failed}.times(1 / exportInterval.Seconds())
		}
		return
	}

	age := s.now.Sub(f.Onset)
	if age <= exactFor {
		left := max(0, s.previous.requests+s.fresh-now.Requests)
		fresh.Failed = now.Failed - s.previous.failed[c] + left*f.leaving
	}
	f.after = f.after.plus(fresh)
	if f.on() {
		f.follow(s, now, fresh, expected, threshold)
		return
	}
	if age < exportInterval || f.after.Requests == 0 {
		return
	}
	share := f.after.share()
	all := f.after.plus(ratio{f.atOnset, f.atOnset})
	switch {
	case share >= threshold && all.evidence(all.share(), expected) >= alarmEvidence:
		f.Share, f.worst, f.recent, f.lastRequest, f.lastBad = share, share, f.after, s.now, s.now
		f.Harmless = c != serverErrors && f.Usual.Requests < 1 || c == clientErrors && !f.displaces(age)
	case share < threshold && (f.after.Requests >= enough || share == 0 && f.after.Requests >= 3), age > memory:
		f.Usual = f.Usual.times(decay(age, memory)).plus(ratio{f.after.Requests, f.after.Requests * share})
		f.Onset = time.Time{}
	}
}

// displaces reports whether the failures took the place of successful requests, beyond what
// chance explains. A scanner only adds failures, and a quiet night only removes successes.
func (f *failures) displaces(age time.Duration) bool {
	expected := f.before.times(age.Seconds())
	served := expected.served()
	lost, added := served-f.after.served(), f.after.Failed-expected.Failed
	if f.after.Requests >= enough/4 && f.after.served() < 1 && f.Usual.share() < 0.5 {
		return true // nothing succeeds, whatever the rate was
	}
	replaced := added >= max(lost/2, 3*math.Sqrt(expected.Failed+1)) && lost >= min(added, served)/2
	return lost >= 3*math.Sqrt(served) && (replaced || lost >= 0.95*served)
}

// follow updates an alarm that is on, and ends it after enough successes or when requests stop.
func (f *failures) follow(s step, now, fresh ratio, expected, threshold float64) {
	age := s.now.Sub(f.Onset)
	if s.fresh > 0 || f.lastRequest.IsZero() {
		f.lastRequest = s.now
	}
	if f.Harmless && s.fresh > 0 && (age <= time.Minute || f.after.Requests <= enough) && f.before.Requests > 0 && f.Usual.Requests >= 1 {
		f.Harmless = !f.displaces(age)
	}
	f.recent = f.recent.times(min(1, enough/max(f.recent.Requests, 1))).plus(fresh)
	share := f.recent.share()
	if age > windowLength && now.Requests >= enough {
		share = now.share()
	}
	if share >= threshold {
		f.Share, f.worst = share, max(f.worst, share)
	}
	f.recovery = max(0, f.recovery+fresh.evidence(expected, max(threshold, min(f.worst, 0.8))))
	recovered := f.recovery >= recoveryEvidence && now.share() < (expected+threshold)/2
	if recovered || s.now.Sub(f.lastRequest) > s.patience {
		*f = failures{Usual: f.Usual, lastBad: f.lastBad}
	}
}

// accept ends the alarm, and takes its share of failures as usual.
func (f *failures) accept(requests float64) {
	requests = max(requests, enough)
	*f = failures{Usual: ratio{requests, requests * f.Share}}
}

// decay returns the weight that is left to a value after d.
func decay(d, constant time.Duration) float64 {
	return math.Exp(-max(0, d.Seconds()) / constant.Seconds())
}
