package incident

import (
	"math"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle"
)

// certain is evidence that nothing outweighs.
const certain = math.MaxFloat64

// harms reports whether the requests of an alarm are those of clients who were being served. It
// excuses those that prove to be the work of strangers.
func (g *group) harms(p *profile, t *tracker, c *chart, now time.Time) (ofClients float64, ok bool) {
	if !t.Symptom.Class.mayBeStrangers() {
		return certain, true
	}
	t.rise.held = moments{} // whoever causes them, they must not hide a later rise
	if p.isShutOut(t, c) {
		return certain, true
	}
	needed, known := float64(displacedEvidence), c.known >= c.Harmed/2
	if c.Harmed > 2*c.rate*c.whole.seconds { // strangers have come in any case
		needed *= 1.25
	} else if c.share() >= max(0.02, 5*t.expected()) {
		needed = t.Symptom.proof(known, isSpread(c.spread-1, t.Usual.Single.share()*c.Requests, c.Harmed))
	}
	if needed >= displacedEvidence && c.share() < 0.3 { // the rate before is not known that well
		needed += 2
	}
	sample := p.Volume.sample(c)
	evidence := sample.Displaced()
	retried := sample
	if t.Symptom.mayBeMistake() { // each lost request may have been sent three times
		retried.Added /= 3
		if t.Symptom.Status == http.StatusBadRequest && c.share() >= 0.2 { // strangers seldom get that far
			evidence, needed = max(evidence, retried.Displaced()), min(needed, 1)
		} else if retried.Displaced() > 1 {
			evidence = max(evidence, retried.Displaced()-1)
		}
	}
	switch silent := g.hasSilence(p); { // the admitted requests are then missing anyway
	case silent && needed > 0:
		evidence = -displacedEvidence
	case silent:
		evidence = min(evidence, 0)
	case known && needed < 0 && g.Volume.Recent.perSecond() > 1.15*g.Volume.before(): // in a burst, everything comes on top
		evidence = max(evidence, 0)
	}
	outnumbered := c.later.seconds >= 2*exportInterval.Seconds() && sample.Outnumbered()
	if evidence <= -displacedEvidence && c.later.seconds >= exportInterval.Seconds() || outnumbered || evidence < needed && now.Sub(c.onset) > min(undecidedFor/2, c.onset.Sub(p.First)+time.Minute) {
		t.excuse(c)
	}
	ok = evidence >= needed && t.rise != nil
	switch {
	case known:
		return certain, ok
	case p.Subject.Node != "": // its part of the traffic may have changed
		return min(evidence, displacedEvidence), ok
	}
	return evidence, ok
}

// isShutOut reports whether a subject that used to be served now gets nothing. That needs
// no rate of the last minutes, which a pause takes away. Requests without a consumer must come at the
// pace that its clients have at this hour, and must not look like those of a scanner.
func (p *profile) isShutOut(t *tracker, c *chart) bool {
	s, v, later := t.symptom, &p.Volume, c.telling()
	wasServed := t.Usual.Single.Requests >= 20 && t.Usual.Single.share() < 0.2 && t.excused == 0
	if !wasServed || s.isEarned() || later.admitted > 0.02*later.requests || c.Harmed < leastHarmed {
		return false
	}
	if p.Subject.Consumer != "" || p.Subject.isEndpoint() && c.known >= c.Harmed/2 {
		return true
	}
	pace, rate, slack := v.Busy.perSecond(), later.requests/max(later.seconds, 1), 2.0
	if v.hasUsual {
		pace, slack = v.usual, 3
	}
	switch {
	case p.Subject.Node != "", s.lacksCredentials(), s.Status == http.StatusNotFound && !v.hasUsual:
		return false
	case s.ofCredentials() && (pace < minRate || rate < pace/slack): // strangers bring these all day
		return false
	case s.ofCredentials() && !v.hasUsual && v.Day.Count < pace*v.Day.Seconds/100: // that pace was a rare burst
		return false
	}
	return (c.rate < pace/4 || c.rate < pace/2 && p.dry > c.whole.seconds+exportInterval.Seconds()) && rate <= slack*pace
}

// isSpread reports whether the harmed requests beside the worst endpoint are more than the usual ones explain.
func isSpread(beside, usual, harmed float64) bool {
	return beside-usual >= min(harmed/6, max(2, harmed/100)+4*math.Sqrt(usual))
}

