package detector

import (
	"math"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/importance"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

const (
	// certain is evidence that nothing outweighs.
	certain = math.MaxFloat64
	// Rejections that need only presumedEvidence are taken for those of clients, unless there is evidence against that.
	presumedEvidence = -1.5
)

// harms reports whether the requests of an alarm are those of clients who were being served. It
// excuses those that prove to be the work of strangers.
func (g *group) harms(p *profile, t *tracker, c *chart, now time.Time) (ofClients float64, ok bool) {
	const (
		// Beside known strangers, the loss of clients needs more evidence.
		strangerPenalty = 1.25
		// Rejections that stand out this much need only the proof of their kind.
		minPlainShare = 0.02
		plainRatio    = 5
		// A loss of less than this share lies within the variation of a rate.
		smallShare = 0.3
		// So many invalid requests are those of clients.
		minInvalidShare = 0.2
		// A group whose rate is this many times the expected one is in a burst.
		burstingRate = 1.15
	)

	if !t.Symptom.Class.MayBeStrangers() {
		return certain, true
	}
	t.excursion.held = moments{} // whoever causes them, they must not hide a later rise
	if p.isShutOut(t, c) {
		return certain, true
	}
	if p.lost.mayBecome(t.symptom, c) && c.whole.admitted == 0 && c.Harmed < 2*leastHarmed {
		return 0, false // Their rate is too rough to excuse them.
	}
	needed := float64(displacedEvidence)
	known := c.known >= c.Harmed/2
	if c.Harmed > 2*c.rate*c.whole.seconds { // strangers have come in any case
		needed *= strangerPenalty
	} else if c.Share() >= max(minPlainShare, plainRatio*t.expected()) {
		needed = proofFor(&t.Symptom, known, isSpread(c.spread-1, t.Usual.Single.Share()*c.Requests, c.Harmed))
	}
	if needed >= displacedEvidence && c.Share() < smallShare { // the rate before is not known that well
		needed += 2
	}
	isVital := t.deniesVital(c)
	if isVital {
		needed = presumedEvidence
	}
	sample := p.Volume.sample(c)
	evidence := sample.Displaced()
	retried := sample
	if t.Symptom.MayBeMistake() { // each lost request may have been sent three times
		retried.Added /= maxAttempts
		if t.Symptom.Status == http.StatusBadRequest && c.Share() >= minInvalidShare { // strangers seldom get that far
			evidence = max(evidence, retried.Displaced())
			needed = min(needed, 1)
		} else if retried.Displaced() > 1 {
			evidence = max(evidence, retried.Displaced()-1)
		}
	}
	switch silent := g.hasSilence(p); { // the admitted requests are then missing anyway
	case silent && needed > 0:
		evidence = -displacedEvidence
	case silent:
		evidence = min(evidence, 0)
	case known && needed < 0 && g.Volume.Recent.perSecond() > burstingRate*g.Volume.before(): // in a burst, everything comes on top
		evidence = max(evidence, 0)
	}
	outnumbered := c.later.seconds >= 2*harm.ExportInterval.Seconds() && sample.Outnumbered()
	isRefuted := evidence <= -displacedEvidence && c.later.seconds >= harm.ExportInterval.Seconds()
	staysUndecided := evidence < needed && now.Sub(c.onset) > min(undecidedFor/2, c.onset.Sub(p.First)+time.Minute)
	if isRefuted || outnumbered || staysUndecided {
		t.excuse(c)
	}
	ok = evidence >= needed && t.excursion != nil
	switch {
	case known, isVital:
		return certain, ok
	case p.Subject.Node != "": // its part of the traffic may have changed
		return min(evidence, displacedEvidence), ok
	}
	return evidence, ok
}

// deniesVital reports whether the rejections of an alarm are about to be sustained at a vital endpoint. A rate is
// seldom known well enough to prove the loss of a third, so those need no proof. A limit may be one client's.
func (t *tracker) deniesVital(c *chart) bool {
	// A chart also has the time before the harm.
	const leastShare = 0.75 * importance.VitalShare

	isSustained := c.Share() >= leastShare && c.last.Sub(c.onset) >= importance.VitalTime/2
	return t.isVital && isSustained && !t.Symptom.IsEarned()
}

// isShutOut reports whether a subject that used to be served now gets nothing. That needs
// no rate of the last minutes, which a pause takes away. Requests without a consumer must come at the
// pace that its clients have at this hour, and must not look like those of a scanner.
func (p *profile) isShutOut(t *tracker, c *chart) bool {
	const (
		// A subject was served if it has some history, with few rejections.
		minServedRequests = 20
		maxUsualShare     = 0.2
		// A few requests may have been under way.
		maxAdmittedShare = 0.02
		// The mean of an hour is lower than the pace while clients are busy.
		hourlySlack = 3
		// Rejected clients retry, so their rate may exceed their pace by this factor.
		busySlack = 2.0
		// A pace of this many times the mean of the day is not that of regular clients.
		rareBurstRatio = 100
		// A recent rate this many times below the pace means a pause, which blinds the test of the rate.
		pausedRatio = 4
	)

	s := t.symptom
	v := &p.Volume
	later := c.telling()
	wasServed := t.Usual.Single.Requests >= minServedRequests && t.Usual.Single.Share() < maxUsualShare && t.excused == 0
	if !wasServed || s.IsEarned() || later.admitted > maxAdmittedShare*later.requests || c.Harmed < leastHarmed {
		return false
	}
	rate := later.requests / max(later.seconds, 1)
	wereLost := p.lost.mayBecome(s, c) && p.lost.wereAsManyAs(rate)
	if p.Subject.Consumer != "" || (p.Subject.IsEndpoint() && c.known >= c.Harmed/2) || wereLost {
		return true
	}
	pace := v.Busy.perSecond()
	slack := busySlack
	if v.hasUsual {
		pace, slack = v.usual, hourlySlack
	}
	switch {
	case p.Subject.Node != "", s.LacksCredentials(), s.Status == http.StatusNotFound && !v.hasUsual:
		return false
	case s.OfCredentials() && (pace < minRate || rate < pace/slack): // strangers bring these all day
		return false
	case s.OfCredentials() && !v.hasUsual && v.Day.Count < pace*v.Day.Seconds/rareBurstRatio: // that pace was a rare burst
		return false
	}
	return (c.rate < pace/pausedRatio || (c.rate < pace/2 && p.dry > c.whole.seconds+harm.ExportInterval.Seconds())) && rate <= slack*pace
}

// isSpread reports whether the harmed requests beside the worst endpoint are more than the usual ones explain.
func isSpread(beside, usual, harmed float64) bool {
	const (
		// One of spreadParts of the harm is always enough. Less must exceed the noise of the usual requests,
		// and one of floorParts.
		spreadParts      = 6
		floorParts       = 100
		spreadDeviations = 4
	)

	return beside-usual >= min(harmed/spreadParts, max(2, harmed/floorParts)+spreadDeviations*math.Sqrt(usual))
}

// isCrowdedOut reports whether an endpoint's steady traffic is no longer admitted, while rejections go
// on. Beside many strangers, the share of rejections shows that much later.
func (p *profile) isCrowdedOut() bool {
	// The rejections support the fall, so it needs less evidence than an alarm.
	const crowdedEvidence = 11

	f := &p.Volume.fall
	t := f.telling()
	return p.Subject.IsEndpoint() && f.sum >= harm.PartEvidence && f.lost() >= harm.AlarmEvidence && f.isRecent() && (f.loss() >= harm.NearlyAll || f.rate*f.dry >= harm.AlarmEvidence) &&
		t.requests-t.admitted >= f.rate*t.seconds && p.Volume.isSteady() && p.Volume.fallen() >= crowdedEvidence
}

// proofFor returns the evidence that rejections need before they count as displacing other requests.
// known says that they are of consumers, and spread that they are at several endpoints. Strangers
// have no consumer, and those with a credential seldom follow the traffic.
func proofFor(s *harm.Symptom, known, spread bool) float64 {
	switch {
	case s.Status != http.StatusTooManyRequests && ((spread && !s.LacksCredentials()) || (known && s.Status != http.StatusNotFound)):
		return presumedEvidence
	case known:
		return displacedEvidence / 2
	}
	return displacedEvidence
}

// rulesOutStrangers adds to an alarm's evidence that of how the rejections are spread within a place. It
// excuses those that are clearly a stranger's.
func (w *window) rulesOutStrangers(a alarm, place harm.Subject) bool {
	// Less evidence arises by chance among a few endpoints.
	const minConfinedEvidence = 1.5

	if a.profile.Subject.IsEndpoint() && w.symptom.Class.MayBeStrangers() && w.isOneOfMany(a.profile) {
		if e := a.tracker.excursion; e != nil {
			a.tracker.excuse(e.highest())
		}
		return false
	}
	if a.ofClients == certain {
		return true
	}
	evidence := a.ofClients + max(w.followsTraffic(place), -2*harm.AlarmEvidence)
	if s := a.profile.Subject; s.Backend != "" && w.symptom.OfCredentials() {
		if confined := w.confinedTo(s); confined >= minConfinedEvidence {
			evidence += min(confined, displacedEvidence)
		} else {
			evidence = min(evidence, 0)
		}
	}
	if e := a.tracker.excursion; e != nil && evidence < -harm.AlarmEvidence && place == a.profile.Subject {
		a.tracker.excuse(e.highest())
	}
	return evidence >= 2
}

// confinedTo returns the evidence that rejections are at several endpoints of a place, and spare the others.
// A stranger tries one endpoint, or any. Each endpoint counts once, because it may have a bot of its own.
func (w *window) confinedTo(place harm.Subject) float64 {
	// The other endpoints show how many rejections are really usual, within this factor.
	const usualPerOutside = 3

	hit := map[*profile]bool{}
	w.each(w.group.Subject, func(_ *report, r *row) {
		if r.symptom == w.symptom {
			hit[r.endpoint] = true
		}
	})
	var inside, outside harm.Ratio
	for _, p := range w.group.all {
		if !p.Subject.IsEndpoint() {
			continue
		}
		side := &outside
		if p.route.callee(place.Backend) != nil {
			side = &inside
		}
		side.Requests++
		if hit[p] {
			side.Harmed++
		}
	}
	// A large group soon takes these rejections for usual ones, which would be at its other endpoints too.
	usual := min(w.group.usual(w.symptom).Usual.Single.Share()*w.all(), 1+usualPerOutside*outside.Harmed)
	if inside.Harmed < 2*max(1, outside.Harmed, usual) {
		return 0
	}
	return inside.Minus(harm.Ratio{Requests: 1, Harmed: 1}).Differs(outside)
}

// isOneOfMany reports whether several other endpoints have about as many rejections, and most of those have
// lost nothing. Among all that a stranger tries, one has a lull by chance.
func (w *window) isOneOfMany(endpoint *profile) bool {
	const (
		// An endpoint with this part of the rejections has about as many.
		alikeShare = 0.6
		// One or two such endpoints can be chance.
		minSpared = 3
	)

	harmed := map[*profile]float64{}
	w.each(w.group.Subject, func(_ *report, r *row) {
		if r.symptom == w.symptom && r.endpoint != nil && r.consumer == nil {
			harmed[r.endpoint] += r.n
		}
	})
	if w.sum(endpoint.Subject, func(r placedRow) bool { return r.consumer != nil }) >= harmed[endpoint] {
		return false // strangers have no consumer
	}
	var alike, spared int
	for p, n := range harmed {
		if t := p.tracker(w.symptom); t != nil && p != endpoint && n >= alikeShare*harmed[endpoint] {
			alike++
			if t.excused > 0 || (t.excursion != nil && p.Volume.displaced(t.excursion.highest()) < 0) {
				spared++
			}
		}
	}
	return spared >= minSpared && 2*spared > alike
}

// followsTraffic returns the evidence that a place's rejections are spread over its endpoints as its clients
// are, and not evenly, as those of a stranger who walks through an API.
func (w *window) followsTraffic(place harm.Subject) float64 {
	// The worst endpoint may have a bot of its own, so it adds only this much evidence.
	const maxWorstEvidence = 4

	harmed := map[*profile]float64{}
	var worst *profile
	w.each(place, func(_ *report, r *row) {
		if r.symptom == w.symptom && r.endpoint != nil {
			if harmed[r.endpoint] += r.n; harmed[r.endpoint] > harmed[worst] {
				worst = r.endpoint
			}
		}
	})
	// The worst endpoint counts for little, because it may have a bot of its own.
	others := w.group.byRates(harmed, place.Backend, worst)
	return min(max(w.group.byRates(harmed, place.Backend, nil), others), others+maxWorstEvidence)
}

// byRates returns the log-likelihood ratio of requests that choose endpoints by their usual rates against
// requests that choose any. Few requests are compared with all endpoints, or with those of a backend. Many
// show which endpoints are spared, such as those without authentication.
func (g *group) byRates(requests map[*profile]float64, backend binnacle.BackendID, except *profile) (evidence float64) {
	all := -requests[except]
	for _, n := range requests {
		all += n
	}
	if all < 1 {
		return 0
	}
	few := all < 2*float64(len(requests))
	var endpoints, rates float64
	for _, p := range g.all {
		if p != except && (requests[p] > 0 || (few && p.Subject.IsEndpoint() && (backend == "" || p.route.callee(backend) != nil))) {
			rate := (p.Volume.Level.Count + harm.HalfRequest) / max(p.Volume.Level.Seconds, g.Volume.Level.Seconds, 1)
			endpoints++
			rates += rate
			evidence += requests[p] * math.Log(rate)
		}
	}
	return evidence - all*math.Log(rates/endpoints)
}
