package incident

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/tallytest"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

// A fleet plays one group of gateways to a Watcher, in scenes that a test sets up by hand. Package
// score draws its scenes at random.
type fleet struct {
	store *state.Store
	// traffic has all requests, also those that the Watcher has missed.
	traffic *tallytest.Store

	t        testing.TB
	rand     *rand.Rand
	start    time.Time
	now      time.Time
	nodes    []*simNode
	routes   []*route
	interval time.Duration

	events   []api.Event
	rollouts []api.Rollout
	dir      string
	revision binnacle.Revision
	declared []api.Endpoint

	watcher *Watcher
	started time.Time
	follows bool
	cutOff  bool
	budgets budgets
	// status is what the history records beside the traffic.
	status Status
	// expectedErr is an error with which the history may fail.
	expectedErr error

	revoked   string // a consumer
	revokedAt time.Time
}

type simNode struct {
	id       binnacle.NodeID
	next     time.Time // of its next export
	exported time.Time
	pending  []request
	silent   bool
	delay    time.Duration     // of each request
	canary   binnacle.Revision // replaces that of the fleet
}

// A route is the traffic to one path. An empty path matches no endpoint.
type route struct {
	path    string
	backend binnacle.BackendID
	rate    float64
	latency time.Duration
	// consumer is the name of the route's client, if it has one.
	consumer string
	// fail returns how a request fails, or the zero failure.
	fail func(node int) failure
}

type failure struct {
	reason  reason.Reason
	status  int
	backend bool // is to blame
	derived bool
	empty   bool
	genuine bool          // the gateway knows whose credential it rejects
	call    reason.Reason // of an incomplete response
}

type request struct {
	failure
	route   *route
	seconds float64
}

const simGroup = "shop"

func newFleet(t testing.TB, seed uint64, nodes int) *fleet {
	f := &fleet{t: t, rand: rand.New(rand.NewPCG(seed, 1)), dir: t.TempDir(), store: statetest.Memory(t), interval: harm.ExportInterval, traffic: new(tallytest.Store)}
	f.start = time.Date(2030, 1, 1, 10, 0, 0, 0, time.UTC)
	f.now = f.start
	for i := range nodes {
		f.nodes = append(f.nodes, &simNode{id: binnacle.NodeID(fmt.Sprint("gw-", i+1)), exported: f.now, next: f.now.Add(time.Duration(1+f.rand.IntN(10)) * time.Second)})
	}
	f.restart()
	return f
}

// stop ends the Watcher, as a stop of the manager does.
func (f *fleet) stop() {
	if err := f.watcher.detector.Save(f.now); err != nil {
		f.t.Fatal(err)
	}
	f.watcher = nil
}

// restart replaces the Watcher, as a restart of the manager does.
func (f *fleet) restart() {
	if f.watcher != nil {
		f.stop()
	}
	w, err := open(f.t.Context(), f.now, Options{
		Dir: f.dir, Incomplete: func(binnacle.Group) time.Time { return time.Time{} }, Events: f, Store: f.store, Traffic: f.traffic,
		Names: noNames,
		Endpoints: func(context.Context, binnacle.Group, binnacle.Revision) ([]api.Endpoint, error) {
			return f.declared, nil
		},
		Revoked: func(_ binnacle.Group, name string, since time.Time) bool {
			return f.revoked != "" && (name == "" || name == f.revoked) && !since.After(f.revokedAt)
		},
		Rollouts: func(context.Context) ([]api.Rollout, error) { return f.rollouts, nil },
		Ready:    func() bool { return true }, Leads: func() bool { return !f.follows }, CutOff: func() bool { return f.cutOff }, Changed: func(bool) {},
		Log: slog.New(slog.DiscardHandler), Metrics: metrics.NewSet(),
	})
	if err != nil {
		f.t.Fatal(err)
	}
	f.watcher, f.started, f.status = w, f.now, noStatus
}

func noNames() wording.Names { return wording.Names{} }

func noStatus(context.Context) ([]api.Trouble, []api.Alert) { return nil, nil }

func (f *fleet) route(path string, rate float64) *route {
	r := &route{path: path, backend: "orders:80", rate: rate, latency: 20 * time.Millisecond}
	f.routes = append(f.routes, r)
	return r
}

// share returns a fail function for a share of the requests.
func (f *fleet) share(share float64, how failure) func(int) failure {
	return func(int) failure {
		if f.rand.Float64() < share {
			return how
		}
		return failure{}
	}
}

// second lets one second pass. Requests arrive at random.
func (f *fleet) second() {
	f.now = f.now.Add(time.Second)
	for _, r := range f.routes {
		for at := f.rand.ExpFloat64(); at < r.rate; at += f.rand.ExpFloat64() {
			node := f.rand.IntN(len(f.nodes))
			req := request{route: r, seconds: f.nodes[node].delay.Seconds() + r.latency.Seconds()*math.Exp(f.rand.NormFloat64()/2)}
			if r.fail != nil {
				req.failure = r.fail(node)
			}
			f.nodes[node].pending = append(f.nodes[node].pending, req)
		}
	}
	for _, n := range f.nodes {
		if f.now.Before(n.next) || n.silent {
			continue
		}
		f.export(n)
		n.pending = n.pending[:0]
		n.exported = f.now
		n.next = f.now.Add(f.interval)
	}
	if f.watcher == nil || f.now.Unix()%2 != 0 {
		return
	}
	f.watcher.SetBudgets(f.budgets.Current())
	if err := errors.Join(f.watcher.detect(f.t.Context(), f.now), f.watcher.count(f.t.Context(), f.now)); err != nil {
		f.t.Fatal(err)
	}
	if err := f.watcher.keeper.keep(f.t.Context(), f.now, f.started, f.status); err != nil && !errors.Is(err, f.expectedErr) {
		f.t.Fatal(err)
	}
}

