package detector

import (
	"time"

	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// A lockout finds the consumers behind rejected credentials or a silence. Such requests have no consumer, so
// it looks for the consumers whose requests to the same endpoints are missing.
type lockout struct {
	// rates has the requests per second before the onset.
	rates map[caller]float64
	// parts has each consumer's part of the rejected requests.
	parts map[*profile]float64
}

// name divides the harm of a finding among the consumers.
func (l *lockout) name(f *harm.Finding) {
	for p, part := range l.parts {
		f.Consumers[p.Subject.Consumer] = max(1, part*f.Harmed)
	}
}

type caller struct{ consumer, endpoint *profile }

// ratesBefore returns the rates of the consumers that were still calling a cause's place at its onset.
func (j *judge) ratesBefore(g *group, c *cause) map[caller]float64 {
	// A consumer without a request in this time may have left before the onset.
	const callingWithin = 3 * time.Minute

	w := j.window(g, nil, c.Onset.Add(-callingWithin))
	w.endBefore(c.Onset)
	rates := map[caller]float64{}
	_, sent := w.requests(g.Subject)
	w.each(c.Place, func(_ *report, r *row) {
		if r.consumer != nil && g.wasCalledAt(r.consumer, c.Onset) {
			rates[caller{r.consumer, r.endpoint}] += r.n * min(1/max(w.seconds, 1), r.consumer.Volume.Long.perSecond()/sent[r.consumer]) // not that of a burst
		}
	})
	return rates
}

// findLockedOut estimates whose requests a cause rejects. The estimate stands once the rates are too old to tell.
func (j *judge) findLockedOut(g *group, c *cause, now time.Time) {
	const (
		// A consumer must have lost one of lostParts of its requests, and not far more than were rejected.
		lostParts        = 4
		maxLostPerHarmed = 1.5
	)

	l := &c.lockout
	if (c.Rate == 0 && !c.Symptom.OfCredentials()) || c.Place.Consumer != "" || len(c.consumers) > 0 || now.Sub(c.Onset) > keepRows {
		l.rates = nil
		return
	}
	if c.Rate > 0 && c.until.Before(now) { // the requests are coming back
		return
	}
	if l.rates == nil {
		l.rates = j.ratesBefore(g, c)
	}
	// The first reports began before the harm, and gradual harm shows best at its end.
	w := j.window(g, c.symptom, c.Onset.Add(now.Sub(c.Onset)/2))
	seen := map[*profile]float64{}
	expected := map[*profile]float64{}
	isHit := func(endpoint *profile) bool {
		return c.Rate > 0 || (c.subjects[endpoint] != nil && c.subjects[endpoint].Harmed > 0)
	}
	var all harm.Ratio
	w.each(c.Place, func(_ *report, r *row) {
		if isHit(r.endpoint) {
			seen[r.consumer] += r.n
			all.Requests += r.n
			if r.owner == c {
				all.Harmed += r.n
			}
		}
	})
	if c.Rate > 0 {
		all = harm.Ratio{Requests: 1, Harmed: c.Share}.Times(c.Rate * w.seconds)
	}
	for k, rate := range l.rates {
		if isHit(k.endpoint) {
			expected[k.consumer] += rate * w.seconds
		}
	}
	parts, sum := map[*profile]float64{}, 0.0
	for p, n := range expected {
		lost := n - seen[p]
		// Where nobody gets in, a consumer needs no evidence of its own.
		nobodyGetsIn := all.Share() >= harm.NearlyAll && lost >= harm.NearlyAll*n
		fitsRejections := lost >= max(1, n/lostParts) && lost <= maxLostPerHarmed*all.Harmed
		if fitsRejections && (nobodyGetsIn || p.Volume.evidence(seen[p], seen[p], n, w.seconds) >= harm.PartEvidence) {
			parts[p], sum = lost, sum+lost
		}
	}
	for p := range parts {
		parts[p] /= max(sum, all.Harmed)
	}
	if sum > 0 {
		l.parts = parts
	}
}
