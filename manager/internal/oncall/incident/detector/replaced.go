package detector

import (
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/strangers"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// This file finds the silences whose requests arrive as something else: those of a removed endpoint
// have no route, and those with an invalid key have no consumer.

const (
	// maxLockedOut is how many consumers can be the cause of rejected credentials. More are its victims.
	maxLockedOut = 3
	// maxTries is how often a client may send a request that is rejected.
	maxTries = 4
	// pauseEvidence tells a silence from a pause.
	pauseEvidence = 12
	// strangerEvidence is the log of the odds against a stranger who arrives at one endpoint at one time.
	strangerEvidence = 6
)

// stoppedLast returns the subjects that fell silent with the latest of them, the busiest first, and the
// requests that they have lost since its onset. The others stopped for another reason.
func stoppedLast(silent []*profile) (together []*profile, lost float64) {
	last := slices.MaxFunc(silent, func(a, b *profile) int { return a.Volume.fall.onset.Compare(b.Volume.fall.onset) })
	for _, p := range silent {
		if f := &p.Volume.fall; f.beganAbout(last.Volume.fall.onset) {
			together = append(together, p)
			lost += f.lost() / f.whole.seconds
			if f.rate > together[0].Volume.fall.rate {
				together[0], together[len(together)-1] = p, together[0]
			}
		}
	}
	return together, lost * together[0].Volume.fall.whole.seconds
}

// findRemoved begins a silence at endpoints if the requests without a route rose when theirs stopped, and
// by about as much. Beside a scanner that rise does not show, so they must have stopped with a new revision.
func (j *judge) findRemoved(g *group, silent []*profile, now time.Time) {
	const (
		// To show among the usual requests without a route, the lost ones must be one of usualParts of them,
		// and exceed their noise by riseDeviations.
		usualParts     = 4
		riseDeviations = 3.5
		// At least one such part of the added requests must have come in the first half.
		firstHalfParts = 5
		// A removed endpoint gets nothing but the requests that were under way.
		removedLoss = 0.95
	)

	if len(silent) == 0 {
		return
	}
	silent, lost := stoppedLast(silent)
	v := &silent[0].Volume
	around := j.around(g, v.fall.onset, now)
	s := harm.Symptom{Class: harm.Rejected, Reason: reason.NoRoute, Status: http.StatusNotFound}
	n := counts{}
	around.each(func(r *row, in period) {
		if r.unmatched() {
			s, n[in] = *r.symptom, n[in]+r.n
		}
	})
	seconds := around.seconds.after()
	lost *= seconds / v.fall.whole.seconds
	usual := max(around.rateBefore(n), (n.before()+2*math.Sqrt(n.before()))/max(around.seconds.before(), 1))
	added := n.after() - usual*seconds
	switch {
	case around.hasPast() && lost >= usual*seconds/usualParts && min(lost, added) >= max(lost/2, riseDeviations*math.Sqrt(usual*seconds+1)) && added <= maxAttempts*(lost+math.Sqrt(lost)) &&
		(seconds < harm.BlockLength.Seconds() || n[firstHalf]-usual*around.seconds[firstHalf] >= added/firstHalfParts): // a much later rise has another cause
	case n.after() >= lost && (g.hasRemoved(silent[0]) || (v.fall.beganAbout(g.revised) && v.fallen() >= harm.AlarmEvidence && v.fall.loss() >= removedLoss)):
		usual = (n.after() - lost) / max(seconds, 1)
	default:
		return
	}
	for _, p := range silent[:min(len(silent), harm.MaxListed)] {
		j.beginSilence(g, p, s, usual, now)
	}
}

// mayProveRemoved reports whether the requests without a route have lately risen by half of what a young fall lacks.
// A lull can have begun that fall too early for findRemoved, which matters less as it goes on.
func (j *judge) mayProveRemoved(g *group, p *profile, now time.Time) bool {
	const youngFor = 2 * time.Minute

	f := &p.Volume.fall
	if now.Sub(f.onset) > youngFor || !g.mayHaveRemoved(p, now) {
		return false
	}
	around := j.around(g, f.onset, now)
	var n counts
	around.each(func(r *row, in period) {
		if r.unmatched() {
			n[in] += r.n
		}
	})
	return n[secondHalf] >= max((2*around.rateBefore(n)+f.rate/2)*around.seconds[secondHalf], 1)
}

// lostRequests are those of a silence, up to its last tick.
type lostRequests struct {
	until      time.Time
	rate       float64
	hadNoRoute bool
}

// suspectLostRoute notes that an endpoint has no requests while about as many have no route. That can be too short or
// too early to prove, and still explains what follows.
func (g *group) suspectLostRoute(p *profile, now time.Time) {
	f := &p.Volume.fall
	lost := f.rate * f.dry
	isReplaced := lost >= pauseEvidence && g.unmatched-p.unmatchedBefore >= lost/2
	if p.Subject.IsEndpoint() && isReplaced && f.isRecent() && p.lost.until.Before(now) {
		p.lost = lostRequests{until: now, rate: f.rate}
	}
}

// mayBecome reports whether the rejections of a chart can be those requests again. The next deploy can bring an endpoint
// back with another mistake.
func (l lostRequests) mayBecome(s *harm.Symptom, c *chart) bool {
	return (l.hadNoRoute || s.IsClientStatus()) && c.onset.Sub(l.until) <= harm.BlockLength
}

func (l lostRequests) wereAsManyAs(rate float64) bool {
	return rate >= l.rate/harm.ClearRatio && rate <= maxAttempts*l.rate
}

// findUnrecognized begins a silence at those of the falling consumers whose credentials are rejected.
func (j *judge) findUnrecognized(g *group, falling []*profile, now time.Time) {
	// The test is costly, so it repeats only when the loss has grown by this factor.
	const retestGrowth = 1.15

	silent := slices.DeleteFunc(slices.Clone(falling), func(p *profile) bool { return !p.Volume.isSilent() })
	if len(silent) > 0 && len(silent) <= maxLockedOut {
		j.testCredentials(g, silent, now)
	}
	// Many consumers may pause at once. Each is tested again when its fall has grown.
	budget := maxExplained
	for _, p := range falling {
		if f := &p.Volume.fall; !p.Volume.isSteady() && f.rate*f.dry >= pauseEvidence && f.loss() < outageShare {
			f.skipPauses(p.Last)
		}
		if v := &p.Volume; v.pauses() && v.fall.dry < 2*v.Pauses[1] {
			continue
		}
		if f := &p.Volume.fall; budget > 0 && f.lost() > retestGrowth*f.tested && shortfall(f.telling().admitted, f.rate*f.telling().seconds) >= pauseEvidence {
			budget, f.tested = budget-1, f.lost()
			j.testCredentials(g, []*profile{p}, now)
		}
	}
}

// testCredentials begins a silence at consumers if rejections without a consumer have appeared when and
// where their requests are missing. That must be all the clearer if they may only have paused.
func (j *judge) testCredentials(g *group, consumers []*profile, now time.Time) {
	const (
		// A consumer that is rejected goes on sending most of its requests.
		minSentShare = 0.6
		// Retries can make the rejections this many times the lost requests.
		maxRejectedFactor = 1.6
	)

	consumers, _ = stoppedLast(consumers)
	v := &consumers[0].Volume
	around := j.around(g, v.fall.onset, now)
	if !around.hasPast() {
		return
	}
	var others counts // the requests that other clients got through
	own := byEndpoint{}
	rejections := map[*harm.Symptom]byEndpoint{}
	around.each(func(r *row, in period) {
		if slices.Contains(consumers, r.consumer) {
			own.add(r, in)
		} else if mayBecome(consumers[0].Subject, r) {
			if rejections[r.symptom] == nil {
				rejections[r.symptom] = byEndpoint{}
			}
			rejections[r.symptom].add(r, in)
		} else if !r.unmatched() {
			others[in] += r.n
		}
	})
	sent, rate := own.sum(), 0.0
	for _, p := range consumers {
		rate += p.Volume.fall.rate
	}
	rate = min(burstFactor*rate, sent.before()/around.seconds.before()) // not that of a burst
	var lost counts
	for _, in := range halves {
		lost[in] = max(0, rate*around.seconds[in]-sent[in])
	}
	most := float64(strangerEvidence + pauseEvidence)
	fewest := minSentShare // of the lost requests that it has sent
	if v.isSteady() {
		most = most - min(v.fallen(), pauseEvidence)
		fewest = 1
	}
	var best *harm.Symptom
	for s, rejected := range rejections {
		all := rejected.sum()
		cells := around.cells(g, s, rejected, own)
		usual := around.rateBefore(all) * around.seconds.after()
		evidence := 0.0
		tries := (all.after() - usual) / max(lost.after(), 1)
		// Far more rejections are those of many consumers, or of a stranger who tries all endpoints.
		if all.after() <= maxRejectedFactor*(usual+lost.after())+noiseDeviations*math.Sqrt(lost.after()) {
			evidence = around.replaces(cells, lost, min(max(tries, fewest), 1))
		}
		// They may also be retries, if the other clients do not lack them.
		if tries > 1 && tries <= maxTries &&
			others.before()/around.seconds.before()*around.seconds.after()-others.after() < (tries-1)*lost.after()/2 {
			evidence = max(evidence, around.replaces(cells, lost, tries)-strangerEvidence)
		}
		if evidence > most {
			best, most = s, evidence
		}
	}
	if best == nil {
		return
	}
	// Some of the earlier rejections are theirs too, if the harm came gradually.
	all := rejections[best].sum()
	usual := max(0, min(around.rateBefore(all), (all.after()-v.fall.lost())/max(around.seconds.after(), 1)))
	for _, p := range consumers {
		j.beginSilence(g, p, *best, usual, now)
	}
}

// A cell holds the rejections at some endpoints.
type cell struct {
	rejected counts
	// part is the cell's share of the consumers' requests, and usual the rate of rejections that the others bring.
	part, usual float64
	endpoints   float64
}

// The first cells pool the endpoints that the consumers were not seen to call, and those that they seldom
// call, by how much they would stand out there.
const (
	missed = iota
	crowded
	quiet
)

// cells gives a cell to each endpoint that consumers called often.
func (a *surroundings) cells(g *group, s *harm.Symptom, rejected, own byEndpoint) []cell {
	// An endpoint with fewer requests has no reliable rate of its own.
	const minCellRequests = 10

	// This much of each count stands for the endpoints that the sample has missed.
	const discount = 0.6
	cells := make([]cell, quiet+1)
	sent := own.sum().before()
	cells[missed] = cell{rejected: rejected.sum(), endpoints: float64(len(g.routes))}
	share := g.usual(s).Usual.Single.Share()
	for endpoint, calls := range own {
		n := calls.before()
		if n < 1 || endpoint == nil {
			continue
		}
		i := crowded
		usual := share * endpoint.Volume.Level.perSecond()
		if n >= minCellRequests || rejected[endpoint].before() >= minCellRequests {
			i, cells = len(cells), append(cells, cell{})
		} else if n-discount >= 2*usual*a.seconds.before() {
			i = quiet
		}
		c, rest := &cells[i], &cells[missed]
		c.part += (n - discount) / sent
		c.endpoints++
		c.usual += usual
		rest.part += discount / sent
		rest.endpoints--
		for in, k := range rejected[endpoint] {
			c.rejected[in], rest.rejected[in] = c.rejected[in]+k, rest.rejected[in]-k
		}
	}
	return cells
}

// replaces returns the log-likelihood ratio that the rejections in each cell have risen by its part of
// some lost requests and their retries, against that they are as before. A stranger can add any number in
// both cases, which bounds what one cell proves.
func (a *surroundings) replaces(cells []cell, lost counts, tries float64) (evidence float64) {
	const (
		// A gamma distribution of shape k varies by 1/√k, so these are a tenth and a fifth.
		usualShape    = 100
		consumerShape = 25
	)

	// A stranger who tries all endpoints shows where the consumers do not call. walk is its rate at each.
	rest := cells[missed]
	ordinary := rest.rejected.before()/a.seconds.before()*a.seconds.after() + rest.part*tries*lost.after()
	walk := max(0, rest.rejected.after()-ordinary-math.Sqrt(ordinary)) / max(a.seconds.after(), 1) / max(rest.endpoints, 1)
	for _, c := range cells {
		usual := max(a.rateBefore(c.rejected), c.usual) + harm.HalfRequest/a.seconds.before() + walk*max(c.endpoints, 0)
		for _, in := range halves {
			n := c.rejected[in]
			same := usual * a.seconds[in]
			more := c.part * tries * lost[in]
			// The usual rate is known to a tenth, and the consumers' to a fifth.
			shape := usualShape - (usualShape-consumerShape)*math.Pow(more/max(same+more, harm.Tiny), 2)
			likelihood := func(mean float64) float64 {
				withStranger := strangers.Likelihood(n, max(n, mean), shape)
				return withStranger + math.Log(math.Exp(strangers.Likelihood(n, mean, shape)-withStranger)+math.Exp(-strangerEvidence))
			}
			evidence += likelihood(same+more) - likelihood(same)
		}
	}
	return evidence
}

// mayBecome reports whether the requests of an endpoint or a consumer can turn into those of a row.
func mayBecome(s harm.Subject, r *row) bool {
	if s.IsEndpoint() {
		return r.unmatched()
	}
	return r.unrecognized()
}
