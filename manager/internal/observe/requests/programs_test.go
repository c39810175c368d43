package requests

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

const (
	android, androidRow = "Parcel/5.1 (Android 14)", "Parcel/5.1 (Android)"
	iPhone, iPhoneRow   = "Parcel/5.1 (iPhone; iOS 17.1)", "Parcel/5.1 (iOS)"
)

func TestRequestsAreFoundByProgram(t *testing.T) {
	td := ptrace.NewTraces()
	addRequest(td, 1, "edge/a", "status=200 user_agent.original=Parcel/5.1(Android)")
	addRequest(td, 2, "edge/a", "status=200 user_agent.original=Parcel/5.2(iPhone)")
	addRequest(td, 3, "stock", "status=403 user_agent.original=Parcel/5.2(Android)")
	addRequest(td, 4, "stock", "status=200")
	store := storeOf(t, td)
	for name, want := range map[string][]int{"Parcel": {3, 2, 1}, "Parcel/5.2": {3, 2}, "android": {3, 1}, androidRow: {1}, "unknown": {4}} {
		list, err := Find(t.Context(), store, api.RequestQuery{Program: name})
		if err != nil || !slices.Equal(numbers(list), want) {
			t.Errorf("%s: got %v, %v; want %v", name, numbers(list), err, want)
		}
	}
}

// A clientLog has all requests of ten minutes, and those of them that were traced. The newest comes first.
type clientLog struct{ all, traced []api.KeptRequest }

var logEnd = begin.Truncate(time.Minute)

// playLog makes n requests. draw completes each, and returns its chance to be traced.
func playLog(n int, draw func(*api.KeptRequest, *rand.Rand) float64) (l clientLog) {
	random := rand.New(rand.NewPCG(1, 2))
	for i := range n {
		age := time.Duration(i+1) * 10 * time.Minute / time.Duration(n)
		r := api.KeptRequest{Time: logEnd.Add(-age), Method: "GET", Route: "/a", Status: 200, Result: "served", UserAgent: iPhone}
		chance := draw(&r, random)
		l.all = append(l.all, r)
		if random.Float64() < chance {
			l.traced = append(l.traced, r)
		}
	}
	return l
}

func deny(r *api.KeptRequest) {
	r.Status, r.Reason, r.Result = 403, string(reason.BackendStatus), string(reason.ClientError)
}

func (l clientLog) find(_ context.Context, q api.RequestQuery) (list api.RequestList, _ error) {
	for _, r := range l.traced {
		if !r.Time.After(q.Until) && len(list.Items) < q.Limit {
			list.Items = append(list.Items, r)
		}
	}
	return list, nil
}

func (l clientLog) count(_ context.Context, q api.TrafficQuery) (api.TrafficList, error) {
	list := api.TrafficList{Since: q.Since, Until: q.Until}
	for _, r := range l.all {
		if !r.Time.Before(q.Since) && r.Time.Before(q.Until) {
			list.Rows = append(list.Rows, api.TrafficRow{Group: r.Group, Method: r.Method, Route: r.Route, Status: r.Status, Reason: r.Reason, Requests: 1})
		}
	}
	return list, nil
}

func (l clientLog) group(t *testing.T, q api.RequestQuery, by api.ProgramsBy) api.ProgramList {
	t.Helper()
	q.Since, q.Until, q.Limit = logEnd.Add(-10*time.Minute), logEnd, DefaultLimit
	list, err := API{Traffic: l.count}.groupByProgram(t.Context(), question{RequestQuery: q, find: l.find}, by)
	if err != nil {
		t.Fatal(err)
	}
	return list
}

func wantShare(t *testing.T, what string, got *float64, want float64) {
	t.Helper()
	if got == nil {
		t.Errorf("%s: got none; want about %v", what, want)
	} else if math.Abs(*got-want) > 0.03 {
		t.Errorf("%s: got %v; want about %v", what, *got, want)
	}
}

