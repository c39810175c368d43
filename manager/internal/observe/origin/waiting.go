package origin

import (
	"maps"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
)

// A store, such as a database, sends no spans. A long call to it shows only that its caller waits: the store may be
// slow, or the caller may lack connections or ask for more. This file says what the traces do show.

// describeWait completes an origin at which requests wait for a store.
func (b *baseline) describeWait(o *api.IncidentOrigin, votes []vote) {
	first := votes[0]
	isStore := first.via != nil && !isService(first.via.kind) && first.via.callee == nil
	if !isStore || (o.Delay == 0 && o.Error != classTimeout) {
		return
	}
	o.Waits, _ = commonest(votes, func(v vote) string {
		if v.via != nil && connects(v.via.operation) {
			return api.WaitsForConnection
		}
		return api.WaitsForResponse
	})

	var harmed, healthy []*Request
	for _, v := range votes {
		harmed = append(harmed, v.request)
	}
	endpoint, _ := commonest(harmed, func(r *Request) string { return r.endpoint })
	elsewhere := func(r *Request) bool { return r.endpoint != endpoint || !r.Whole() || r.torn }
	harmed = slices.DeleteFunc(harmed, elsewhere)
	healthy = slices.DeleteFunc(slices.Clone(b.Healthy), elsewhere)
	if len(harmed) < MinTraces || len(healthy) <= fewHealthy {
		return
	}
	now, before := storeCalls(harmed, o.Service), storeCalls(healthy, o.Service)
	if calls, usual := now[o.Call], before[o.Call]; calls.median >= 2*usual.median && calls.median > usual.most {
		o.Calls, o.UsualCalls = calls.median, usual.median
	}
	// A request that timed out may only have stopped before its other calls.
	if o.Delay == 0 {
		return
	}
	for _, store := range slices.Sorted(maps.Keys(before)) {
		if before[store].least > 0 && now[store].most == 0 {
			o.NoLongerCalls = store
			return
		}
	}
}

// connects reports whether an operation gets a connection, as pg-pool.connect and DataSource.getConnection do.
func connects(operation string) bool {
	operation = strings.ToLower(operation)
	return operation == "connect" || strings.HasSuffix(operation, ".connect") || strings.HasSuffix(operation, ".getconnection") || strings.HasSuffix(operation, ".acquire")
}

// A callCount says how many calls some requests make each.
type callCount struct{ least, median, most int }

// storeCalls counts the calls of a service to each store.
func storeCalls(requests []*Request, service string) map[string]callCount {
	counts := map[string][]int{} // by store and request
	for i, r := range requests {
		for v := range visitsOf(r) {
			for _, c := range v.calls {
				if v.Service != service || isService(c.kind) || connects(c.operation) {
					continue
				}
				if counts[c.kind] == nil {
					counts[c.kind] = make([]int, len(requests))
				}
				counts[c.kind][i]++
			}
		}
	}
	all := map[string]callCount{}
	for store, n := range counts {
		slices.Sort(n)
		all[store] = callCount{n[0], n[len(n)/2], n[len(n)-1]}
	}
	return all
}
