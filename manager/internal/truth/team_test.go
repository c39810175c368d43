package truth

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/testing/fleet"
)

// This file plays a small team's fleet of stock gateways behind a load balancer.

// A teamSetup is what a team runs, and the clients that it has.
type teamSetup struct {
	replicas int
	period   time.Duration
	// rate is that of the requests per second, without those to the rare endpoint.
	rate  float64
	usual usual4xx
	// warmUp is the healthy time before the scene.
	warmUp time.Duration
	// restart is how long after the scene's start the manager stops for downtime, unless it is 0.
	restart, downtime time.Duration

	// hasTwoHosts says that each backend has two, which take its calls in turn.
	hasTwoHosts bool
	// isWide says that it has three further backends, each with one endpoint.
	isWide bool
	// hasNodes says that a group of nodes serves as many requests again.
	hasNodes bool
	// acknowledges says that a person acknowledges each page in the manager, and not only in PagerDuty.
	acknowledges bool
	// silence is how long after the scene's start a silence of the whole service ends, unless it is 0.
	silence time.Duration
	// clockStep is added to the manager's time of day before the scene.
	clockStep time.Duration
	// deploySeed draws the deploys of backends that pipelines record, unless it is 0.
	deploySeed uint64
}

// A usual4xx is what the gateway does with the 404s that the catalog gives to some requests all day.
type usual4xx int

const (
	no4xx usual4xx = iota
	passedOn
	turnedInto500
)

// An endpoint has one backend.
type endpoint struct {
	method, route string
	backend       binnacle.BackendID
}

func (e *endpoint) String() string { return e.method + " " + e.route }

var (
	products = &endpoint{http.MethodGet, "/products/{id}", "catalog"}
	getCart  = &endpoint{http.MethodGet, "/cart", "cart"}
	postCart = &endpoint{http.MethodPost, "/cart/items", "cart"}
	checkout = &endpoint{http.MethodPost, "/checkout", "payments"}

	// Only a wide team has these.
	getSearch = &endpoint{http.MethodGet, "/search", "search"}
	getOrders = &endpoint{http.MethodGet, "/orders", "orders"}
	getWallet = &endpoint{http.MethodGet, "/wallet", "wallet"}
)

// A response is the status that a client gets, and that of the call behind it.
type response struct{ status, call int }

// noCall stands for the call of a request that the gateway rejects. A call without a response has the status 0.
const noCall = -1

var (
	served      = response{http.StatusOK, http.StatusOK}
	refused     = response{http.StatusInternalServerError, 0}
	unavailable = response{http.StatusInternalServerError, http.StatusServiceUnavailable}
	wrongPath   = response{http.StatusInternalServerError, http.StatusNotFound}
	notFound    = response{http.StatusNotFound, http.StatusNotFound}
	lockedOut   = response{http.StatusUnauthorized, noCall}
	noRoute     = response{http.StatusNotFound, noCall}
)

// A fault gives a share of the requests to a backend's endpoints one of some responses. Its times count from
// the start of the scene.
type fault struct {
	from, until time.Duration
	backend     binnacle.BackendID
	share       float64
	responses   []response
	// only is the one endpoint that it hits, or nil. host is 1 or 2 if it hits only that one of two.
	only *endpoint
	host int
	// took is the duration of its requests, if they are slow.
	took time.Duration
	// replica counts from 1 if only that one has it. It then needs no backend. version is set if only that one has it.
	replica int
	version string
}

func (f *fault) isOfGateway() bool { return f.replica != 0 || f.version != "" }

// hits reports whether the fault of a gateway has a request that one of its processes takes.
func (f *fault) hits(v visit, version string, now time.Duration) bool {
	isAtEndpoint := f.backend == "" || f.backend == v.to.backend
	isInProcess := f.replica == v.replica || f.version == version
	return isAtEndpoint && isInProcess && v.call != noCall && now >= f.from && now < f.until
}

func newFault(from, until time.Duration, backend binnacle.BackendID, share float64, responses []response) *fault {
	return &fault{from: from, until: until, backend: backend, share: share, responses: responses}
}

// A visit is a line of the clients' log.
type visit struct {
	at time.Time
	to *endpoint
	response
	// fault is nil for a request that has got what it usually would.
	fault *fault
	// group is empty for the stock gateways.
	group binnacle.Group
	// replica is the stock gateway that has taken it, from 1.
	replica int
}