func TestSharesAreCorrectedForSampling(t *testing.T) {
	// Android has a quarter of the requests, and a tenth of its own are denied. Its endpoint is sampled more often.
	l := playLog(30_000, func(r *api.KeptRequest, random *rand.Rand) float64 {
		if random.Float64() >= 0.25 {
			return 0.1
		}
		r.UserAgent, r.Route = android, "/b"
		if random.Float64() >= 0.1 {
			return 0.2
		}
		deny(r)
		return 1
	})
	list := l.group(t, api.RequestQuery{}, api.ByVersion)
	if list.Count != 2 || list.Items[0].Name != iPhoneRow || list.Certainty != api.About || list.Traced != len(l.traced) || *list.Counted != 30_000 {
		t.Fatalf("got %+v; want two rows, of which the iPhone is the busier", list)
	}
	if !strings.Contains(list.Coverage, "about 15 %") && !strings.Contains(list.Coverage, "about 14 %") {
		t.Errorf("got %q; want the traced part of 14.5 %%", list.Coverage)
	}
	wantShare(t, "the iPhone's share", list.Items[0].Share, 0.75)
	wantShare(t, "its denied share", list.Items[0].NotServedShare, 0)
	for _, row := range []api.ProgramRow{list.Items[1], l.group(t, api.RequestQuery{Program: "Android"}, api.ByPlatform).Items[0]} {
		wantShare(t, "the share of "+row.Name, row.Share, 0.25)
		wantShare(t, "its denied share", row.NotServedShare, 0.1)
	}
}

func TestSharesAreWithheldIfTheyCannotBeCorrected(t *testing.T) {
	half := func(change func(*api.KeptRequest), chance float64) clientLog {
		return playLog(4000, func(r *api.KeptRequest, random *rand.Rand) float64 {
			if random.IntN(2) == 0 {
				return 0.1
			}
			r.UserAgent = android
			change(r)
			return chance
		})
	}
	few := playLog(4000, func(r *api.KeptRequest, random *rand.Rand) float64 {
		if random.IntN(1000) > 0 {
			return 0.1
		}
		r.UserAgent = android
		deny(r)
		return 1
	})
	for name, c := range map[string]struct {
		log clientLog
		q   api.RequestQuery
	}{
		"an app is slow":                {log: half(func(r *api.KeptRequest) { r.Slow = true }, 1)},
		"an app traces its requests":    {log: half(func(r *api.KeptRequest) { r.HasParent = true }, 1)},
		"no failure has a trace":        {log: half(deny, 0)},
		"the counts do not know a path": {log: half(deny, 1), q: api.RequestQuery{Path: "/a"}},
		"an app has few traces":         {log: few, q: api.RequestQuery{Program: "Android"}},
	} {
		list := c.log.group(t, c.q, api.ByVersion)
		hasBoth := func(row api.ProgramRow) bool { return row.Share != nil && row.NotServedShare != nil }
		if list.Count == 0 || slices.ContainsFunc(list.Items, hasBoth) || !strings.Contains(list.Coverage, "withheld") {
			t.Errorf("%s: got %+v; want rows with withheld shares", name, list)
		}
	}
}

func TestARowTellsARecovery(t *testing.T) {
	repaired := logEnd.Add(-time.Minute)
	l := playLog(600, func(r *api.KeptRequest, _ *rand.Rand) float64 {
		r.UserAgent = android
		if r.Time.Before(repaired) {
			deny(r)
		}
		return 1
	})
	list := l.group(t, api.RequestQuery{}, api.ByProgram)
	row := list.Items[0]
	isRight := row.Name == "Parcel (Android)" && row.NotServed == 540 && row.ServedSince == 60 && row.LastHarmed.Equal(repaired.Add(-time.Second))
	if !isRight || list.Certainty != "" || *row.NotServedShare != 0.9 {
		t.Errorf("got %+v; want exactly 540 denied requests, and 60 served ones since", list)
	}
	if got := l.group(t, api.RequestQuery{Program: "iOS"}, api.ByProgram); got.Count != 0 || !strings.Contains(got.Coverage, "nothing is known") {
		t.Errorf("got %+v; want to be told that nothing is known of iOS", got)
	}
}

func TestMadeUpUserAgentsCostNoMore(t *testing.T) {
	l := playLog(2*maxSummarized, func(r *api.KeptRequest, random *rand.Rand) float64 {
		if random.IntN(100) > 0 {
			r.UserAgent = fmt.Sprintf("a%d/1 <script>", random.Uint64())
		}
		return 1
	})
	list := l.group(t, api.RequestQuery{}, api.ByVersion)
	if !list.IsPartial || list.Traced != maxSummarized || len(list.Items) != DefaultLimit || list.Items[0].Name != iPhoneRow {
		t.Errorf("got %d rows of %d requests, the first %+v; want %d of %d, and the real program first", len(list.Items), list.Traced, list.Items[0], DefaultLimit, maxSummarized)
	}
}
