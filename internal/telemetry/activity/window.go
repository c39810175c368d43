package activity

import (
	"cmp"
	"maps"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// These lengths are in ns.
const (
	second        = int64(time.Second)
	storeStep     = int64(tally.Step)
	longestWindow = int64(time.Hour)
	// A window up to coarseStep has exactly its length. The hour begins at a multiple of coarseStep,
	// so that it takes about 50 slots and not 360.
	coarseStep = int64(5 * time.Minute)
	// maxRetreat is how far the end of a window can move back, when a gateway with a slow clock or a
	// spool is heard again.
	maxRetreat = int64(time.Minute)
)

// refreshSeconds is how often readers get new rows.
const refreshSeconds = 2

// A window is the range of the store's steps that a row adds up: (since, until], in Unix ns.
type window struct{ since, until int64 }

// A scope is the gateways whose requests a row can have: a node, a group, the cluster, or for
// kindBackend the cluster and the proxies in front of it.
type scope struct {
	kind kind
	name string
}

func (id *keyID) scope() scope {
	switch id.kind {
	case kindNode, kindNodeBackend:
		return scope{kindNode, string(id.node)}
	case kindGroup, kindEndpoint, kindRevision:
		return scope{kindGroup, string(id.group)}
	}
	return scope{kind: id.kind}
}

// eachScope calls f with the scopes that have a sender.
func eachScope(node binnacle.NodeID, group binnacle.Group, isGateway bool, f func(scope)) {
	f(scope{kindNode, string(node)})
	if !isGateway {
		return
	}
	f(scope{kindGroup, string(group)})
	f(scope{kind: kindBackend})
	if !dialect.IsProxy(group) {
		f(scope{kind: kindCluster})
	}
}

// progress says up to when each scope has reported. Its times are in Unix ns.
type progress struct {
	// newestStep is the end of the last whole step. The windows of a silent scope end there.
	newestStep int64
	reported   map[scope]int64
}

// progressAt asks the store how far the senders have reported. As in /v1/traffic, a window waits for
// the slowest gateway whose next export is not overdue. The tables must not be locked.
func (t *tables) progressAt(now int64) *progress {
	p := &progress{newestStep: traffic.Floor(now, storeStep), reported: map[scope]int64{}}
	t.db.EachExpected(func(from rowstore.Progress) {
		eachScope(from.Node, from.Group, !from.Service, func(s scope) {
			if earlier, shared := p.reported[s]; shared {
				p.reported[s] = traffic.Floor(min(earlier, from.Until*1e6), storeStep)
			} else if from.Newcomer { // While it is alone, its window can end within a step.
				p.reported[s] = min(from.Until*1e6, now+refreshSeconds*second)
			} else {
				p.reported[s] = min(from.Whole()*1e6, p.newestStep)
			}
		})
	})
	return p
}

func (p *progress) endOf(s scope) int64 { return cmp.Or(p.reported[s], p.newestStep) }

// stepsNeededSince returns the time from which the windows that end at p, or later, need single steps.
func (p *progress) stepsNeededSince() int64 {
	earliest := p.newestStep
	for _, end := range p.reported {
		earliest = min(earliest, end)
	}
	return traffic.Floor(earliest, storeStep) - coarseStep - maxRetreat
}

// windowLocked returns the window of a length that ends at a time.
func (t *tables) windowLocked(length time.Duration, end int64) window {
	end = max(end, t.compactor.stepsSince+coarseStep)
	since := traffic.Ceil(end, storeStep) - int64(length)
	if int64(length) > coarseStep {
		since = traffic.Ceil(since, coarseStep)
	}
	return window{since, end}
}

// secondsLocked returns the time over which the rates of a scope are taken. That is less than the
// window if the scope's first gateway has started within it.
func (t *tables) secondsLocked(s scope, w window) float64 {
	const shortest = time.Second // Or one early request would be a high rate.
	since := max(w.since, t.began[s])
	return max(time.Duration(w.until-since), shortest).Seconds()
}

// noteBeginning records that the windows have all requests of a sender from a time on.
func (t *tables) noteBeginning(o binnacle.Origin, isGateway bool, since int64) {
	eachScope(o.Node, o.Group, isGateway, func(s scope) { t.beganBy(s, since) })
}

func (t *tables) beganBy(s scope, since int64) {
	if began, known := t.began[s]; !known || since < began {
		t.began[s] = since
	}
}

// forgetBeginnings drops the beginnings of forgotten senders, and of the groups that have no
// aggregate because they are over the limit.
func (t *tables) forgetBeginnings() {
	used := map[scope]bool{}
	for id := range t.keys.byID {
		used[id.scope()] = true
	}
	maps.DeleteFunc(t.began, func(s scope, _ int64) bool {
		if s.kind == kindNode {
			return t.senders[binnacle.NodeID(s.name)] == nil
		}
		return s.kind == kindGroup && !used[s]
	})
}

// A sum is the total of one aggregate in a window.
type sum struct {
	window
	version     uint32 // key.version when it was computed
	compactions uint32 // key.compactions at that time
	offset      uint32 // in key.slots; all slots before it precede the window
	timed       bool   // latency is set
	n           [numColumns]uint64
	latency     api.Latency
}

var quantilesShown = []float64{0.50, 0.95, 0.99}

// sumOf adds up the slots of a window. It uses latency as scratch memory.
func (s slots) sumOf(w window, latency *dense) sum {
	total := sum{window: w}
	latency.reset()
	s.addTo(&total, w, latency)
	total.setLatency(latency)
	return total
}

// addTo adds the counts of a window to total, and its durations to latency.
func (s slots) addTo(total *sum, w window, latency *dense) {
	for one := range s.all {
		if start := one.start(); start >= w.since && start < w.until {
			total.n[one.column()] += one.read(latency)
		}
	}
}

func (s *sum) setLatency(latency *dense) {
	s.timed = latency.lo <= latency.hi || latency.zero > 0
	if s.timed {
		var q [3]float64
		latency.quantiles(quantilesShown, q[:])
		s.latency = api.Latency{P50: q[0], P95: q[1], P99: q[2]}
	}
}

// cachedSum is sumOf for Windows[i]. It computes the sum once a step, and again after an export.
func (k *key) cachedSum(i int, w window, latency *dense) *sum {
	if k.sums[i] == nil {
		k.sums[i] = new(sum)
	}
	s := k.sums[i]
	if s.window == w && s.version == k.version {
		return s
	}
	// A short window has only the last few slots, so the search goes on where the last one has begun.
	offset := 0
	if s.compactions == k.compactions && w.since >= s.since {
		offset = int(s.offset)
	}
	offset = k.slots.from(offset, w.since)
	*s = k.slots[offset:].sumOf(w, latency)
	if s.timed && !k.hasOtherBuckets {
		krakend.SetRanges(&s.latency, latency.shareBelow)
	}
	s.version = k.version
	s.compactions = k.compactions
	s.offset = uint32(offset)
	return s
}
