package incident

import (
	"math"
	"slices"
	"time"
)

// A silence is a cause whose requests no longer reach their place. Either they do not arrive, or they
// arrive as something else (replaced.go).

const (
	// minRate is the rate in requests per second below which only a long silence counts: one that lacks leastDry requests.
	minRate, leastDry = 0.5, 60
	// established is how long it takes to know a group's traffic.
	established = 10 * time.Minute
)

// hasSilence reports whether a silence lasts at a subject. Its rate is not learned meanwhile.
func (g *group) hasSilence(p *profile) bool {
	return slices.ContainsFunc(g.causes, func(c *cause) bool {
		return c.Rate > 0 && (c.Place == p.Subject || c.Place.isGroup())
	})
}

// findSilences turns the falls of a group into causes.
func (j *judge) findSilences(g *group, now time.Time) {
	var endpoints, consumers []*profile
	for _, p := range g.all {
		f := &p.Volume.fall
		if f.sum < partEvidence/2 || f.lost() < leastHarmed || now.Sub(f.onset) < exportInterval-tick ||
			f.added(f.whole) >= f.lost()/3 || !f.isRecent() || p.Volume.Day.Count < 15 || !p.calledAt(f.onset) {
			continue
		}
		if p.Subject.isEndpoint() && (p.Volume.isSilent() || g.hasRemoved(p)) {
			endpoints = append(endpoints, p)
		} else if p.Subject.Consumer != "" {
			consumers = append(consumers, p)
		}
	}
	j.findRemoved(g, slices.DeleteFunc(slices.Clone(endpoints), func(p *profile) bool { return !g.mayHaveRemoved(p, now) }), now)
	j.findUnrecognized(g, consumers, now)
	f := &g.Volume.fall
	if g.hasStopped(g.profile, now) && j.hasLostJob(g, now) {
		g.Volume.lower(f.rate * f.loss())
	}
	if g.hasStopped(g.profile, now) && (len(endpoints) != 1 || !g.hasStopped(endpoints[0], now) || endpoints[0].Volume.fall.lost() < 0.8*g.Volume.fall.lost()) {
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
	if p.isRejectedInstead() {
		return false
	}
	if p == g.profile && v.hasDriedUp() {
		return true
	}
	if p != g.profile {
		least = 0.9
		if now.Sub(p.harmed) < 2*time.Minute || g.isPassing(p, f.rate) {
			return false
		}
	}
	return f.rate >= minRate && f.sum >= alarmEvidence && max(f.loss(), 1-v.Recent.perSecond()/f.rate) >= least && f.lost() >= 20 && now.Sub(f.onset) >= exportInterval-tick && f.whole.seconds >= 1.5*exportInterval.Seconds() &&
		f.telling().troubled <= f.telling().admitted/3 && p.Volume.isSteady() && v.fallen() >= alarmEvidence
}

// isRejectedInstead reports whether new rejections account for much of a subject's fall.
func (p *profile) isRejectedInstead() bool {
	f := &p.Volume.fall
	return f.added(f.whole) >= f.lost()/3 || slices.ContainsFunc(p.Trackers, func(t *tracker) bool {
		return t.rise != nil && t.Symptom.Class.mayBeStrangers() && f.beganAbout(t.rise.began) && t.rise.highest().excess(t.rise.usual) >= f.lost()/2 && t.rise.usual < 0.05
	})
}

// mayHaveRemoved reports whether an endpoint's requests can have stopped because its route is gone. Where
// routes come from revisions, that takes a new one at that time, which lacks it.
func (g *group) mayHaveRemoved(p *profile, now time.Time) bool {
	f := &p.Volume.fall
	if g.revision != 0 {
		return g.lacks(p.Subject, now) && (g.revised.After(f.onset) || f.beganAbout(g.revised))
	}
	return !g.isPassing(p, p.Volume.fall.rate)
}

// isPassing reports whether a rate gives an endpoint a much larger part of its group's traffic than it had
// in the last hours. Such traffic is that of a job, which ends.
func (g *group) isPassing(p *profile, rate float64) bool {
	return rate > 1.5*p.Volume.usual && rate/g.Volume.Level.perSecond() > min(1.4, 1.1+3/math.Sqrt(p.Volume.Level.Count))*p.Volume.Day.Count/g.Volume.Day.Count
}

// hasLostJob reports whether a group's fall is the end of a job: its busiest endpoint had passing
// traffic, and the others go on.
func (j *judge) hasLostJob(g *group, now time.Time) bool {
	around, served := j.around(g, g.Volume.fall.onset, now), byEndpoint{}
	var busiest *profile
	around.each(func(r *row, in period) {
		if r.symptom == nil && r.endpoint != nil {
			served.add(r, in)
			if served[r.endpoint].before() > served[busiest].before() {
				busiest = r.endpoint
			}
		}
	})
	if busiest == nil || !g.isPassing(busiest, served[busiest].before()/around.seconds.before()) {
		return false
	}
	delete(served, busiest)
	others := served.sum()
	return others.after()*around.seconds.before() > 0.65*others.before()*around.seconds.after()
}

func (j *judge) beginSilence(g *group, p *profile, s symptom, usual float64, now time.Time) {
	f := p.Volume.fall
	p.Volume.fall, p.Volume.Recent.Count = fall{}, f.recent*p.Volume.Recent.Seconds
	if len(g.causes) >= maxCauses {
		return
	}
	j.causes++
	c := &cause{id: j.causes, Place: p.Subject, Symptom: s, Usual: usual, Onset: f.onset, Share: f.loss(), Rate: f.rate, harmed: f.lost()}
	c.beginning.gap = time.Duration(1e9 / f.rate)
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
	if selected, _ := c.Place.selects(p, r); selected && (r.symptom == nil || !r.symptom.Class.mayBeStrangers() || r.owner != nil && c.Symptom.Class == missing) {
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
		c.over = share < c.Share*c.Share/2 || c.Rate < 2*c.Usual && now.Sub(c.Onset) > time.Hour || c.recovery >= recoveryEvidence+c.Rate*exportInterval.Seconds()
		return
	}
	p, limit := g.profiles[c.Place], time.Hour
	if c.Critical {
		limit = acceptAfter
	}
	c.over = share < 0.35
	if p == nil || now.Sub(c.Onset) > min(max(c.Onset.Sub(p.First), established/2), limit) {
		c.accept(g)
	} else {
		pause := c.harmed / c.Rate
		if c.over && !c.Critical && c.Share >= 0.8 { // so that it is no news if it keeps happening
			p.Volume.addPause(pause)
			if p != g.profile && c.Rate >= g.Volume.expected()*0.85 {
				g.Volume.addPause(pause)
			}
		}
	}
}

// endSilences ends those whose requests came back as the rejections of a new cause.
func (w *window) endSilences(by *cause) {
	for _, c := range w.group.causes {
		if c.Symptom.Class != missing || !by.Symptom.Class.mayBeStrangers() || !by.Onset.After(c.Onset) {
			continue
		}
		if back, expected := w.sum(c.Place, func(r placedRow) bool { return r.owner == by }), c.Rate*w.seconds; back >= expected/2 {
			c.over, c.last, c.harmed = true, by.beginning.since, c.harmed-min(back, expected)
		}
	}
}

// acceptSilence stops expecting the requests that a silence lacks.
func (c *cause) acceptSilence(g *group) {
	g.Volume.lower(c.Rate * c.Share)
	for _, p := range g.all {
		v := &p.Volume
		if p.Subject == c.Place || c.Place.isGroup() {
			*v = volume{Day: v.Day, Busy: v.Busy, usual: v.usual, hasUsual: v.hasUsual}
		}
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
