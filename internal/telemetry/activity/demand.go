package activity

import (
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

const (
	// demandWindow is the time over which demand is averaged: one usual export interval.
	demandWindow = 10 * time.Second
	// With fewer than demandRequests in it, the window doubles, up to longestDemandWindow.
	demandRequests      = 10
	longestDemandWindow = 8 * demandWindow
	// demandKnownAfter gives every node the time for one export.
	demandKnownAfter = demandWindow + 2*time.Second
	// demandSilence is how long a node's demand stays known without an export.
	demandSilence = 35 * time.Second
	// demandKept is how long an endpoint is measured after it was last asked for.
	demandKept = 5 * time.Minute
	// maxDemands bounds the endpoints that are measured.
	maxDemands = 10_000
)

// demands measures the requests of each node to some endpoints. Doing so for all endpoints
// would take too much memory.
type demands struct {
	endpoints map[Endpoint]*demand
	// exported is when each node last sent metrics, in Unix ns. A node that has never had a
	// request is no sender, and shows only here.
	exported map[binnacle.NodeID]int64
}

type demand struct {
	since, asked time.Time
	nodes        map[binnacle.NodeID][]arrivals
}

// arrivals counts the requests to one endpoint in one export.
type arrivals struct {
	from, to int64 // Unix ns, by the node's clock
	all      uint64
	// rejected counts responses with a status of rejectsClient, and passedOn the backend
	// calls with one. The difference is what the gateway itself has rejected.
	rejected, passedOn uint64
}

// rejectsClient reports whether a status is that of a token check or of a limit per client.
// Both come before a limit for all clients.
func rejectsClient(status int) bool {
	return status == http.StatusUnauthorized || status == http.StatusForbidden || status == http.StatusTooManyRequests
}

// Demand returns the recent requests per second to e on each of the nodes. That includes
// requests refused by a limit for all clients, but not those rejected before it. Nodes
// whose metrics are missing are left out.
//
// The first call for an endpoint starts the measurement. Demand returns nil until every node
// has had the time to export.
func (a *Aggregator) Demand(e Endpoint, nodes []binnacle.NodeID) map[binnacle.NodeID]float64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := a.in.now()
	d := a.demands.watch(demandKey(e), now)
	if d == nil || now.Sub(d.since) < demandKnownAfter {
		return nil
	}
	rates := make(map[binnacle.NodeID]float64, len(nodes))
	for _, id := range nodes {
		if now.UnixNano()-a.demands.exported[id] > int64(demandSilence) {
			continue
		}
		var newest int64
		if s := a.senders[id]; s != nil {
			newest = s.newest
		}
		rates[id] = demandOf(d.nodes[id], newest, now.Sub(d.since))
	}
	return rates
}

// demandKey drops the method of the catch-all endpoint, which serves all methods under one limit.
func demandKey(e Endpoint) Endpoint {
	if e.Route == "/__catchall" {
		e.Method = ""
	}
	return e
}

// watch returns the measurement of e, or nil if there are too many.
func (ds *demands) watch(e Endpoint, now time.Time) *demand {
	d := ds.endpoints[e]
	if d == nil {
		if len(ds.endpoints) >= maxDemands {
			return nil
		}
		if ds.endpoints == nil {
			ds.endpoints, ds.exported = map[Endpoint]*demand{}, map[binnacle.NodeID]int64{}
		}
		d = &demand{since: now, nodes: map[binnacle.NodeID][]arrivals{}}
		ds.endpoints[e] = d
	}
	d.asked = now
	return d
}

// noteExport records that a node has sent metrics.
func (ds *demands) noteExport(o binnacle.Origin, wall int64) {
	if len(ds.endpoints) > 0 && o.Managed {
		ds.exported[o.Node] = wall
	}
}

// add records n requests or calls of a stream, if its endpoint is measured.
func (ds *demands) add(o binnacle.Origin, p *place, n uint64, from, to int64) {
	if len(ds.endpoints) == 0 || !o.Managed || p.Signal != tally.Responses && (p.Signal != tally.Calls || !rejectsClient(p.Key.Status)) {
		return
	}
	d := ds.endpoints[demandKey(Endpoint{o.Group, p.Key.Method, p.Key.Route})]
	if d == nil {
		return
	}
	list := d.nodes[o.Node]
	if len(list) == 0 || list[len(list)-1].to != to {
		list = slices.DeleteFunc(list, func(a arrivals) bool { return to-a.to > int64(longestDemandWindow) })
		const most = 128 // far more than the exports of the longest window
		list = append(list[max(0, len(list)-most):], arrivals{from: from, to: to})
		d.nodes[o.Node] = list
	}
	last := &list[len(list)-1]
	last.from = min(last.from, from)
	if p.Signal == tally.Calls {
		last.passedOn += n
		return
	}
	last.all += n
	if rejectsClient(p.Key.Status) {
		last.rejected += n
	}
}

// forgetOld ends the measurements that nobody asks for, and drops the nodes that are gone.
func (ds *demands) forgetOld(now time.Time) {
	for id, at := range ds.exported {
		if now.UnixNano()-at > int64(demandKept) {
			delete(ds.exported, id)
		}
	}
	for e, d := range ds.endpoints {
		if now.Sub(d.asked) > demandKept {
			delete(ds.endpoints, e)
		}
		for id := range d.nodes {
			if _, ok := ds.exported[id]; !ok {
				delete(d.nodes, id)
			}
		}
	}
}

// demandOf returns the requests per second before end, of which the time measured is known.
// Rare requests are averaged over a longer window. The result is then limited to what the
// shorter window allows, so that it falls quickly when traffic leaves a node.
func demandOf(list []arrivals, end int64, measured time.Duration) float64 {
	window := demandWindow
	n := requestsSince(list, end-int64(window))
	rate := n / window.Seconds()
	for n < demandRequests && 2*window <= min(measured, longestDemandWindow) {
		most := demandRequests / window.Seconds()
		window *= 2
		n = requestsSince(list, end-int64(window))
		rate = min(n/window.Seconds(), most)
	}
	return rate
}

// requestsSince assumes that the requests of an export came evenly.
func requestsSince(list []arrivals, since int64) (n float64) {
	for _, a := range list {
		count := float64(a.all - a.rejected + min(a.rejected, a.passedOn))
		switch {
		case a.to <= since:
		case a.from >= since:
			n += count
		default:
			n += count * float64(a.to-since) / float64(a.to-a.from)
		}
	}
	return n
}
