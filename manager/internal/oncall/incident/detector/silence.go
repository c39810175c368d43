package detector

import (
	"math"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// A silence is a cause whose requests no longer reach their place. Either they do not arrive (absence.go),
// or they arrive as something else (replaced.go).

const (
	// minRate is the rate in requests per second below which only a long silence counts: one that lacks leastDry requests.
	minRate, leastDry = 0.5, 60
	// established is how long it takes to know a group's traffic.
	established = 10 * time.Minute
)

// hasSilence reports whether a silence lasts at a subject. Its rate is not learned meanwhile.
func (g *group) hasSilence(p *profile) bool {
	return slices.ContainsFunc(g.causes, func(c *cause) bool {
		return c.Rate > 0 && !c.absence.isRebased && (c.Place == p.Subject || c.Place.IsGroup())
	})
}

func (c *cause) isLostRoute() bool { return c.Rate > 0 && c.Place.IsEndpoint() && !c.isAbsence() }

// findSilences turns the falls of a group into causes.
func (j *judge) findSilences(g *group, now time.Time) {
	const (
		// A subject with fewer requests in the last hours has no rate that could fall.
		minDayRequests = 15
		// If one endpoint has this much of the group's loss, the incident is that endpoint's.
		minEndpointLoss = 0.8
	)

	var endpoints, consumers []*profile
	for _, p := range g.all {
		f := &p.Volume.fall
		g.suspectLostRoute(p, now)
		if f.sum < harm.PartEvidence/2 || f.lost() < leastHarmed || now.Sub(f.onset) < harm.ExportInterval-harm.Tick ||
			f.added(f.whole) >= f.lost()/replacedParts || !f.isRecent() || p.Volume.Day.Count < minDayRequests || !g.wasCalledAt(p, f.onset) {
			continue
		}
		if p.Subject.IsEndpoint() && (p.Volume.isSilent() || g.hasRemoved(p)) {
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
	if g.hasStopped(g.profile, now) && (len(endpoints) != 1 || !g.hasStopped(endpoints[0], now) || endpoints[0].Volume.fall.lost() < minEndpointLoss*g.Volume.fall.lost()) {
		j.beginSilence(g, g.profile, harm.Symptom{Class: harm.Missing}, 0, now)
		for _, p := range g.all {
			p.Volume.fall = fall{}
		}
	}
	for _, p := range endpoints {
		if g.hasStopped(p, now) && !j.mayProveRemoved(g, p, now) {
			g.Volume.fall = fall{}
			j.beginSilence(g, p, harm.Symptom{Class: harm.Missing}, 0, now)
		}
	}
}

// hasStopped reports whether a subject has lost steady traffic, and no other symptom accounts for that.
func (g *group) hasStopped(p *profile, now time.Time) bool {
	const (
		// A group has stopped when it has lost over half. Single subjects vary more.
		minGroupLoss = 0.55
		// A few requests may be missing by chance, and a single export may be late.
		minLostRequests  = 20
		minSilentExports = 1.5
	)

	v, least := &p.Volume, minGroupLoss
	f := &v.fall
	if p.isRejectedInstead() || g.hasOnlyBeenTried() {
		return false
	}
	if p == g.profile && v.hasDriedUp() {
		return true
	}
	if p != g.profile {
		least = harm.NearlyAll
		if now.Sub(p.harmed) < 2*time.Minute || g.isPassing(p, f.rate) {
			return false
		}
	}
	if !(f.rate >= minRate && f.sum >= harm.AlarmEvidence) {
		return false
	}
	isDeep := max(f.loss(), 1-v.Recent.perSecond()/f.rate) >= least && f.lost() >= minLostRequests
	hasLasted := now.Sub(f.onset) >= harm.ExportInterval-harm.Tick && f.whole.seconds >= minSilentExports*harm.ExportInterval.Seconds()
	restIsServed := f.telling().troubled <= f.telling().admitted/harm.ClearRatio
	return isDeep && hasLasted && restIsServed && p.Volume.isSteady() && v.fallen() >= harm.AlarmEvidence
}

// hasOnlyBeenTried reports whether the traffic of a group is too young and too little to have a rate. The first
// requests of a newcomer come at once, and stop.
func (g *group) hasOnlyBeenTried() bool {
	// A burst can lie in two reports.
	const leastRequests, leastFlow = 150, 2 * harm.ExportInterval

	isEnough := g.Flowed >= leastFlow && g.Volume.Day.Count >= leastRequests
	return !isEnough && g.Flowed < established && g.Volume.usual == 0
}

// isRejectedInstead reports whether new rejections account for much of a subject's fall.
func (p *profile) isRejectedInstead() bool {
	// Where rejections are common, an excursion says little about the fall.
	const maxUsualRejected = 0.05

	f := &p.Volume.fall
	return f.added(f.whole) >= f.lost()/replacedParts || slices.ContainsFunc(p.Trackers, func(t *tracker) bool {
		return t.excursion != nil && t.Symptom.Class.MayBeStrangers() && f.beganAbout(t.excursion.began) && t.excursion.highest().Excess(t.excursion.usual) >= f.lost()/2 && t.excursion.usual < maxUsualRejected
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
	const (
		// A job is well above the rate of this hour. Its part of the traffic has grown by minPartFactor plus
		// the noise, or by maxPartFactor in any case.
		overUsualRate = 1.5
		maxPartFactor = 1.4
		minPartFactor = 1.1
	)

	growth := min(maxPartFactor, minPartFactor+noiseDeviations/math.Sqrt(p.Volume.Level.Count))
	return rate > overUsualRate*p.Volume.usual && rate/g.Volume.Level.perSecond() > growth*p.Volume.Day.Count/g.Volume.Day.Count
}

// hasLostJob reports whether a group's fall is the end of a job: its busiest endpoint had passing
// traffic, and the others go on.
func (j *judge) hasLostJob(g *group, now time.Time) bool {
	// The other endpoints go on if they keep about two thirds of their rate.
	const minOthersLeft = 0.65

	around := j.around(g, g.Volume.fall.onset, now)
	served := byEndpoint{}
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
	return others.after()*around.seconds.before() > minOthersLeft*others.before()*around.seconds.after()
}

func (j *judge) beginSilence(g *group, p *profile, s harm.Symptom, usual float64, now time.Time) {
	f := p.Volume.fall
	p.Volume.fall = fall{}
	p.Volume.Recent.Count = f.recent * p.Volume.Recent.Seconds
	if len(g.causes) >= maxCauses {
		return
	}
	j.causes++
	c := &cause{id: j.causes, harmed: f.lost()}
	c.Cause = harm.Cause{Place: p.Subject, Symptom: s, Usual: usual, Onset: f.onset, Share: f.loss(), Rate: f.rate}
	c.beginning.Gap = time.Duration(1e9 / f.rate)
	if c.isLostRoute() { // A lull can precede the change that has removed it.
		c.beginning.Seen = timerange.Earlier(now, f.onset.Add(time.Minute))
	}
	c.begin(j.intern(s), now)
	c.recent = harm.Ratio{Requests: f.whole.admitted, Harmed: (usual + f.rate) * f.whole.seconds}
	c.recentSeconds = f.whole.seconds
	c.absence.arrived = f.whole.admitted
	c.absence.left = pace{f.telling().admitted, f.telling().seconds}
	c.assessSilence(g)
	j.findLockedOut(g, c, now)
	g.causes = append(g.causes, c)
	if s.Class != harm.Missing { // the group has lost these requests too
		g.Volume.fall = fall{}
	}
}

// countSilence counts the admitted requests of the place as Requests, and their replacements as Harmed.
func (c *cause) countSilence(p *report, r *row) {
	isAdmitted := r.symptom == nil || !r.symptom.Class.MayBeStrangers() || (r.owner != nil && c.Symptom.Class == harm.Missing)
	// A request that reaches a removed endpoint shows that its route is back, whatever it gets there.
	if selected, _ := p.selects(&c.Place, r); selected && (isAdmitted || c.isLostRoute()) {
		c.step.Requests += r.n
	} else if r.symptom == c.symptom && mayBecome(c.Place, r) {
		c.step.Harmed += r.n
	}
}

// followSilence ends a silence when most of the traffic is back, or when clients have stopped trying.
func (c *cause) followSilence(g *group, step harm.Ratio, now time.Time) {
	const (
		// The recent rate covers one export, and in thin traffic the time of a few requests.
		minMemorySeconds = 10
		memoryRequests   = 8
		// The usual rejections are lowered by the factor strangerDrop once minDropRequests are missing even
		// from that level.
		strangerDrop    = 3
		minDropRequests = 3
		// A usual rate of zero would make one rejection infinite evidence.
		usualRateParts = 20
	)

	left := decay(time.Duration(g.seconds*1e9), time.Duration(max(minMemorySeconds, memoryRequests/c.Rate)*1e9))
	c.recent = c.recent.Times(left).Plus(step)
	c.recentSeconds = c.recentSeconds*left + g.seconds
	c.harmed += (c.Rate-c.countedByLater(g))*g.seconds - step.Requests
	if !c.Place.IsGroup() && !c.absence.isRebased { // the group has not lost these requests for another reason
		g.step.admitted += c.Rate * c.Share * g.seconds
	}
	share := 1 - min(1, c.recent.Requests/max(c.recentSeconds, 1)/c.Rate)
	if p := g.profiles[c.Place]; p != nil && c.Place.IsEndpoint() {
		p.lost = lostRequests{until: now, rate: c.Rate, hadNoRoute: c.isLostRoute()}
	}
	if c.isAbsence() {
		c.followAbsence(g, step.Requests, share, now)
		return
	}
	if share >= c.Share-harm.ShareNoise {
		c.until, c.Share = now, max(c.Share, share)
	}
	c.assessSilence(g)
	// This is the cumulative sum for Poisson counts, of the usual rate against that with half of the requests.
	// A stranger who leaves takes more requests away than the clients could.
	if rate := step.Harmed / max(g.seconds, harm.Tiny); (c.Usual/strangerDrop-rate)*g.seconds > minDropRequests {
		c.Usual, c.recovery = c.Usual/strangerDrop, 0
	}
	usual := max(c.Usual, c.Rate/usualRateParts)
	c.recovery = max(0, c.recovery+c.Rate/2*g.seconds-step.Harmed*math.Log(1+c.Rate/2/usual))
	c.over = share < c.Share*c.Share/2 || (c.Rate < 2*c.Usual && now.Sub(c.Onset) > time.Hour) || c.recovery >= recoveryEvidence+c.Rate*harm.ExportInterval.Seconds()
}

// endSilences ends those whose requests came back as the rejections of a new cause.
func (w *window) endSilences(by *cause) {
	for _, c := range w.group.causes {
		if c.Symptom.Class != harm.Missing || !by.Symptom.Class.MayBeStrangers() || !by.Onset.After(c.Onset) {
			continue
		}
		if back, expected := w.sum(c.Place, func(r placedRow) bool { return r.owner == by }), c.Rate*w.seconds; back >= expected/2 {
			c.over = true
			c.last = by.beginning.Since
			c.harmed = c.harmed - min(back, expected)
		}
	}
}

func (c *cause) describeSilence(f *harm.Finding) {
	f.EndpointShare = c.Share
	f.Arrived = c.absence.arrived
	f.Harmed = max(0, c.harmed) + c.Rate*c.Share*c.unseen
	if c.Symptom.Class != harm.Missing && c.Share >= outageShare { // what is left came before the onset
		f.EndpointShare = 1
	}
	if c.Place.IsEndpoint() {
		f.Endpoints = []harm.Hit{{Subject: c.Place, Ratio: harm.Ratio{Requests: c.Rate, Harmed: c.Rate * f.EndpointShare}}}
	}
	if c.Place.Consumer != "" {
		f.Consumers[c.Place.Consumer] = f.Harmed
	}
	c.lockout.name(f)
}

// wasCalledAt reports whether a subject still had requests about a time, as far as its rate and the reports can tell.
// A gateway that is replaced loses its last report.
func (g *group) wasCalledAt(p *profile, t time.Time) bool {
	interval := harm.ExportInterval
	if n := len(g.reports); n > 0 && g.reports[n-1].isLong() {
		interval = g.reports[n-1].until.Sub(g.reports[n-1].since)
	}
	return t.Sub(p.Last).Seconds() <= 2*interval.Seconds()+longGap/p.Volume.Level.perSecond()
}