// export sends a node's requests as the live activity does.
func (f *fleet) export(n *simNode) {
	x := &tally.Export{Group: simGroup, Node: n.id, Revision: cmp.Or(n.canary, f.revision), Since: n.exported, Until: f.now}
	if x.Until.Sub(x.Since) > 3*f.interval { // it is late
		x.Since, n.pending = x.Until, nil
	}
	x.Responses = make([]tally.Timed, 0, len(n.pending))
	x.Calls = make([]tally.Timed, 0, len(n.pending))
	counter := usage.NewCounter()
	for _, r := range n.pending {
		status, took := cmp.Or(r.status, 200), time.Duration(r.seconds*1e9)
		k := tally.Key{Method: "GET", Route: r.route.path, Status: status, Outcome: binnacle.OutcomeOf(status, "")}
		latency := []tally.Bucket{{Index: tally.BucketOf(took), N: 1}}
		x.Responses = append(x.Responses, tally.Timed{Count: tally.Count{Key: k, N: 1}, Latency: latency})
		if r.route.consumer != "" && (r.genuine || r.reason != reason.APIKeyInvalid && r.reason != reason.UnknownKey) {
			counter.Add(usage.Request{Consumer: r.route.consumer, Endpoint: &usage.Endpoint{Method: "GET", Route: k.Route}, Status: status, Reason: r.reason, Took: took, End: f.now})
		}
		k.Reason, k.Derived, k.Empty = r.reason, r.derived, r.empty
		if r.backend {
			k.Backend = r.route.backend
		}
		if r.failure != (failure{}) {
			x.Irregular = append(x.Irregular, tally.Count{Key: k, N: 1})
		}
		call := tally.Count{Key: tally.Key{Route: k.Route, Backend: r.route.backend, Reason: r.reason}, N: 1}
		switch r.reason {
		case "":
			x.Calls = append(x.Calls, tally.Timed{Count: call, Latency: latency})
		case reason.Incomplete:
			call.Reason = cmp.Or(r.call, reason.ConnectionRefused)
		case reason.BackendStatus:
			call.Status = status
		}
		if r.backend {
			x.FailedCalls = append(x.FailedCalls, call)
		}
	}
	f.traffic.Add(x)
	if f.watcher == nil {
		return
	}
	for _, b := range counter.Take() {
		var u usage.Report
		if err := u.Decode(b); err != nil {
			f.t.Fatal(err)
		}
		f.watcher.detector.ObserveUsage(binnacle.Origin{Group: simGroup, Node: n.id}, &u, f.now)
	}
	f.watcher.detector.Observe(x, f.now)
}

func (f *fleet) run(d time.Duration) {
	for range d / time.Second {
		f.second()
	}
}

func clock(t time.Time) string { return t.Format("15:04") }

// lines returns the sentences of the incidents that last.
func (f *fleet) lines() (lines []string) {
	for _, in := range f.watcher.Current() {
		if in.Until.IsZero() {
			lines = append(lines, in.Sentence(clock))
		}
	}
	return lines
}

// await runs until there are n lines, and returns them.
func (f *fleet) await(n int, within time.Duration) []string {
	f.t.Helper()
	for end := f.now.Add(within); len(f.lines()) != n; f.second() {
		if !f.now.Before(end) {
			f.t.Fatalf("after %v: got the lines %q; want %d", within, f.lines(), n)
		}
	}
	return f.lines()
}

// hold runs for a time in which there must be n lines.
func (f *fleet) hold(n int, d time.Duration) {
	f.t.Helper()
	for range d / time.Second {
		f.second()
		if len(f.lines()) != n {
			f.t.Fatalf("at %v: got the lines %q; want %d", f.now.Sub(f.start), f.lines(), n)
		}
	}
}

func (f *fleet) history() []api.Incident {
	list, err := f.watcher.List(f.t.Context(), time.Time{}, time.Time{})
	if err != nil {
		f.t.Fatal(err)
	}
	return list
}

func (f *fleet) Append(_ context.Context, e api.Event) (api.Event, error) {
	e.ID, e.Time = uint64(len(f.events)+1), f.now
	if len(e.Data) > events.MaxEventBytes/2 {
		f.t.Errorf("an event has %d bytes of data", len(e.Data))
	}
	f.events = append(f.events, e)
	return e, nil
}

func (f *fleet) List(_ context.Context, filter events.Filter) ([]api.Event, error) {
	return slices.DeleteFunc(slices.Clone(f.events[filter.After:]), func(e api.Event) bool { return !strings.HasPrefix(e.Kind, filter.Kind) }), nil
}
