//go:build slow

package traffic

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/telemetry/remote"
	"github.com/binnacle-project/binnacle/internal/testing/fleet"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// A site is the telemetry of a manager that can be away, and the spools of its nodes.
type site struct {
	t *testing.T
	// forwarded is what a remote engine would get of the roll-ups.
	forwarded []byte

	mu     sync.Mutex // guards what follows
	dir    string
	store  *metrics.Store
	live   *activity.Aggregator // nil while the manager is away
	halt   func()
	spools map[binnacle.NodeID]*spool
}

type spool struct {
	exports   []func()
	connected bool
}

// severable is a way to the store that a killed manager does not have.
type severable struct {
	activity.Rollups
	ctx context.Context
}

func (s severable) Append(samples []activity.RollupSample) error {
	if s.ctx.Err() != nil {
		return nil
	}
	return s.Rollups.Append(samples)
}

// start starts the manager. The returned function kills it.
func (s *site) start() (kill func()) {
	alive, die := context.WithCancel(context.Background())
	rollups := remote.NewRollups(remote.RollupOptions{Writer: remote.Writer{Queue: func(_ int, body []byte) {
		s.forwarded = append(s.forwarded, body...)
	}}})
	store := openStore(s.t, s.dir)
	live, err := activity.Open(store, activity.Options{Rollups: severable{rollups, alive}})
	if err != nil {
		s.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = live.Run(ctx) })
	running.Go(func() { _ = store.Run(ctx) })
	s.mu.Lock()
	defer s.mu.Unlock()
	s.store = store
	s.live = live
	s.halt = func() {
		cancel()
		running.Wait()
		die()
		if err := store.Close(); err != nil {
			s.t.Error(err)
		}
	}
	return func() {
		left := s.t.TempDir()
		synctest.Wait()
		if err := errors.Join(store.SyncTraffic(), os.CopyFS(left, os.DirFS(s.dir))); err != nil {
			s.t.Fatal(err)
		}
		die()
		s.stop()
		s.dir = left
	}
}

func (s *site) stop() {
	s.mu.Lock()
	s.live = nil
	for _, sp := range s.spools {
		sp.connected = false
	}
	s.mu.Unlock()
	s.halt()
}

// receive delivers an export at once if its node is connected, ahead of the node's backlog.
func (s *site) receive(ctx context.Context, o binnacle.Origin, m *wire.Metrics) (otlp.Result, error) {
	body, err := m.AppendRequest(nil)
	deliver := func() {
		var m wire.Metrics
		if err := m.Read(body, wire.Limits{Elements: 1 << 30, Attributes: 1 << 30, Depth: 100}); err != nil {
			s.t.Error(err)
		}
		if rejected, why, err := s.store.WriteMetrics(context.WithoutCancel(ctx), o, &m); rejected > 0 || err != nil {
			s.t.Errorf("%s: %d points rejected: %s, %v", o.Node, rejected, why, err)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if sp := s.spools[o.Node]; sp.connected {
		deliver()
	} else {
		sp.exports = append(sp.exports, deliver)
	}
	return otlp.Result{}, err
}

// drain sends a node's backlog, with a pause after each export. If inOrder is set, new exports wait for it.
func (s *site) drain(id binnacle.NodeID, inOrder bool, pause time.Duration) {
	for more := true; more; time.Sleep(pause) {
		s.mu.Lock()
		sp := s.spools[id]
		more = len(sp.exports) > 0
		if s.live != nil {
			sp.connected = !inOrder || !more
			if more {
				sp.exports[0]()
				sp.exports = sp.exports[1:]
			}
		}
		s.mu.Unlock()
	}
}

func (s *site) reader() Reader {
	return Reader{Metrics: struct {
		Embedded
		tally.Progress
	}{Embedded{s.store}, s.live}}
}

// TestLateTelemetry plays the reference fleet through an outage of five minutes, in which all nodes
// restart and take a revision. Each seed ends the manager and delivers the spools in another way.
func TestLateTelemetry(t *testing.T) {
	// The first store starts a goroutine that never ends, which must not happen in a bubble.
	if err := openStore(t, t.TempDir()).Close(); err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(4) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			var s *site
			var sent fleet.Counts
			synctest.Test(t, func(t *testing.T) { s, sent = playOutage(t, seed) })
			if seed == 1 { // over a month, which is read in coarse steps
				store := openStore(t, t.TempDir())
				defer store.Close()
				activity.Engine(store) // describes the roll-ups, as a manager does at its start
				until := time.Date(2000, 1, 2, 0, 0, 0, 0, time.UTC)
				checkCounts(t, remoteReader(t, store, s.forwarded, false), api.TrafficQuery{By: api.ByEndpoint, Since: until.AddDate(0, -1, 0), Until: until}, sent)
			}
		})
	}
}

