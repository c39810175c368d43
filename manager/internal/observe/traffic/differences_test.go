package traffic

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// playSteps stores a step of the nodes a and b for each function, which adds to their usual
// traffic. It returns the start of each step.
func playSteps(t *testing.T, steps ...func(a, b *sender)) (Reader, func(int) time.Time) {
	store, begin := openStore(t, t.TempDir()), time.Now()
	t.Cleanup(func() { _ = store.Close() })
	a, b := newSender("a", "edge", "p2", binnacle.ScopeGateway), newSender("b", "edge", "p2", binnacle.ScopeGateway)
	b.origin.Revision = 0
	for _, more := range steps {
		more(a, b)
		time.Sleep(step)
		for _, s := range []*sender{a, b} {
			s.serve("/users", 200, "", 500, 0.01)
			s.serve("/orders", 200, "", 500, 0.01)
			m, err := wire.FromPdata(s.export())
			if err == nil {
				_, _, err = store.WriteMetrics(t.Context(), s.origin, m)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	time.Sleep(2 * time.Second)
	return Reader{Metrics: Embedded{store}}, func(i int) time.Time { return begin.Add(time.Duration(i) * step) }
}

func inBubble(t *testing.T, f func(*testing.T)) {
	_ = openStore(t, t.TempDir()).Close() // The first store starts a goroutine that never ends.
	synctest.Test(t, f)
}

func usual(_, _ *sender) {}

func ordersFail(a, b *sender) {
	for _, s := range []*sender{a, b} {
		s.serve("/orders", 500, reason.DNS, 20, 0.01)
		s.call("/orders", "orders", "error.type=name_resolution_error", reason.DNS, 20, 0.01)
	}
}

func TestDifferences(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r, at := playSteps(t, usual, usual, ordersFail,
			func(a, _ *sender) { a.serve("/report", 200, "", 30, 2) },
			func(_, b *sender) { b.serve("/users", 200, "", 900, 0.01) },
			usual)
		for i, want := range []string{
			"",
			"failed 0 40: reason=dns backend=orders:81 endpoint=/orders status=",
			"slow 0 30: endpoint=/report node=a revision=",
			"requests 2030 2900: endpoint=/users node=b",
			"requests 2900 2000: endpoint=/users node=b",
		} {
			list, err := r.Differences(t.Context(), api.TrafficQuery{Since: at(i + 1), Until: at(i + 2)})
			var got strings.Builder
			for _, d := range list.Items {
				fmt.Fprintf(&got, "%s %d %d:", d.What, d.Expected, d.Count)
				for _, v := range d.Values {
					fmt.Fprintf(&got, " %s=%s%s%s%s", v.By, v.Row.Reason, v.Row.Backend, v.Row.Route, v.Row.Node)
				}
			}
			if err != nil || got.String() != want {
				t.Errorf("step %d: got %q, %v; want %q", i+1, &got, err, want)
			}
		}
	})
}

// backendResponds lets the backend of /orders respond to 40 calls with one status, and the gateway with another.
func backendResponds(toCall, toClient int) func(a, b *sender) {
	return func(a, _ *sender) {
		a.serve("/orders", toClient, reason.BackendStatus, 40, 0.01)
		a.call("/orders", "orders", fmt.Sprint("http.response.status_code=", toCall), reason.BackendStatus, 40, 0.01)
	}
}

func TestClientErrorsAreApartFromFailures(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r, at := playSteps(t, usual, backendResponds(404, 404), usual, backendResponds(404, 500), usual, backendResponds(503, 503))
		counts := func(q api.TrafficQuery, want string) {
			t.Helper()
			q.Since, q.Until = at(0), at(6)
			list, err := r.Read(t.Context(), q)
			var got []string
			for _, row := range list.Rows {
				for _, c := range row.Reasons {
					got = append(got, fmt.Sprintf("%d %s, %d passed on", c.Count, c.Kind, c.PassedOn))
				}
			}
			if err != nil || strings.Join(got, "; ") != want {
				t.Errorf("%+v: got %q, %v; want %q", q, got, err, want)
			}
		}
		counts(api.TrafficQuery{}, "120 failed, 40 passed on")
		counts(api.TrafficQuery{By: "reason"}, "120 failed, 40 passed on")
		counts(api.TrafficQuery{By: "backend"}, "120 failed, 80 passed on")
		counts(api.TrafficQuery{By: "backend,reason"}, "120 failed, 80 passed on")
		counts(api.TrafficQuery{By: "backend,endpoint"}, "120 failed, 80 passed on")

		differs := func(i int, results bool, want string) {
			t.Helper()
			list, err := r.Differences(t.Context(), api.TrafficQuery{Since: at(i), Until: at(i + 1), Results: results})
			var got []string
			for _, d := range list.Items {
				got = append(got, d.What)
				for _, v := range d.Values {
					if v.By == "backend" {
						got = append(got, fmt.Sprint(v.Row.Backend, " ", v.Count))
					}
				}
			}
			if err != nil || strings.Join(got, " ") != want {
				t.Errorf("step %d with results=%t: got %q, %v; want %q", i, results, got, err, want)
			}
		}
		differs(1, false, "failed orders:81 40")
		differs(1, true, "client_error orders:81 40")
		differs(3, true, "failed orders:81 40")
		differs(5, true, "failed orders:81 40")
	})
}

