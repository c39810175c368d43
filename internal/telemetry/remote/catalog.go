package remote

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/masking"
)

// holds reports whether the embedded store has everything from a time (Unix ms) on.
func (m *Metrics) holds(from int64) bool {
	return m.o.Window > 0 && from >= m.fleetWindow(time.Now()).from.UnixMilli()
}

// between returns the parameters of a time range in Unix ms. It leaves out open
// ends, which the API passes as times that no engine parses.
func between(start, end int64) url.Values {
	form := url.Values{}
	if start > 0 {
		form.Set("start", seconds(start))
	}
	if end < time.Now().AddDate(1, 0, 0).UnixMilli() {
		form.Set("end", seconds(max(end, 0)))
	}
	return form
}

func list[T any](ctx context.Context, c *client, path string, form url.Values) ([]T, annotations.Annotations, error) {
	body, err := c.call(ctx, http.MethodGet, path, form)
	if err != nil {
		return nil, nil, err
	}
	return decodeAnswer[[]T](body)
}

// catalog lists the series and labels of both stores. It has no samples of the
// engine: queries go through router.
type catalog struct {
	storage.SampleAndChunkQueryable
	m *Metrics
}

func (c catalog) Querier(start, end int64) (storage.Querier, error) {
	local, err := c.SampleAndChunkQueryable.Querier(start, end)
	if err != nil || c.m.holds(start) {
		return local, err
	}
	return storage.NewMergeQuerier([]storage.Querier{local, lister{c.m, start, end}}, nil, storage.ChainedSeriesMerge), nil
}

// lister is the engine's part of a catalog. Its errors are warnings.
type lister struct {
	m          *Metrics
	start, end int64
}

func (l lister) form(limit int, matchers []*labels.Matcher) url.Values {
	form := between(l.start, l.end)
	if len(matchers) > 0 {
		form["match[]"] = l.m.dialect.Selectors(matchers)
	}
	if limit > 0 {
		form.Set("limit", strconv.Itoa(limit))
	}
	return form
}

func (l lister) names(ctx context.Context, path string, hints *storage.LabelHints, matchers []*labels.Matcher) ([]string, annotations.Annotations, error) {
	if hints == nil {
		hints = &storage.LabelHints{}
	}
	names, warnings, err := list[string](ctx, l.m.client, path, l.form(hints.Limit, matchers))
	if err != nil {
		warnings.Add(err)
	}
	slices.Sort(names)
	return names, warnings, nil
}

func (l lister) LabelNames(ctx context.Context, hints *storage.LabelHints, matchers ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	return l.names(ctx, "api/v1/labels", hints, matchers)
}

func (l lister) LabelValues(ctx context.Context, name string, hints *storage.LabelHints, matchers ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	// The escaped name has no dot or slash, so it cannot lead to another path.
	path := "api/v1/label/" + model.EscapeName(name, model.ValueEncodingEscaping) + "/values"
	values, warnings, err := l.names(ctx, path, hints, matchers)
	// The route of an endpoint stays, even if it looks like one with a key.
	endpoints := sync.OnceValue(func() []string {
		ofNoCall := labels.MustNewMatcher(labels.MatchEqual, masking.LabelEndpoint, "")
		hasRoute := labels.MustNewMatcher(labels.MatchNotEqual, name, "")
		routes, _, _ := l.names(ctx, path, hints, append(slices.Clip(matchers), ofNoCall, hasRoute))
		return routes
	})
	for i, value := range values {
		values[i] = masking.AnyLabel(name, value)
		if name == tally.LabelRoute && values[i] != value && slices.Contains(endpoints(), value) {
			values[i] = masking.Label(name, value)
		}
	}
	slices.Sort(values)
	return slices.Compact(values), warnings, err
}

func (l lister) Select(ctx context.Context, _ bool, hints *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	if hints == nil {
		hints = &storage.SelectHints{}
	}
	found, warnings, err := list[map[string]string](ctx, l.m.client, "api/v1/series", l.form(hints.Limit, matchers))
	if err != nil {
		warnings.Add(err)
	}
	set := &labelSets{warnings: warnings}
	for _, ls := range found {
		b := labels.NewBuilder(l.m.o.Store.Masked(labelsOf(ls))).Del(termLabel)
		for _, m := range matchers {
			if m.Name == model.MetricNameLabel && m.Type == labels.MatchEqual {
				b.Set(m.Name, m.Value) // it may have been found in its other form
			}
		}
		set.rest = append(set.rest, b.Labels())
	}
	slices.SortFunc(set.rest, labels.Compare)
	set.rest = slices.CompactFunc(set.rest, labels.Equal)
	return set
}

func (lister) Close() error { return nil }

// labelSets is a storage.SeriesSet of series without samples.
type labelSets struct {
	at       labels.Labels
	rest     []labels.Labels
	warnings annotations.Annotations
}

func (s *labelSets) Next() bool {
	if len(s.rest) == 0 {
		return false
	}
	s.at, s.rest = s.rest[0], s.rest[1:]
	return true
}

func (s *labelSets) At() storage.Series                { return storage.NewListSeries(s.at, nil) }
func (s *labelSets) Err() error                        { return nil }
func (s *labelSets) Warnings() annotations.Annotations { return s.warnings }

// exemplars reads exemplars from the embedded store if it has some for the
// range, else from the engine. Both keep only the newest.
type exemplars struct {
	m   *Metrics
	ctx context.Context
}

func (e exemplars) ExemplarQuerier(ctx context.Context) (storage.ExemplarQuerier, error) {
	return exemplars{e.m, ctx}, nil
}

func (e exemplars) Select(start, end int64, selectors ...[]*labels.Matcher) ([]exemplar.QueryResult, error) {
	local, err := e.m.local.Exemplars.ExemplarQuerier(e.ctx)
	if err != nil {
		return nil, err
	}
	out, err := local.Select(start, end, selectors...)
	if err != nil || len(out) > 0 || e.m.holds(start) || e.m.o.Victoria {
		return out, err
	}
	var terms []string
	for _, matchers := range selectors {
		terms = append(terms, e.m.dialect.Selectors(matchers)...)
	}
	form := between(start, end)
	form.Set("query", strings.Join(terms, " or "))
	found, _, err := list[struct {
		SeriesLabels map[string]string
		Exemplars    []struct {
			Labels    map[string]string
			Value     model.SampleValue
			Timestamp model.Time
		}
	}](e.ctx, e.m.client, "api/v1/query_exemplars", form)
	for _, s := range found {
		r := exemplar.QueryResult{SeriesLabels: e.m.o.Store.Masked(labelsOf(s.SeriesLabels))}
		for _, x := range s.Exemplars {
			r.Exemplars = append(r.Exemplars, exemplar.Exemplar{Labels: labelsOf(x.Labels), Value: float64(x.Value), Ts: int64(x.Timestamp), HasTs: true})
		}
		out = append(out, r)
	}
	return out, forAPI(err)
}