func playOutage(t *testing.T, seed uint64) (*site, fleet.Counts) {
	const outageAt, outage, length = 2 * time.Minute, 5 * time.Minute, 12 * time.Minute
	r, f := rand.New(rand.NewPCG(seed, 0)), fleet.New(seed, fleet.Small)
	s := &site{t: t, dir: t.TempDir(), spools: map[binnacle.NodeID]*spool{}}
	for _, id := range f.Nodes {
		s.spools[id] = &spool{connected: true}
	}
	kill := s.start()
	defer s.stop()
	// The traffic is uneven, so spreading it over the outage would show.
	perMinute := map[time.Duration]uint64{}
	f.Disturb = func(req *fleet.Request) bool {
		served := req.At/time.Minute%2 == 0 && req.At%time.Minute < 40*time.Second && req.At%time.Minute > 10*time.Second
		if served && req.At < length {
			perMinute[req.At.Truncate(time.Minute)]++
		}
		return served
	}
	sim, err := f.Simulate(fleet.Options{Sink: otlp.SinkFuncs{Metrics: s.receive}})
	if err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Until(time.Now().Truncate(time.Minute).Add(time.Minute)))
	begin := time.Now()
	var sent fleet.Counts
	var work sync.WaitGroup
	work.Go(func() {
		sent, err = sim.Run(t.Context(), length, fleet.Change{At: 140 * time.Second, Restart: true}, fleet.Change{At: 3 * time.Minute}, fleet.Change{At: 260 * time.Second, Restart: true})
	})

	time.Sleep(outageAt + time.Duration(12+r.IntN(8))*time.Second + time.Second/2)
	if seed%2 == 0 {
		s.stop()
	} else {
		kill()
	}
	time.Sleep(outage)
	s.start()
	all := api.TrafficQuery{By: api.ByEndpoint, Since: begin}
	if list, err := s.reader().Read(t.Context(), all); err != nil || list.IncompleteSince.IsZero() || list.IncompleteSince.After(begin.Add(outageAt+20*time.Second)) {
		t.Errorf("before the spools: got incomplete since %v, %v; want the start of the outage", list.IncompleteSince, err)
	}
	for _, id := range f.Nodes {
		wait, inOrder, pause := time.Duration(r.IntN(90))*time.Second, r.IntN(3) == 0, time.Duration(50+r.IntN(900))*time.Millisecond
		work.Go(func() {
			time.Sleep(wait)
			s.drain(id, inOrder, pause)
		})
	}
	if seed%4 >= 2 { // it ends once more, while backlogs arrive
		time.Sleep(time.Duration(20+r.IntN(60))*time.Second + time.Second/2)
		s.stop()
		time.Sleep(5 * time.Second)
		s.start()
		for _, id := range f.Nodes {
			work.Go(func() { s.drain(id, false, 500*time.Millisecond) })
		}
	}
	work.Wait()
	if err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Minute)

	checkCounts(t, s.reader(), all, sent)
	for minute, want := range perMinute {
		list, err := s.reader().Read(t.Context(), api.TrafficQuery{Since: begin.Add(minute), Until: begin.Add(minute + time.Minute)})
		if err != nil || len(list.Rows) != 1 || list.Rows[0].Requests != want {
			t.Errorf("the minute from %v: got %s, %v; want %d requests", minute, describe(list), err, want)
		}
	}
	q := tally.Query{Since: begin, Until: time.Now()}
	for _, name := range []string{binnacle.RollupGroup, binnacle.RollupNode, binnacle.RollupEndpointEven, binnacle.RollupNodeEven} {
		if got := sumOf(t, s, q, name+"_count"); got != float64(sent.Total()) {
			t.Errorf("%s: got %v requests; want %d", name, got, sent.Total())
		}
	}
	if got, want := sumOf(t, s, q, binnacle.RollupGroup+"_count", `revision="1"`), perMinute[0]+perMinute[2*time.Minute]; got != float64(want) {
		t.Errorf("revision 1: got %v requests; want %d", got, want)
	}
	if err := sim.Close(); err != nil {
		t.Error(err)
	}
	return s, sent
}

func sumOf(t *testing.T, s *site, q tally.Query, metric string, matchers ...string) (sum float64) {
	counts, err := tally.Reader{Metrics: Embedded{s.store}}.Counter(t.Context(), q, metric, matchers...)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range counts {
		sum += c.N
	}
	return sum
}

// checkCounts compares the requests of each endpoint and reason with the clients' own.
func checkCounts(t *testing.T, r Reader, q api.TrafficQuery, sent fleet.Counts) {
	list, err := r.Read(t.Context(), q)
	if err != nil || !list.IncompleteSince.IsZero() {
		t.Fatalf("got incomplete since %v, %v; want whole counts", list.IncompleteSince, err)
	}
	differences := map[string]int{}
	for k, n := range sent {
		differences[fmt.Sprint(k.Method, " ", k.Route, " ", k.Reason)] -= n
	}
	for _, row := range list.Rows {
		differences[fmt.Sprint(row.Method, " ", row.Route, " ")] += int(row.Requests - row.Failures)
		for _, c := range row.Reasons {
			differences[fmt.Sprint(row.Method, " ", row.Route, " ", reason.Reason(c.Reason.Reason))] += int(c.Count)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(differences)) {
		if n := differences[key]; n != 0 {
			t.Errorf("%s: got %+d requests, compared with the clients", key, n)
		}
	}
}