// isCrowdedOut reports whether an endpoint's steady traffic is no longer admitted, while rejections go
// on. Beside many strangers, the share of rejections shows that much later.
func (p *profile) isCrowdedOut() bool {
	f := &p.Volume.fall
	t := f.telling()
	return p.Subject.isEndpoint() && f.sum >= partEvidence && f.lost() >= alarmEvidence && f.isRecent() && (f.loss() >= 0.9 || f.rate*f.dry >= alarmEvidence) &&
		t.requests-t.admitted >= f.rate*t.seconds && p.Volume.isSteady() && p.Volume.fallen() >= 11
}

// proof returns the evidence that rejections need before they count as displacing other requests.
// known says that they are of consumers, and spread that they are at several endpoints. Strangers
// have no consumer, and those with a credential seldom follow the traffic.
func (s *symptom) proof(known, spread bool) float64 {
	switch {
	case s.Status != http.StatusTooManyRequests && (spread && !s.lacksCredentials() || known && s.Status != http.StatusNotFound):
		return -1.5
	case known:
		return displacedEvidence / 2
	}
	return displacedEvidence
}

// rulesOutStrangers adds to an alarm's evidence that of how the rejections are spread within a place. It
// excuses those that are clearly a stranger's.
func (w *window) rulesOutStrangers(a alarm, place subject) bool {
	if a.profile.Subject.isEndpoint() && w.symptom.Class.mayBeStrangers() && w.isOneOfMany(a.profile) {
		if e := a.tracker.rise; e != nil {
			a.tracker.excuse(e.highest())
		}
		return false
	}
	if a.ofClients == certain {
		return true
	}
	evidence := a.ofClients + max(w.followsTraffic(place), -2*alarmEvidence)
	if s := a.profile.Subject; s.Backend != "" && w.symptom.ofCredentials() {
		if confined := w.confinedTo(s); confined >= 1.5 {
			evidence += min(confined, displacedEvidence)
		} else {
			evidence = min(evidence, 0)
		}
	}
	if e := a.tracker.rise; e != nil && evidence < -alarmEvidence && place == a.profile.Subject {
		a.tracker.excuse(e.highest())
	}
	return evidence >= 2
}

// confinedTo returns the evidence that rejections are at several endpoints of a place, and spare the others.
// A stranger tries one endpoint, or any. Each endpoint counts once, because it may have a bot of its own.
func (w *window) confinedTo(place subject) float64 {
	hit := map[*profile]bool{}
	w.each(w.group.Subject, func(_ *report, r *row) {
		if r.symptom == w.symptom {
			hit[r.endpoint] = true
		}
	})
	var inside, outside ratio
	for _, p := range w.group.all {
		if !p.Subject.isEndpoint() {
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
	usual := min(w.group.usual(w.symptom).Usual.Single.share()*w.all(), 1+3*outside.Harmed)
	if inside.Harmed < 2*max(1, outside.Harmed, usual) {
		return 0
	}
	return inside.minus(ratio{1, 1}).differs(outside)
}

// isOneOfMany reports whether several other endpoints have about as many rejections, and most of those have
// lost nothing. Among all that a stranger tries, one has a lull by chance.
func (w *window) isOneOfMany(endpoint *profile) bool {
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
		if t := p.tracker(w.symptom); t != nil && p != endpoint && n >= 0.6*harmed[endpoint] {
			alike++
			if t.excused > 0 || t.rise != nil && p.Volume.displaced(t.rise.highest()) < 0 {
				spared++
			}
		}
	}
	return spared >= 3 && 2*spared > alike
}

// followsTraffic returns the evidence that a place's rejections are spread over its endpoints as its clients
// are, and not evenly, as those of a stranger who walks through an API.
func (w *window) followsTraffic(place subject) float64 {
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
	return min(max(w.group.byRates(harmed, place.Backend, nil), others), others+4)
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
		if p != except && (requests[p] > 0 || few && p.Subject.isEndpoint() && (backend == "" || p.route.callee(backend) != nil)) {
			rate := (p.Volume.Level.Count + 0.5) / max(p.Volume.Level.Seconds, g.Volume.Level.Seconds, 1)
			endpoints, rates, evidence = endpoints+1, rates+rate, evidence+requests[p]*math.Log(rate)
		}
	}
	return evidence - all*math.Log(rates/endpoints)
}
