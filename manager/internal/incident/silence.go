package incident

import (
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/reason"
)

// A silence is a cause whose requests no longer reach their place. Either they do not arrive, or they
// arrive as something else: those of a removed endpoint have no route, and those with an invalid key
// have no consumer.

const (
	// minRate is the rate in requests per second below which an endpoint's silence is ordinary.
	minRate = 0.5
	// established is how long a group's traffic must have flowed for its end to be critical.
	established = 10 * time.Minute
	// maxLockedOut is how many consumers can be the cause of rejected credentials. More are its victims.
	maxLockedOut = 3
)

// isSilent reports whether a silence lasts at a subject. Its rate is not learned meanwhile.
func (g *group) isSilent(p *profile) bool {
	return slices.ContainsFunc(g.causes, func(c *cause) bool {
		return c.Rate > 0 && (c.Place == p.Subject || c.Place.isGroup())
	})
}

// findSilences turns the falls of a group into causes.
func (j *judge) findSilences(g *group, now time.Time) {
	var endpoints, consumers []*profile
	for _, p := range g.all {
		f := &p.Volume.fall
		if f.sum < partEvidence/2 || f.loss() < 0.8 || f.lost() < 12 || now.Sub(f.onset) < exportInterval-tick ||
			f.added(f.whole) >= f.lost()/3 || !f.isRecent() || p.Volume.Day.Count < 15 || !p.calledAt(f.onset) {
			continue
		}
		if !g.hasRemoved(p) && (p.Volume.fallen() < 12 || !p.Volume.isSteady()) { // it may be a pause
			continue
		}
		if p.Subject.isEndpoint() {
			endpoints = append(endpoints, p)
		} else if p.Subject.Consumer != "" {
			consumers = append(consumers, p)
		}
	}
	j.findReplaced(g, slices.DeleteFunc(slices.Clone(endpoints), func(p *profile) bool { return !g.mayHaveRemoved(p, now) }), now)
	if len(consumers) <= maxLockedOut {
		j.findReplaced(g, consumers, now)
	}
	if g.hasStopped(g.profile, now) && (len(endpoints) != 1 || endpoints[0].Volume.fall.lost() < 0.8*g.Volume.fall.lost()) {
		j.beginSilence(g, g.profile, symptom{Class: missing}, 0, now)
		for _, p := range g.all {
			p.Volume.fall = fall{}
		}
	}
	for _, p := range endpoints {
		if g.hasStopped(p, now) {
			g.Volume.fall = fall{}
			j.beginSilence(g, p, symptom{Class: missing}, 0, now)
		}
	}
}

// hasStopped reports whether a subject has lost steady traffic, and no other symptom accounts for that.
func (g *group) hasStopped(p *profile, now time.Time) bool {
	v, least := &p.Volume, 0.55
	f := &v.fall
	if p != g.profile {
		if least = 0.9; f.rate < minRate || now.Sub(p.harmed) < 2*time.Minute || g.isPassing(p) {
			return false
		}
	}
	return f.sum >= alarmEvidence && max(f.loss(), 1-v.Recent.perSecond()/f.rate) >= least && f.lost() >= 20 && now.Sub(f.onset) >= exportInterval-tick && f.whole.seconds >= 1.5*exportInterval.Seconds() &&
		f.added(f.whole) < f.lost()/3 && f.telling().troubled <= f.telling().admitted/3 && p.Volume.isSteady() && v.fallen() >= alarmEvidence
}

// mayHaveRemoved reports whether an endpoint's requests can have stopped because its route is gone. Where
// routes come from revisions, that takes a new one at that time, which lacks it.
func (g *group) mayHaveRemoved(p *profile, now time.Time) bool {
	if f := &p.Volume.fall; g.revision != 0 {
		return g.lacks(p.Subject, now) && (g.revised.After(f.onset) || f.beganAbout(g.revised))
	}
	return !g.isPassing(p)
}

// isPassing reports whether an endpoint's part of its group's traffic was well above that of the last
// hours. Such traffic is that of a job, which ends.
func (g *group) isPassing(p *profile) bool {
	return p.Volume.fall.rate/g.Volume.Level.perSecond() > min(1.4, 1.1+3/math.Sqrt(p.Volume.Level.Count))*p.Volume.Day.Count/g.Volume.Day.Count
}

