package truth

import (
	"cmp"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/testing/fleet"
)

const (
	step = tally.Step
	// length is how long clients send requests.
	length = 9 * time.Minute
	// The backends of the busiest endpoint fail from outageFrom to outageUntil.
	outageFrom, outageUntil = 6 * time.Minute, 7 * time.Minute
	// nodeCount is the number of nodes. The stock gateway follows them in world.gateways.
	nodeCount = 3
)

// A world is a scenario that is being played.
type world struct {
	*scenario
	t       *testing.T
	begin   time.Time
	manager *manager

	nodes *fleet.Simulation
	// stocks has the stock gateway, and perhaps a replica of it.
	stocks   []*stockGateway
	gateways []*gateway
	// probes has what the live readers have answered during the run.
	probes []probe
	listed map[string]bool
}

// play runs the scenario in virtual time, and returns the differences from the log by reader.
func (s *scenario) play(t *testing.T) (differences map[string][]string) {
	synctest.Test(t, func(t *testing.T) {
		// Midnight passes during the run, and with it the end of a period of each tier.
		time.Sleep(24*time.Hour - s.midnight)
		w := &world{scenario: s, t: t, manager: newManager(t, s.discardsSamples), listed: map[string]bool{}}
		w.manager.maxStockSeries = s.maxStockSeries
		w.manager.start()
		defer func() { w.manager.stop() }()
		w.run()
		differences = w.compareReaders()
	})
	return differences
}

// run serves all requests, and returns when the manager has all their exports.
func (w *world) run() {
	f := fleet.New(w.seed, fleet.Size{Nodes: nodeCount + 1, Endpoints: 6, Backends: 3, Callers: 4, Rate: 8})
	requests := w.listRequests(f)
	ofStock := func(r *fleet.Request) bool { return r.Node == nodeCount }
	f.Nodes = f.Nodes[:nodeCount]
	f.Script = slices.Values(slices.DeleteFunc(slices.Clone(requests), ofStock))
	w.storeObjectives(requests, f.Endpoints[0])
	w.startGateways(f)

	w.begin = time.Now().Truncate(step).Add(step)
	time.Sleep(time.Until(w.begin))
	for i, r := range requests {
		g := w.gateways[r.Node]
		if ofStock(r) {
			g = w.stocks[i%len(w.stocks)].gateway
		}
		g.logRequest(w.begin, r)
	}
	w.nameReplicas()
	var running sync.WaitGroup
	running.Go(func() {
		_, err := w.nodes.Run(w.t.Context(), length)
		w.check(err)
	})
	for _, g := range w.stocks {
		running.Go(g.serve)
	}
	w.scheduleProbes()
	slices.SortStableFunc(w.actions, func(a, b action) int { return cmp.Compare(a.after, b.after) })
	for _, a := range w.actions {
		time.Sleep(time.Until(w.begin.Add(a.after)))
		a.do(w)
	}
	running.Wait()

	if w.holdsCounts { // Spools drain, and the store sees that they have ended.
		time.Sleep(time.Minute)
	}
	// The last export is followed by one without requests, so that all steps are reported.
	time.Sleep(max(2*w.stockInterval, time.Minute))
	w.check(w.nodes.Close())
	for _, g := range w.stocks {
		g.stop()
	}
	time.Sleep(step) // A split export counts when no further part has come.
	for _, g := range w.gateways[:nodeCount] {
		g.link.agent.stop()
	}
}

// listRequests returns the requests of a run. Backends fail only during the outage.
func (s *scenario) listRequests(f *fleet.Fleet) (list []*fleet.Request) {
	for r := range f.Requests() {
		if r.At >= length-2*time.Second {
			break
		}
		inOutage := r.Endpoint == f.Endpoints[0] && r.At >= outageFrom && r.At < outageUntil-s.recoversEarly
		for i := range r.Calls {
			r.Calls[i] = fleet.Call{Latency: min(r.Calls[i].Latency, time.Second), Status: http.StatusOK, Bytes: 100}
			if inOutage && !slices.Contains(s.spared, r.Node) {
				r.Calls[i].Status = http.StatusServiceUnavailable
			}
		}
		list = append(list, r)
	}
	return list
}

func (w *world) startGateways(f *fleet.Fleet) {
	for i, name := range f.Nodes {
		id, certificate := w.manager.enroll(string(name))
		g := w.addGateway(id, binnacle.Origin{Managed: true, Node: id, Group: fleet.Group})
		g.link.agent = startAgent(g.link, certificate, time.Duration(i+1)*313*ms)
	}
	w.gateways[w.wrongNode].link.route.clock = w.nodeClock
	var err error
	w.nodes, err = f.Simulate(fleet.Options{
		Interval:  w.nodeInterval,
		Traces:    w.hasSpans,
		Endpoint:  func(int) string { return "http://agent.test" },
		Transport: func(node int) http.RoundTripper { return w.gateways[node].link },
	})
	w.check(err)

	// The stock gateway starts within a step, and so do its exports.
	time.Sleep(time.Until(time.Now().Truncate(step).Add(step + w.stockPhase)))
	w.startStock("")
	if w.hasReplica {
		time.Sleep(w.replicaLag)
		w.startStock("~2")
	}
}

func (w *world) startStock(suffix string) {
	peer := netip.MustParseAddr("192.0.2.1")
	g := w.addGateway(binnacle.NodeID(stockService+"@"+peer.String()+suffix), binnacle.Origin{Peer: peer})
	g.link.route = w.stockRoute
	g.link.route.rng = rand.New(rand.NewPCG(w.seed, uint64(len(w.gateways))))
	stock := &stockGateway{gateway: g, t: w.t, interval: w.stockInterval, hasBothConventions: w.hasBothConventions, turn: make(chan struct{}, 1)}
	if w.stockRoute.past == unknownStarts { // Nothing else could tell replicas apart.
		stock.host = strconv.Itoa(len(w.stocks) + 1)
	}
	w.stocks = append(w.stocks, stock)
	stock.start()
	if w.stockRoute.past != noPast {
		stock.exportPast()
	}
}

// nameReplicas gives the plain name to the replica whose requests the manager gets first.
func (w *world) nameReplicas() {
	if !w.hasReplica || w.stockRoute.past != noPast {
		return
	}
	first, second := w.stocks[0], w.stocks[1]
	if first.firstBusyExport().Before(second.firstBusyExport()) {
		return
	}
	first.id, second.id = second.id, first.id
	for _, g := range w.stocks {
		for i := range g.log {
			g.log[i].Node = g.id
		}
	}
}

func (w *world) addGateway(id binnacle.NodeID, origin binnacle.Origin) *gateway {
	g := &gateway{id: id, link: &link{t: w.t, origin: origin, manager: w.manager, exports: []time.Time{time.Now()}}}
	g.link.turn = make(chan struct{}, 1)
	w.gateways = append(w.gateways, g)
	return g
}

// apply swaps the revision of a node.
func (w *world) apply(node int, revision binnacle.Revision) {
	swapped := time.Now().Add(fleet.ExportDelay)
	w.check(w.nodes.Apply(w.t.Context(), node, revision))
	w.gateways[node].logRevision(swapped, revision)
}

func (w *world) stopManager() {
	for _, g := range w.gateways {
		g.link.cuts.Add(1)
	}
	w.manager.stop()
}

func (w *world) startManager() {
	w.manager.start()
	for _, g := range w.gateways {
		g.link.cuts.Add(-1)
	}
}

func (w *world) check(err error) {
	w.t.Helper()
	check(w.t, err)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
