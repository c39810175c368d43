package remote

import (
	"cmp"
	"slices"
	"sort"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
)

// stitch joins the engine's steps and the embedded store's later ones. The terms
// of a roll-up are added up, since the embedded store has them as one series.
func stitch(old, recent promql.Matrix) promql.Matrix {
	out := promql.Matrix{}
	index := map[string]int{}
	for _, s := range slices.Concat(old, recent) {
		ls := labels.NewBuilder(s.Metric).Del(termLabel).Labels()
		key := string(ls.Bytes(nil))
		i, ok := index[key]
		if !ok {
			i, index[key] = len(out), len(out)
			out = append(out, promql.Series{Metric: ls})
		}
		out[i].Floats = append(out[i].Floats, s.Floats...)
		out[i].Histograms = append(out[i].Histograms, s.Histograms...)
	}
	for i := range out {
		s := &out[i]
		s.Floats = addUp(s.Floats, func(p promql.FPoint) int64 { return p.T }, func(to *promql.FPoint, p promql.FPoint) { to.F += p.F })
		s.Histograms = addUp(s.Histograms, func(p promql.HPoint) int64 { return p.T }, func(to *promql.HPoint, p promql.HPoint) {
			_, _, _, _ = to.H.Add(p.H) // fails only for custom buckets, which roll-ups do not have
		})
	}
	sort.Sort(out)
	return out
}

// addUp sorts points by time and adds those of the same time, in place.
func addUp[P any](points []P, at func(P) int64, add func(*P, P)) []P {
	slices.SortFunc(points, func(a, b P) int { return cmp.Compare(at(a), at(b)) })
	out := points[:0]
	for _, p := range points {
		if n := len(out); n > 0 && at(out[n-1]) == at(p) {
			add(&out[n-1], p)
		} else {
			out = append(out, p)
		}
	}
	return out
}