func (v visit) took() time.Duration {
	if v.fault != nil && v.fault.took > 0 {
		return v.fault.took
	}
	return 15 * ms
}

// A life is the time for which a process has run. Its end is zero while it runs.
type life struct {
	period
	replica int
	version string
}

// A team is a small fleet that is being played.
type team struct {
	// report is read at the end of run.
	report report
	teamSetup
	t       *testing.T
	rng     *rand.Rand
	manager *manager
	// begin is the start of the scene, and end that of its aftermath.
	begin, end time.Time
	// environment is that of its gateways, or "". Their addresses are in one subnet.
	environment string
	subnet      byte
	// neighbor has other gateways that report to the manager, or is nil.
	neighbor *team

	// The scene sets these.
	faults  []*fault
	steps   []teamAction
	lasting time.Duration
	// leaves is when the clients of the faults' backends stop, unless it is 0.
	leaves time.Duration

	mu       sync.Mutex // guards running
	gateways []*stockGateway
	running  []*stockGateway
	nodes    *teamNodes

	// The log of the world has the requests that have reached a gateway, the processes, and the times in which the
	// disk was low and full.
	visits            []visit
	lives             []life
	diskLow, diskFull period
	backendDeploys    []backendDeploy
	// calls counts those of each group to each backend.
	calls map[tally.Key]int
}

type teamAction struct {
	after time.Duration
	do    func()
}

func (w *team) at(after time.Duration, do func()) { w.steps = append(w.steps, teamAction{after, do}) }

// aftermath is how long a run goes on after its scene, so that all conversations end.
const aftermath = 13 * time.Minute

// run plays the scene, and returns at the end of its aftermath.
func (w *team) run() {
	w.manager.start()
	w.startGateways()
	if w.hasNodes {
		w.startNodes()
	}
	w.schedule()
	w.play()
	w.report = w.manager.readReport()
	w.manager.stop()
}

func (w *team) startGateways() {
	for i := range w.replicas {
		peer := netip.AddrFrom4([4]byte{192, 0, 2 + w.subnet, byte(1 + i)})
		l := &link{t: w.t, origin: binnacle.Origin{Peer: peer}, manager: w.manager, turn: make(chan struct{}, 1)}
		g := &stockGateway{gateway: &gateway{link: l}, t: w.t, interval: w.period, turn: make(chan struct{}, 1)}
		g.version = "1"
		g.environment = w.environment
		w.gateways = append(w.gateways, g)
		time.Sleep(time.Duration(w.rng.Int64N(int64(w.period))))
		w.startReplica(i)
	}
}

// schedule sets the times of the scene, and adds the restart of the manager.
func (w *team) schedule() {
	w.begin = time.Now().Add(w.warmUp)
	w.end = w.begin.Add(max(w.lasting, w.restart+w.downtime) + aftermath)
	if w.restart != 0 {
		w.at(w.restart, w.stopManager)
		w.at(w.restart+w.downtime, w.startManager)
	}
	w.scheduleOnCall()
	w.scheduleBackendDeploys()
}

// play sends requests and takes the steps of the scene. It stops the gateways at the end.
func (w *team) play() {
	var clients sync.WaitGroup
	clients.Go(func() { w.sendRequests() })
	slices.SortStableFunc(w.steps, func(a, b teamAction) int { return cmp.Compare(a.after, b.after) })
	for _, s := range w.steps {
		time.Sleep(time.Until(w.begin.Add(s.after)))
		s.do()
	}
	clients.Wait()
	for _, g := range w.running {
		g.stop()
	}
	if w.hasNodes {
		w.stopNodes()
	}
}

// sendRequests sends requests at random times.
func (w *team) sendRequests() {
	const checkoutRate = 1. / 40

	for rate := w.rate + checkoutRate; time.Now().Before(w.end); {
		time.Sleep(time.Duration(w.rng.ExpFloat64() / rate * float64(time.Second)))
		to := pick(w.rng, products, products, getCart, postCart)
		if w.isWide {
			to = pick(w.rng, to, to, to, to, getSearch, getSearch, getSearch, getOrders, getOrders, getWallet)
		}
		if w.rng.Float64() < checkoutRate/rate {
			to = checkout
		}
		w.send(to, "")
		if w.hasNodes {
			w.send(to, fleet.Group)
		}
	}
}

