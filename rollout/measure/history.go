package measure

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/rollout/gate"
)

// servedQuery is PromQL for the requests of a window, by outcome.
func servedQuery(selector string, window time.Duration) string {
	return fmt.Sprintf(`sum by (%s) (histogram_count(increase(%s,%s!=%q}[%s])))`, binnacle.LabelOutcome,
		selector[:len(selector)-1], binnacle.LabelOutcome, binnacle.Limited.String(), promDuration(window))
}

// history reads the whole group's traffic on a cohort's revision in the hours before a
// rollout, which began at to. It excludes other revisions, such as one that was rolled
// back.
func (r *Reader) history(ctx context.Context, s Cohort, to time.Time) (*gate.History, error) {
	s.Nodes = nil
	h := &gate.History{From: to.Add(-gate.HistoryFor), To: to, Query: servedQuery(s.longRange(), gate.SpellFor)}
	m, err := r.t.QueryRange(ctx, h.Query, h.From.Add(gate.SpellFor), to, gate.SpellFor)
	if err != nil {
		return nil, err
	}
	windows := make(map[int64]gate.Counts)
	for _, series := range m {
		bad := series.Metric.Get(binnacle.LabelOutcome) == binnacle.Error.String()
		for _, p := range series.Floats {
			c, n := windows[p.T], math.Round(p.F) // increase() extrapolates to fractions
			c.Requests += n
			if bad {
				c.Bad += n
			}
			windows[p.T] = c
		}
	}
	for _, at := range slices.Sorted(maps.Keys(windows)) {
		if c := windows[at]; c.Requests >= 1 {
			h.Spells = append(h.Spells, c)
		}
	}
	return h, nil
}

// parts reads a cohort's history in gate.OwnParts equal periods.
func (r *Reader) parts(ctx context.Context, s Cohort, to time.Time) ([]gate.Counts, error) {
	const part = gate.HistoryFor / gate.OwnParts
	m, err := r.t.QueryRange(ctx, servedQuery(s.longRange(), part), to.Add(part-gate.HistoryFor), to, part)
	if err != nil {
		return nil, err
	}
	parts := make([]gate.Counts, gate.OwnParts)
	for _, series := range m {
		bad := series.Metric.Get(binnacle.LabelOutcome) == binnacle.Error.String()
		for _, p := range series.Floats {
			i := gate.OwnParts - 1 - int(to.Sub(time.UnixMilli(p.T))/part)
			if i < 0 || i >= gate.OwnParts {
				continue
			}
			parts[i].Requests += p.F
			if bad {
				parts[i].Bad += p.F
			}
		}
	}
	return parts, nil
}

// ownErrorRate returns the earlier error rate specific to a cohort's nodes, if it names any. See
// gate.OwnShare, which compares them with the whole group.
func (r *Reader) ownErrorRate(ctx context.Context, s Cohort, to time.Time) (float64, error) {
	if !s.Named() {
		return 0, nil
	}
	own, err := r.parts(ctx, s, to)
	if err != nil {
		return 0, err
	}
	s.Nodes = nil
	group, err := r.parts(ctx, s, to)
	return gate.OwnShare(own, group), err
}