// watchedUsage counts the queries for consumers.
type watchedUsage struct {
	Embedded
	queries int
}

func (w *watchedUsage) Usage(_ context.Context, q tally.UsageQuery) (tally.Usage, error) {
	w.queries++
	return tally.Usage{Since: q.Since, Until: q.Until}, nil
}

func TestDifferencesHideConsumers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r, at := playSteps(t, usual, ordersFail)
		for _, hidden := range []bool{true, false} {
			usage := &watchedUsage{Embedded: r.Metrics.(Embedded)}
			_, err := Reader{Metrics: usage, hidesConsumers: hidden}.Differences(t.Context(), api.TrafficQuery{Since: at(1), Until: at(2)})
			if err != nil || hidden != (usage.queries == 0) {
				t.Errorf("hidden %v: got %d queries, %v", hidden, usage.queries, err)
			}
		}
	})
}

func TestTotalsAndIdleEndpoints(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		rare := func(a, _ *sender) { a.serve("/rare", 200, "", 1, 2) }
		r, at := playSteps(t, rare, rare, ordersFail, usual)
		read := func(q api.TrafficQuery) api.TrafficList {
			list, err := r.Read(t.Context(), q)
			if err != nil || len(list.Rows) == 0 {
				t.Fatalf("%+v: got %+v, %v", q, list, err)
			}
			return list
		}
		for requests, q := range map[uint64]api.TrafficQuery{8042: {}, 4020: {OwnFile: true}, 40: {Calls: true}, 20: {Blame: true, Backend: "orders:81", Reason: "dns", Status: 500, Node: "a"}} {
			q.Since, q.Until = at(0), at(4)
			want := read(q).Rows[0]
			q.Step = step
			if got := read(q).Total; got.Requests != requests || !reflect.DeepEqual(*got, want) {
				t.Errorf("%+v: got the total %+v; want %d requests and %+v", q, got, requests, want)
			}
		}
		rows := read(api.TrafficQuery{By: api.ByEndpoint, Idle: true, Since: at(3), Until: at(4)}).Rows
		if len(rows) != 3 || rows[2].Route != "/rare" || rows[2].Requests != 0 || !rows[2].LastRequest.Equal(at(1)) {
			t.Errorf("got %+v; want /rare last, with a request in the second step", rows)
		}
		r.forCaller = true
		r.Unreplicated = func(_, _ time.Time) []api.TimeRange { return []api.TimeRange{{From: at(2), To: at(3)}} }
		if got := read(api.TrafficQuery{Since: at(0), Step: step}).IncompleteSince; !got.Equal(at(2)) {
			t.Errorf("with a hole: incomplete since %v; want %v", got, at(2))
		}
	})
}