func (w *team) send(to *endpoint, g binnacle.Group) {
	const usualShare, expiredShare = 0.16, 0.02

	v := visit{at: time.Now(), to: to, response: served, group: g}
	switch chance := w.rng.Float64(); {
	case to == products && w.usual == passedOn && chance < usualShare:
		v.response = notFound
	case to == products && w.usual == turnedInto500 && chance < usualShare:
		v.response = wrongPath
	case to == getCart && chance < expiredShare:
		v.response = lockedOut
	}
	now := time.Since(w.begin)
	for _, f := range w.faults {
		isOfOtherHost := f.host != 0 && f.host != w.nextHost(v)
		if f.backend != to.backend || (f.only != nil && f.only != to) || isOfOtherHost || f.isOfGateway() {
			continue
		}
		if w.leaves != 0 && now >= w.leaves {
			return
		}
		if v.call != noCall && now >= f.from && now < f.until && w.rng.Float64() < f.share {
			v.response = pick(w.rng, f.responses...)
			v.fault = f
		}
	}
	if g == "" {
		w.serve(v)
	} else {
		w.serveOnNode(v)
	}
}

// serve gives a request to a replica. Without one, the load balancer responds, and no telemetry can show that.
func (w *team) serve(v visit) {
	w.mu.Lock()
	defer w.mu.Unlock()
	turn := w.rng.IntN(w.replicas)
	if len(w.running) == 0 {
		return
	}
	g := w.running[turn%len(w.running)]
	v.replica = 1 + slices.Index(w.gateways, g)
	for _, f := range w.faults {
		if f.hits(v, g.version, time.Since(w.begin)) {
			v.response, v.fault = f.responses[0], f
		}
	}
	e := entry{Key: tally.Key{Method: v.to.method, Route: v.to.route, Status: v.status}, took: v.took()}
	if v.response == noRoute {
		e.Route = "404 Not Found"
	}
	g.measure(e)
	if v.call != noCall {
		e.Backend, e.Status = w.hostOf(v), v.call
		g.measure(e)
	}
	w.visits = append(w.visits, v)
}

// nextHost returns which of two hosts would take the call of a request.
func (w *team) nextHost(v visit) int {
	return 2 - w.calls[tally.Key{Group: v.group, Backend: v.to.backend}]%2
}

// hostOf returns the host that takes the call of a request.
func (w *team) hostOf(v visit) binnacle.BackendID {
	if !w.hasTwoHosts {
		return v.to.backend
	}
	if w.calls == nil {
		w.calls = map[tally.Key]int{}
	}
	host := w.nextHost(v)
	w.calls[tally.Key{Group: v.group, Backend: v.to.backend}]++
	return v.to.backend + binnacle.BackendID(fmt.Sprint("-", host))
}

func (w *team) startReplica(i int) {
	g := w.gateways[i]
	g.start()
	w.lives = append(w.lives, life{period{since: time.Now()}, i, g.version})
	w.mu.Lock()
	defer w.mu.Unlock()
	w.running = append(w.running, g)
}

// killReplica ends a process without a last export, as KrakenD always does.
func (w *team) killReplica(i int) {
	g := w.gateways[i]
	w.mu.Lock()
	w.running = slices.DeleteFunc(w.running, func(other *stockGateway) bool { return other == g })
	w.mu.Unlock()
	g.link.cuts.Add(1)
	g.stop()
	g.link.cuts.Add(-1)
	last := slices.IndexFunc(w.lives, func(l life) bool { return l.replica == i && l.until.IsZero() })
	w.lives[last].until = time.Now()
}

// allLinks returns those of the team and of its neighbor.
func (w *team) allLinks() (links []*link) {
	for _, g := range w.gateways {
		links = append(links, g.link)
	}
	if w.hasNodes {
		links = append(links, w.nodes.links...)
	}
	if w.neighbor != nil {
		links = append(links, w.neighbor.allLinks()...)
	}
	return links
}

func (w *team) stopManager() {
	for _, l := range w.allLinks() {
		l.cuts.Add(1)
	}
	w.manager.stop()
}

func (w *team) startManager() {
	w.manager.start()
	for _, l := range w.allLinks() {
		l.cuts.Add(-1)
	}
}