// findReplaced begins a silence at subjects whose requests have turned into rejections: those rose
// when these stopped, and by about as much.
func (j *judge) findReplaced(g *group, silent []*profile, now time.Time) {
	if len(silent) == 0 {
		return
	}
	// Those that stopped earlier did so for another reason.
	last := slices.MaxFunc(silent, func(a, b *profile) int { return a.Volume.fall.onset.Compare(b.Volume.fall.onset) })
	silent = slices.DeleteFunc(slices.Clone(silent), func(p *profile) bool { return !p.Volume.fall.beganAbout(last.Volume.fall.onset) })
	busiest, lostRate := silent[0], 0.0
	for _, p := range silent {
		if lostRate += p.Volume.fall.lost() / p.Volume.fall.whole.seconds; p.Volume.fall.rate > busiest.Volume.fall.rate {
			busiest = p
		}
	}
	f := &busiest.Volume.fall
	s, added, usual := j.replacement(g, silent, f.onset, now)
	lost, most := lostRate*f.whole.seconds, 3.0
	if busiest.Subject.Consumer != "" {
		most = 1.6
	}
	if s == nil || lostRate < usual/4 || min(lost, added) < max(lost/2, 3.5*math.Sqrt(usual*f.whole.seconds+1)) || added > most*lost+3*math.Sqrt(lost) {
		if s, usual = j.behindScanner(g, busiest, lost); s == nil {
			return
		}
	}
	if busiest.Subject.Consumer != "" {
		// A stranger who tries all endpoints is rejected at those of the consumer too.
		var all float64
		if usual, all = j.rejections(g, s, f.onset); all > 1.5*usual*f.whole.seconds+3*lost {
			return
		}
	}
	for _, p := range silent[:min(len(silent), maxListed)] {
		j.beginSilence(g, p, *s, usual, now)
	}
}

// rejections returns the rate of a symptom's requests without a consumer before an onset, and their number since.
func (j *judge) rejections(g *group, s *symptom, onset time.Time) (before, since float64) {
	count := func(w *window) (n float64) {
		for _, p := range w.reports {
			for i := range p.rows {
				if r := &p.rows[i]; r.symptom == s && r.consumer == nil {
					n += r.n
				}
			}
		}
		return n
	}
	earlier := j.window(g, nil, onset.Add(-time.Minute))
	earlier.endBefore(onset)
	return count(earlier) / max(earlier.seconds, 1), count(j.window(g, nil, onset))
}

// behindScanner returns the symptom of requests without a route, and the rate of those that are a scanner's,
// if they can include what an endpoint has lost. Their rise does not show then, so the endpoint's steady
// traffic must have stopped with a new revision.
func (j *judge) behindScanner(g *group, p *profile, lost float64) (*symptom, float64) {
	f := &p.Volume.fall
	if !p.Subject.isEndpoint() || !f.beganAbout(g.revised) || !g.hasRemoved(p) && p.Volume.fallen() < alarmEvidence || f.loss() < 0.95 {
		return nil, 0
	}
	s := j.intern(symptom{Class: rejected, Reason: reason.NoRoute, Status: http.StatusNotFound})
	if _, n := j.rejections(g, s, f.onset); n >= lost {
		return s, (n - lost) / f.whole.seconds
	}
	return nil, 0
}

// replacement returns the symptom that rose most at the onset among those that the silent subjects'
// requests can have turned into, with the number of its additional requests and the highest rate that
// it can have had before.
func (j *judge) replacement(g *group, silent []*profile, onset, now time.Time) (best *symptom, added, usual float64) {
	onset = onset.Add(-tick + tickDelay)
	since := onset.Add(-min(max(5*now.Sub(onset), 2*time.Minute), keepRows))
	before, lately, after := map[*symptom]float64{}, map[*symptom]float64{}, map[*symptom]float64{}
	called, seconds := map[*profile]float64{}, 0.0 // the requests of the silent consumers before, by endpoint
	var rows []placedRow
	for _, p := range j.reports {
		if p.group != g || p.at.Before(since) {
			continue
		}
		if p.at.Before(onset) {
			seconds += p.seconds
		}
		for i := range p.rows {
			r := &p.rows[i]
			if r.consumer != nil && slices.Contains(silent, r.consumer) {
				called[r.endpoint] += r.n
			} else if silent[0].Subject.mayBecome(r) {
				rows = append(rows, placedRow{report: p, row: r})
			}
		}
	}
	early, middle := map[*symptom]float64{}, onset.Add(now.Sub(onset)/2)
	taken := map[row]float64{} // by endpoint and symptom
	for _, r := range rows {
		n, k := r.n, row{endpoint: r.endpoint, symptom: r.symptom}
		switch {
		case !r.unmatched() && called[r.endpoint] == 0:
			continue
		case r.at.Before(onset):
			if before[r.symptom] += n; onset.Sub(r.at) < blockLength && onset.Sub(r.at) >= exportInterval {
				lately[r.symptom] += n
			}
			taken[k] -= n * now.Sub(onset).Seconds() / max(seconds, 1)
			continue
		case !r.unmatched(): // a consumer's rejections are where its requests were
			n = min(n, max(0, 3*called[r.endpoint]*now.Sub(onset).Seconds()/max(seconds, 1)+3-taken[k]))
		}
		if after[r.symptom], taken[k] = after[r.symptom]+n, taken[k]+n; r.at.Before(middle) {
			early[r.symptom] += n
		}
	}
	for s, n := range after {
		rate := max((before[s]+2*math.Sqrt(before[s]))/max(seconds, 1), lately[s]/(blockLength-exportInterval).Seconds())
		more := n - rate*now.Sub(onset).Seconds()
		// A rise that began much later has another cause.
		if more > added && seconds >= exportInterval.Seconds()-1 && (now.Sub(onset) < blockLength || early[s]-rate*middle.Sub(onset).Seconds() >= more/5) {
			best, added, usual = s, more, rate
		}
	}
	return best, added, usual
}

