package requests

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/observe/harmfilter"
)

func TestAnIncidentSelectsEachEpisodeInItsOwnTime(t *testing.T) {
	const failed = " status=500 error binnacle.reason=tls"
	td := ptrace.NewTraces()
	addRequest(td, 9, "edge/a", "http.route=/b status=200 slow") // It ends within its episode.
	addRequest(td, 11, "edge/a", "http.route=/a"+failed)
	addRequest(td, 12, "other/x", "http.route=/a"+failed)
	addRequest(td, 13, "edge/a", "http.route=/b"+failed)
	addRequest(td, 14, "edge/b", "http.route=/a status=200 binnacle.reason=incomplete")
	addRequest(td, 15, "edge/a", "http.route=/a status=200 slow")
	addRequest(td, 31, "edge/a", "http.route=/a"+failed)
	addRequest(td, 32, "edge/b", "http.route=/b"+failed)
	store := storeOf(t, td)
	selected := &harmfilter.Selected{Since: begin, Any: []harmfilter.Selection{
		{Kind: api.HarmFailed, Since: at(10), Until: at(20), Filters: "group=edge&route=/a"},
		{Kind: api.HarmIncomplete, Since: at(10), Until: at(20), Filters: "group=edge&route=/a"},
		{Kind: api.HarmSlow, Since: at(10), Until: at(20), Filters: "group=edge&route=/a", SlowerThan: 3},
		{Kind: api.HarmSlow, Since: at(10), Until: at(20), Filters: "group=edge&route=/b", SlowerThan: 1},
		{Kind: api.HarmFailed, Since: at(30), Filters: "group=edge&route=/b"},
	}}
	for q, want := range map[api.RequestQuery][]int{{}: {32, 14, 11, 9}, {Node: "b"}: {32, 14}, {Until: at(20), Limit: 2}: {14, 11}} {
		list, err := findSelected(t.Context(), store, q, selected, nil)
		if err != nil || !slices.Equal(numbers(list), want) {
			t.Errorf("%+v: got %v, %v; want %v", q, numbers(list), err, want)
		}
	}
}

func TestTheWayToTrafficKeepsTheRequests(t *testing.T) {
	a := API{Traffic: func(context.Context, api.TrafficQuery) (api.TrafficList, error) {
		return api.TrafficList{Rows: []api.TrafficRow{
			{Status: 200, Requests: 1000},
			{Status: 200, Reason: "incomplete", Requests: 30},
			{Status: 500, Reason: "backend_status", Requests: 120},
			{Status: 404, Reason: "backend_status", Requests: 7},
			{Status: 404, Reason: "no_route", Requests: 2},
		}}, nil
	}}
	for _, c := range []struct {
		q       api.RequestQuery
		counted uint64 // 0 if it is not known
		link    string
	}{
		{api.RequestQuery{}, 1159, "/traffic?group=shop"},
		{api.RequestQuery{Result: "failed"}, 150, "/traffic?group=shop&reason=backend_status&reason=incomplete&status=200&status=500"},
		{api.RequestQuery{Result: "served"}, 1000, "/traffic?group=shop&not_reason=incomplete&status=200"},
		{api.RequestQuery{Result: "rejected"}, 2, "/traffic?group=shop&reason=no_route&status=404"},
		{api.RequestQuery{Client: "192.0.2.1"}, 0, "/traffic?group=shop"},
		{api.RequestQuery{Backend: "orders", Status: "500"}, 0, "/traffic?backend=orders&group=shop"},
	} {
		c.q.Group, c.q.Since, c.q.Until = "shop", begin, time.Now()
		got := a.tallyOf(t.Context(), &question{RequestQuery: c.q})
		isKnown := c.counted > 0
		if got.link() != c.link || got.isExact != isKnown || (got.count != nil) != isKnown || isKnown && got.count.Requests != c.counted {
			t.Errorf("%+v: got %+v at %s; want %d at %s", c.q, got.count, got.link(), c.counted, c.link)
		}
	}
}

func TestAListSaysWhyItHasFewerRequests(t *testing.T) {
	a := API{Retention: 24 * time.Hour}
	count := api.NewHarmCount(api.HarmFailed, 1500, api.AtLeast)
	for _, c := range []struct {
		age       time.Duration
		found     api.RequestSummary
		want, not string
	}{
		{time.Hour, api.RequestSummary{Requests: 1500}, "", "list"},
		{time.Hour, api.RequestSummary{Requests: 200}, "200 of at least 1,500 counted requests. Nodes trace", "expired"},
		{48 * time.Hour, api.RequestSummary{}, "have expired", "sample"},
		{time.Hour, api.RequestSummary{Requests: 9, IsPartial: true}, "has read only those since", "expired"},
		{time.Hour, api.RequestSummary{Requests: 1600}, "an export was lost", "sample"},
	} {
		until := time.Now().Add(-c.age)
		got := a.explainDifference(&question{RequestQuery: api.RequestQuery{Since: until.Add(-time.Minute), Until: until}}, &c.found, &count)
		if !strings.Contains(got, c.want) || strings.Contains(got, c.not) {
			t.Errorf("%d found after %v: got %q; want %q, and not %q", c.found.Requests, c.age, got, c.want, c.not)
		}
	}
}

func TestASummaryCountsRequestsOfOneMomentOnce(t *testing.T) {
	const count, atOnce = 1200, 7
	find := func(_ context.Context, q api.RequestQuery) (list api.RequestList, _ error) {
		for n := count - 1; n >= 0 && len(list.Items) < q.Limit; n-- {
			if r := (api.KeptRequest{Time: at(n / atOnce), Status: n}); !r.Time.After(q.Until) {
				list.Items = append(list.Items, r)
			}
		}
		return list, nil
	}
	s, err := summarize(t.Context(), find, api.RequestQuery{Since: begin, Until: time.Now()})
	if err != nil || s.Requests != count || s.IsPartial {
		t.Errorf("got %d requests, %v; want %d", s.Requests, err, count)
	}
}

func TestASearchSaysWhereItHasStopped(t *testing.T) {
	td := ptrace.NewTraces()
	const stored = (maxPages + 1) * laterPage
	for n := 1; n <= stored; n++ {
		addRequest(td, n, "edge/a", "http.route=/ok status=200")
	}
	list, err := Find(t.Context(), storeOf(t, td), api.RequestQuery{Filters: "not_route=/ok", Limit: laterPage})
	want := at(laterPage + 1)
	if err != nil || list.StoppedAt.Sub(want).Abs() > time.Millisecond || len(list.Warnings) != 1 || !strings.Contains(list.Warnings[0], want.UTC().Format(time.DateOnly)) {
		t.Errorf("got %+v, %v; want it to stop at %v", list, err, want)
	}
}
