package requests

import (
	"cmp"
	"context"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// This file finds the requests of a search in the counts. Traces are a sample, whereas the counts have all requests, but
// only by gateway, endpoint, status and reason.

// A tallied is what the counts have of a search.
type tallied struct {
	// count is nil if they cannot tell its requests from others.
	count *api.HarmCount
	// filters are the nearest that the counts have. isExact says that they select just those of count.
	filters url.Values
	isExact bool
	// since and until are the range to show. They are zero if that is the range of the search, and ends now.
	since, until time.Time
}

// link returns the path of the view Traffic.
func (t *tallied) link() string {
	query := maps.Clone(t.filters)
	for name, at := range map[string]time.Time{"since": t.since, "until": t.until} {
		if !at.IsZero() {
			query.Set(name, at.UTC().Format(time.RFC3339))
		}
	}
	if len(query) == 0 {
		return "/traffic"
	}
	return "/traffic?" + query.Encode()
}

// tallyOf returns what the counts have of a question. Counts that cannot be read leave that unknown.
func (a API) tallyOf(ctx context.Context, q *question) (t tallied) {
	searches := []api.RequestQuery{q.RequestQuery}
	since, until := q.Since, q.Until
	if q.isWholeIncident() {
		t.count = &q.selected.HarmCount
		searches, since, until = searchesOf(q)
	}
	since = since.Truncate(tally.Step)
	if (q.hasEnd || t.count != nil) && !until.IsZero() {
		until = until.Add(tally.Step - 1).Truncate(tally.Step)
		t.since, t.until = since, until
	}
	t.filters = sharedFilters(searches)
	if t.filters.Has(filter.Backend) || t.filters.Has(filter.Not+filter.Backend) {
		// Traffic then counts calls, whose statuses and reasons are not those of the requests.
		for _, name := range []string{filter.StatusCode, filter.Reason} {
			t.filters.Del(name)
			t.filters.Del(filter.Not + name)
		}
		return t
	}
	isOfPart := q.selected != nil && t.count == nil
	if a.Traffic == nil || isOfPart || since.IsZero() || slices.ContainsFunc(searches, isUncountable) {
		return t
	}
	list, err := a.Traffic(ctx, api.TrafficQuery{By: "status,reason", Since: since, Until: until, Filters: api.Filters(t.filters.Encode()), Brief: true})
	if err != nil || slices.ContainsFunc(list.Unsplit, isBesideLatency) {
		return t
	}
	sought := slices.DeleteFunc(slices.Clone(list.Rows), func(row api.TrafficRow) bool { return !isSought(row, searches) })
	if t.count == nil {
		t.count = new(api.NewHarmCount("", requestsIn(sought), api.CertaintyOf(false, !list.IncompleteSince.IsZero())))
	}
	t.isExact = t.narrow(list.Rows, sought) == t.count.Requests
	return t
}

func isBesideLatency(u api.Unsplit) bool { return u.What != "latency" }

// isWholeIncident reports whether q asks for all requests of an incident's count.
func (q *question) isWholeIncident() bool {
	if q.selected == nil {
		return false
	}
	rest := q.RequestQuery
	rest.Since, rest.Until, rest.Limit, rest.Filters = time.Time{}, time.Time{}, 0, ""
	rest.Incident, rest.Harm, rest.Episode = "", "", 0
	filters, _ := q.FilterParams()
	filters.Del(filter.Group)
	filters.Del(filter.Not + filter.Group)
	for _, s := range q.selected.Any {
		own, _ := filterOf(s.Query())
		if !q.typed.Group.HasAny(own.Group.Only) || q.Since.After(s.Since) || q.hasEnd && q.Until.Before(s.Until) {
			return false
		}
	}
	return rest == api.RequestQuery{} && len(filters) == 0
}

// searchesOf returns the searches of an incident's count, and the time in which their requests have ended.
func searchesOf(q *question) (searches []api.RequestQuery, since, until time.Time) {
	for _, s := range q.selected.Any {
		searches = append(searches, s.Query())
		since = timerange.EarlierSet(since, s.Since)
	}
	return searches, since, cmp.Or(q.selected.Until, q.Until)
}

// sharedFilters returns the narrowest filters that have the requests of all searches.
func sharedFilters(searches []api.RequestQuery) url.Values {
	shared := url.Values{}
	for i, q := range searches {
		own, _ := q.FilterParams() // The search has refused malformed ones.
		if i == 0 {
			shared = own
		}
		for name, values := range shared {
			isExclusion := strings.HasPrefix(name, filter.Not)
			if !own.Has(name) || isExclusion && !slices.Equal(values, own[name]) {
				shared.Del(name)
				continue
			}
			shared[name] = slices.Compact(slices.Sorted(slices.Values(slices.Concat(values, own[name]))))
		}
	}
	return shared
}

// isUncountable reports whether a search has a condition that only spans can meet.
func isUncountable(q api.RequestQuery) bool {
	f, _ := filterOf(q)
	isByDuration := q.Slow || q.MinDuration > 0 || q.MaxDuration > 0
	return isByDuration || f.Consumer.Narrows() || cmp.Or(q.TraceID, q.RequestID, q.Client, q.Path, q.CallResult, q.Program) != ""
}

// isSought reports whether a search asks for the status and the reason of a row.
func isSought(row api.TrafficRow, searches []api.RequestQuery) bool {
	why := reason.Reason(row.Reason)
	return slices.ContainsFunc(searches, func(q api.RequestQuery) bool {
		f, _ := filterOf(q)
		hasResult := q.Result == "" || lists(q.Result, resultOf(why, row.Status))
		hasKind := is(q.Kind, string(kindOf(why))) && (!q.Failed || why != "")
		return hasResult && hasKind && f.Status.Has(row.Status) && f.Reason.Has(why)
	})
}

// narrow adds the filters that leave only the sought rows of all, and returns the requests that those select.
func (t *tallied) narrow(all, sought []api.TrafficRow) uint64 {
	if len(sought) == 0 || len(sought) == len(all) {
		return requestsIn(all)
	}
	statuses, reasons, others := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for _, row := range sought {
		statuses[strconv.Itoa(row.Status)] = true
		reasons[row.Reason] = true
	}
	var selected uint64
	for _, row := range all {
		switch {
		case !statuses[strconv.Itoa(row.Status)]:
		case reasons[row.Reason]:
			selected += row.Requests
		default:
			others[row.Reason] = true
		}
	}
	t.filters[filter.StatusCode] = slices.Sorted(maps.Keys(statuses))
	switch {
	case len(others) == 0:
	case reasons[""]: // No filter names the requests without a reason.
		t.filters[filter.Not+filter.Reason] = append(t.filters[filter.Not+filter.Reason], slices.Sorted(maps.Keys(others))...)
	default:
		t.filters[filter.Reason] = slices.Sorted(maps.Keys(reasons))
	}
	return selected
}

func requestsIn(rows []api.TrafficRow) (n uint64) {
	for _, row := range rows {
		n += row.Requests
	}
	return n
}
