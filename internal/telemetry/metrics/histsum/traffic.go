package histsum

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser/posrange"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/views"
)

// trafficSource is a Queryable whose chunks lack the series of the store of traffic.
type trafficSource interface {
	// Rates returns their share of a query, and whether the chunks must not be added to it.
	Rates(context.Context, views.RateQuery) (_ []*views.Rate, whole bool, _ error)
	// Cutovers returns when series moved between the chunks and that store, in Unix ms.
	Cutovers() [][2]int64
	// HasTraffic reports whether that store has a metric.
	HasTraffic(name string) bool
	// RatesWarning returns a warning if some of what a query reads in either store has expired.
	RatesWarning(context.Context, views.RateQuery) error
}

// cutoverWindow is the window below which the engine evaluates the steps around the cutover. It joins
// the two halves of a series, which matters little in a longer window.
const cutoverWindow = 15 * time.Minute

// stepsToCutover returns how many steps from start on are all before, around or after the cutover.
func (q *query) stepsToCutover(start time.Time) time.Duration {
	steps := time.Duration(math.MaxInt64)
	if source, ok := q.from.(trafficSource); ok && q.longestWindow() < cutoverWindow {
		var reach time.Duration
		for _, p := range q.parts {
			if p.at == nil {
				reach = max(reach, p.window+p.offset)
			}
		}
		for _, cutover := range source.Cutovers() {
			for _, edge := range []time.Time{time.UnixMilli(cutover[0]), time.UnixMilli(cutover[1]).Add(reach)} {
				if !start.After(edge) {
					steps = min(steps, edge.Sub(start)/q.interval+1)
				}
			}
		}
	}
	return steps
}

// rateQuery returns what the store of traffic is asked for a part.
func (ev *evaluator) rateQuery(p part, steps int) views.RateQuery {
	q := views.RateQuery{
		Matchers: p.matchers, By: p.by, Start: ev.start - p.offset.Milliseconds(), Step: ev.step, Window: p.window.Milliseconds(), Steps: steps,
		Instant: ev.instant && p.at == nil, PerSecond: p.rate, Histograms: p.function != sumOfCounters, Buckets: p.needsBuckets(), Series: p.function == countOfSeries,
	}
	if p.classic != nil {
		q.Classic = p.classic.kind
	}
	return q
}

// trafficRates is trafficSource.Rates. It also notes the warning.
func (ev *evaluator) trafficRates(ctx context.Context, q views.RateQuery) (_ []*views.Rate, whole bool, _ error) {
	if warning := ev.traffic.RatesWarning(ctx, q); warning != nil {
		ev.warnings.Add(warning)
	}
	rates, whole, err := ev.traffic.Rates(ctx, q)
	return rates, whole, asTooLarge(err)
}

// asTooLarge returns errTooLarge for an error that fewer steps would avoid.
func asTooLarge(err error) error {
	if _, tooMany := errors.AsType[promql.ErrTooManySamples](err); tooMany {
		return errTooLarge
	}
	return err
}

// spansCutover reports whether the engine has to join the two halves of the series of q.
func (ev *evaluator) spansCutover(q views.RateQuery) bool {
	around := func(cutover [2]int64) bool { return ev.start > cutover[0] && q.Start-q.Window <= cutover[1] }
	return q.Window < cutoverWindow.Milliseconds() && slices.ContainsFunc(ev.traffic.Cutovers(), around)
}

// evalTraffic evaluates a part, if the store of traffic has a share in it.
func (ev *evaluator) evalTraffic(ctx context.Context, p part, steps int) (_ []result, ok bool, _ error) {
	if ev.traffic == nil {
		return nil, false, nil
	}
	if p.classic != nil {
		all, err := ev.evalClassic(ctx, p, steps)
		return all, true, err
	}
	q := ev.rateQuery(p, steps)
	rates, whole, err := ev.trafficRates(ctx, q)
	if err != nil || len(rates) == 0 {
		return nil, whole, err
	}
	var ofChunks []result
	if !whole {
		if ev.spansCutover(q) {
			return nil, false, errUnsupported
		}
		if ofChunks, err = ev.evalAddend(ctx, p); err != nil {
			return nil, false, err
		}
	}
	groups := map[string]*addends{}
	for _, r := range rates {
		groups[r.Labels.String()] = &addends{labels: r.Labels, traffic: r}
	}
	for _, r := range ofChunks {
		key := r.labels.String()
		groups[key] = cmp.Or(groups[key], &addends{labels: r.labels})
		groups[key].chunks = r
	}
	var all []result
	for _, key := range slices.Sorted(maps.Keys(groups)) {
		r, err := groups[key].sum(ev, p, steps)
		if err != nil {
			return nil, false, err
		}
		if r.histograms != nil || r.numbers.any() {
			all = append(all, r)
		}
	}
	return all, true, nil
}

// evalAddend evaluates p on the chunks, up to the point at which more can be added.
func (ev *evaluator) evalAddend(ctx context.Context, p part) ([]result, error) {
	alone := *ev
	alone.traffic = nil
	p.subqueries = nil // The steps of ev are already theirs.
	if p.function == "histogram_quantile" || p.function == "histogram_avg" {
		p.function = sumOfHistograms
	}
	results, err := alone.evalAll(ctx, []part{p})
	return results[p.name], err
}

// addends are the two shares of one group. Either may be missing.
type addends struct {
	labels  labels.Labels
	traffic *views.Rate
	chunks  result
}

func (a *addends) sum(ev *evaluator, p part, steps int) (result, error) {
	r := result{labels: a.labels}
	var h histogram.FloatHistogram
	for step := range steps {
		seen, err := a.at(step, &h, p.needsBuckets())
		if err != nil {
			return r, err
		}
		n := number{ev.start + int64(step)*ev.step, h.Count}
		switch {
		case p.function == sumOfHistograms:
			r.histograms = append(r.histograms, promql.HPoint{T: n.t})
			if seen {
				r.histograms[step].H = h.Copy()
			}
			continue
		case !seen:
			n.v = math.Float64frombits(value.StaleNaN)
		case p.function == "histogram_sum":
			n.v = h.Sum
		case p.function == "histogram_avg":
			n.v = h.Sum / h.Count
		case p.function == "histogram_quantile":
			n.v, _ = promql.HistogramQuantile(p.quantile, &h, "", posrange.PositionRange{})
		}
		r.numbers = append(r.numbers, n)
	}
	return r, nil
}

// at sets h to the sum at a step, and reports whether there is one.
func (a *addends) at(step int, h *histogram.FloatHistogram, buckets bool) (seen bool, err error) {
	if seen = a.traffic != nil && a.traffic.At(step, h); !seen {
		h.Count, h.Sum = 0, 0
	}
	if a.chunks.numbers != nil && !value.IsStaleNaN(a.chunks.numbers[step].v) {
		h.Count, h.Sum = h.Count+a.chunks.numbers[step].v, h.Sum+a.chunks.numbers[step].v // Only one of them is read.
		return true, nil
	}
	if a.chunks.histograms == nil || a.chunks.histograms[step].H == nil {
		return seen, nil
	}
	switch more := a.chunks.histograms[step].H; {
	case !seen:
		more.CopyTo(h)
	case buckets:
		_, _, _, err = h.Add(more)
	default:
		h.Count, h.Sum = h.Count+more.Count, h.Sum+more.Sum
	}
	return true, err
}