// mayBecome reports whether the requests of an endpoint or a consumer can turn into those of a row.
func (s subject) mayBecome(r *row) bool {
	if s.isEndpoint() {
		return r.unmatched()
	}
	return r.symptom != nil && r.consumer == nil && r.symptom.ofCredentials()
}

func (j *judge) beginSilence(g *group, p *profile, s symptom, usual float64, now time.Time) {
	f := p.Volume.fall
	p.Volume.fall = fall{}
	if len(g.causes) >= maxCauses {
		return
	}
	j.causes++
	c := &cause{id: j.causes, Place: p.Subject, Symptom: s, Usual: usual, Onset: f.onset, Share: f.loss(), Rate: f.rate, harmed: f.lost()}
	c.begin(j.intern(s), now)
	c.recent, c.recentSeconds = ratio{f.whole.admitted, (usual + f.rate) * f.whole.seconds}, f.whole.seconds
	c.assessSilence(g)
	j.findLockedOut(g, c, now)
	g.causes = append(g.causes, c)
	if s.Class != missing { // the group has lost these requests too
		g.Volume.fall = fall{}
	}
}

// countSilence counts the admitted requests of the place as Requests, and their replacements as Harmed.
func (c *cause) countSilence(p *report, r *row) {
	if selected, _ := c.Place.selects(p, r); selected && (r.symptom == nil || !r.symptom.Class.mayBeStrangers()) {
		c.step.Requests += r.n
	} else if r.symptom == c.symptom && c.Place.mayBecome(r) {
		c.step.Harmed += r.n
	}
}

// followSilence ends a silence when most of the traffic is back, or when clients have stopped trying.
// Traffic that stays away is accepted after as long as it had flowed.
func (c *cause) followSilence(g *group, step ratio, now time.Time) {
	left := decay(time.Duration(g.seconds*1e9), time.Duration(max(10, 8/c.Rate)*1e9))
	c.recent, c.recentSeconds = c.recent.times(left).plus(step), c.recentSeconds*left+g.seconds
	c.harmed += c.Rate*g.seconds - step.Requests
	if !c.Place.isGroup() { // the group has not lost these requests for another reason
		g.step.admitted += c.Rate * c.Share * g.seconds
	}
	share := 1 - min(1, c.recent.Requests/max(c.recentSeconds, 1)/c.Rate)
	if share >= c.Share-0.15 {
		c.until, c.Share = now, max(c.Share, share)
	} else if c.Symptom.Class == missing && share >= 0.5 && now.Sub(c.until) > blockLength { // only a part is back
		c.until, c.Share = now, share
	}
	c.assessSilence(g)
	if c.Symptom.Class != missing {
		// This is the cumulative sum for Poisson counts, of the usual rate against that with half of the requests.
		// A stranger who leaves takes more requests away than the clients could.
		if rate := step.Harmed / max(g.seconds, 1e-9); (c.Usual/3-rate)*g.seconds > 3 {
			c.Usual, c.recovery = c.Usual/3, 0
		}
		usual := max(c.Usual, c.Rate/20)
		c.recovery = max(0, c.recovery+c.Rate/2*g.seconds-step.Harmed*math.Log(1+c.Rate/2/usual))
		c.over = share < 0.5 || c.Rate < 2*c.Usual && now.Sub(c.Onset) > time.Hour || c.recovery >= recoveryEvidence+c.Rate*exportInterval.Seconds()
		return
	}
	p, limit := g.profiles[c.Place], time.Hour
	if c.Critical {
		limit = acceptAfter
	}
	if c.over = share < 0.35; p == nil || now.Sub(c.Onset) > min(max(c.Onset.Sub(p.First), established/2), limit) {
		c.over = true
		g.Volume.lower(c.Rate * c.Share)
		for _, other := range g.all {
			if other == p || c.Place.isGroup() {
				other.Volume = volume{}
			}
		}
	}
}

func (c *cause) assessSilence(g *group) {
	if c.Symptom.Class == missing {
		c.Critical = c.Critical || c.Rate*c.Share >= 0.85*g.Volume.Level.perSecond() && c.Onset.Sub(g.First) >= established
	} else {
		c.Critical = c.harmed >= leastCritical
	}
}

func (c *cause) describeSilence(f *finding) {
	f.share, f.harmed = c.Share, max(0, c.harmed)+c.Rate*c.Share*c.unseen
	if c.Symptom.Class != missing && c.Share >= 0.8 { // what is left came before the onset
		f.share = 1
	}
	if c.Place.isEndpoint() {
		f.endpoints = []hit{{c.Place, ratio{c.Rate, c.Rate * f.share}}}
	}
	if c.Place.Consumer != "" {
		f.consumers[c.Place.Consumer] = f.harmed
	}
	c.lockout.name(f)
}

// calledAt reports whether a subject still had requests about a time, as far as its rate can tell.
func (p *profile) calledAt(t time.Time) bool {
	return t.Sub(p.Last).Seconds() <= 2*exportInterval.Seconds()+4/p.Volume.Level.perSecond()
}
