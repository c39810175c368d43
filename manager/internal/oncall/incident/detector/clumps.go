package detector

import (
	"math"
	"time"

	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// isUsualAtBackend reports whether a part's failures are those of one backend, and no more than that
// makes plausible. A consumer or an endpoint may have had few requests to it before.
func (w *window) isUsualAtBackend(p part, alarmed *tracker) bool {
	const (
		// A backend explains a part only if it has most of the failures.
		minBackendShare = 0.6
		// A place within a flaky backend is the worst of many, so it needs more evidence.
		flakyPenalty = 1.5
	)

	// The clumps of a backend reach all nodes. It may only have learned the first failures of this one.
	if p.place.Node != "" && p.Share() >= harm.NearlyAll && p.Spares(w.others(p.place, p.Ratio)) {
		return false
	}
	for backend := range w.blamed(p.place) {
		t := backend.failedCalls(w.symptom)
		place := p.place.And(backend.Subject)
		if t == nil || w.sum(place, anyRow) < minBackendShare*p.Harmed {
			continue
		}
		var calls harm.Ratio
		w.each(place, func(_ *report, r *row) {
			calls.Requests += r.n
			if r.backend == backend && r.symptom.SameCall(w.symptom) {
				calls.Harmed += r.n
			}
		})
		busy := w.busyFor(place) // a job's calls share few clumps
		if t.isFlaky() && busy < harm.BlockLength+harm.ExportInterval && (calls.Share()*busy.Seconds() < longClump.Seconds() || (t.mayClump() && calls.Harmed < leastHarmed)) {
			return true
		}
		if busy < 2*harm.BlockLength && calls.Share()*busy.Seconds() < w.group.firstClumps(backend).Seconds() {
			return true
		}
		needed := float64(harm.AlarmEvidence)
		if t.isFlaky() && p.place != backend.Subject { // each clump hits some endpoint and some consumer hardest
			needed *= flakyPenalty
		}
		return t != alarmed && calls.Above(t.expected())/t.dispersion(calls.Requests, busy) < needed
	}
	return false
}

// firstClumps returns how long the clumps of a backend may last while its history is too short to show them.
// Among many new backends, the longest are longer. It returns 0 if that makes no difference.
func (g *group) firstClumps(backend *profile) time.Duration {
	const blocks, few = 30, 12
	isNew := func(p *profile) bool { return p.Subject.Backend != "" && p.Seen.blocks() < blocks }
	var n float64
	for _, p := range g.all {
		if isNew(p) {
			n++
		}
	}
	if n <= few || !isNew(backend) {
		return 0
	}
	return time.Duration(float64(shortClump) * (1 + math.Log(n/few)/2))
}

// blamed returns the backends of a place's harmed rows.
func (w *window) blamed(place harm.Subject) map[*profile]bool {
	backends := map[*profile]bool{}
	for _, r := range w.harmed {
		if _, harmed := r.report.selects(&place, r.row); harmed && r.backend != nil {
			backends[r.backend] = true
		}
	}
	return backends
}

// clumpShare returns the highest share of a symptom that a clump at a backend may have.
func (g *group) clumpShare(backend *profile, s *harm.Symptom) float64 {
	const (
		// The first clumps of a backend can be almost an outage, because nothing is known of their size.
		firstClumpShare = 0.8
		// A backend with little history may have clumps that it has not shown yet.
		youngClumpShare = 0.4
	)

	switch t := backend.failedCalls(s); {
	case t != nil && t.mayClump():
		return 1
	case g.firstClumps(backend) > 0:
		return firstClumpShare
	case backend.Seen.blocks() < youngBlocks:
		return youngClumpShare
	}
	return 0
}
