package truth

import (
	"cmp"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/testing/fleet"
)

// teamNodes are two nodes beside a team's stock gateways. They have the same endpoints, and clients of their own.
type teamNodes struct {
	simulation *fleet.Simulation
	links      []*link
	endpoints  map[nodeRoute]*fleet.Endpoint
	serving    sync.WaitGroup
}

// A nodeRoute is an endpoint with the host that takes a call, and with what the gateway does with its status.
type nodeRoute struct {
	to       *endpoint
	host     binnacle.BackendID
	passesOn bool
}

func (w *team) startNodes() {
	n := &teamNodes{endpoints: map[nodeRoute]*fleet.Endpoint{}}
	f := &fleet.Fleet{Nodes: []binnacle.NodeID{"gw-1", "gw-2"}}
	for i, name := range f.Nodes {
		id, certificate := w.manager.enroll(string(name))
		l := &link{t: w.t, origin: binnacle.Origin{Managed: true, Node: id, Group: fleet.Group}, manager: w.manager}
		l.agent = startAgent(l, certificate, time.Duration(i+1)*313*ms)
		n.links = append(n.links, l)
	}
	var err error
	n.simulation, err = f.Simulate(fleet.Options{
		Endpoint:  func(int) string { return "http://agent.test" },
		Transport: func(node int) http.RoundTripper { return n.links[node] },
	})
	check(w.t, err)
	w.nodes = n
}

func (w *team) stopNodes() {
	w.nodes.serving.Wait()
	check(w.t, w.nodes.simulation.Close())
	for _, l := range w.nodes.links {
		l.agent.stop()
	}
}

// serveOnNode gives a request to a node. Unlike a stock KrakenD, that tells the ports of a host apart.
func (w *team) serveOnNode(v visit) {
	r := &fleet.Request{Node: w.rng.IntN(len(w.nodes.links)), Caller: &fleet.Caller{Address: netip.MustParseAddr("192.0.2.99")}}
	key := nodeRoute{to: v.to, host: v.to.backend, passesOn: v.status == v.call}
	call := fleet.Call{Latency: v.took(), Status: v.call, Bytes: 100}
	switch v.response {
	case lockedOut:
		r.Refusal = fleet.Outcome{Status: v.status, Reason: reason.TokenInvalid}
	case limited:
		r.Refusal = fleet.Outcome{Status: v.status, Reason: reason.RateLimit}
	case refused:
		call.Fault = reason.ConnectionRefused
	}
	if v.call != noCall {
		key.host = w.hostOf(v)
	}
	port := map[*endpoint]int{getCart: 8081, postCart: 8082}[v.to]
	backend := &fleet.Backend{Host: string(binnacle.MakeBackendID(string(key.host), cmp.Or(port, 8080)))}
	fresh := &fleet.Endpoint{Method: v.to.method, Route: v.to.route, Backends: []*fleet.Backend{backend}, Proxies: key.passesOn}
	r.Endpoint = cmp.Or(w.nodes.endpoints[key], fresh)
	w.nodes.endpoints[key] = r.Endpoint
	r.Calls = []fleet.Call{call}
	w.nodes.serving.Go(func() { w.nodes.simulation.Serve(r) })
	v.at = v.at.Add(v.took())
	w.visits = append(w.visits, v)
}
