package intake

import (
	"cmp"
	"iter"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/addresses"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// This file names the processes that state no instance ID.
//
// A process is its resource, and among equal resources its start times. It keeps its first name, which is
// that of its address if no running process has that. So a sender that comes directly has the name of its
// address, one behind several Collectors has one name, and replicas behind one Collector have one each.

const (
	// maxProcesses bounds the processes, and maxStarts their start times. An SDK can have one for each stream.
	maxProcesses = 20_000
	maxStarts    = 500_000
	// These bound what is remembered of one process.
	maxDeltaTimes = 256
	maxSighted    = 64
	// longestInterval is the longest time between two exports of a running process.
	longestInterval = 5 * time.Minute
)

// A process is one run of a sender. Times in Unix ns are by its own clock.
type process struct {
	Name     string   `json:"name"`
	Resource resource `json:"resource"`
	Starts   []int64  `json:"starts,omitempty"`
	// DeltaTimes are the start times of its last deltas, and of the next.
	DeltaTimes []int64 `json:"delta_times,omitempty"`
	// Start and Newest are the earliest start time and the time of the export that has arrived last.
	Start   int64     `json:"start"`
	Newest  int64     `json:"newest"`
	Arrived time.Time `json:"arrived"`
	// IsStable says that two of its exports have had the same start time.
	IsStable bool `json:"stable,omitempty"`

	serial   uint64              // orders the processes by age
	sighted  map[uint64]sighting // the metrics of its newest export
	interval time.Duration       // the time that its newest export covers, or 0
}

// addressKey returns the key of the addresses that p shares with the other processes of its name.
func (p *process) addressKey() addresses.Key {
	return addresses.OfHashedService(binnacle.NodeID(p.Name), p.Resource.Service)
}

type startKey struct {
	service uint64
	start   int64
}

type names struct {
	addresses *addresses.Book

	mu         sync.Mutex // guards what follows
	all        []*process // the oldest first
	byStart    map[startKey][]*process
	byResource map[uint64][]*process
	holders    map[string]*process // the last to get each name
	serial     uint64
	changed    bool // a process has come since they were saved
}

func newNames(book *addresses.Book) *names {
	n := &names{addresses: book}
	n.index(nil)
	return n
}

// isAt reports whether metrics under the name of p have come from an address.
func (n *names) isAt(p *process, peer netip.Addr) bool { return n.addresses.Has(p.addressKey(), peer) }

// index makes some processes the only ones.
func (n *names) index(all []*process) {
	n.all = nil
	n.byStart = map[startKey][]*process{}
	n.byResource = map[uint64][]*process{}
	n.holders = map[string]*process{}
	for _, p := range all {
		n.add(p)
	}
}

func (n *names) add(p *process) {
	n.serial++
	p.serial = n.serial
	n.all = append(n.all, p)
	n.holders[p.Name] = p
	hash := p.Resource.hash()
	n.byResource[hash] = append(n.byResource[hash], p)
	for _, start := range slices.Concat(p.Starts, p.DeltaTimes) {
		n.addStart(p, start)
	}
}

// addStart reports whether it has added a start time that p did not have.
func (n *names) addStart(p *process, start int64) bool {
	key := startKey{p.Resource.Service, start}
	if len(n.byStart) >= maxStarts || slices.Contains(n.byStart[key], p) {
		return false
	}
	n.byStart[key] = append(n.byStart[key], p)
	return true
}

func (n *names) removeStart(p *process, start int64) {
	key := startKey{p.Resource.Service, start}
	n.byStart[key] = slices.DeleteFunc(n.byStart[key], func(other *process) bool { return other == p })
	if len(n.byStart[key]) == 0 {
		delete(n.byStart, key)
	}
}

// forgetSilent forgets the silent processes that have a successor, and all silent ones if room is short. Age
// alone ends no name, so a wrong date renames nobody.
func (n *names) forgetSilent(now time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	isCrowded := len(n.all) >= maxProcesses/10 || len(n.byStart) >= maxStarts/2
	isGone := func(p *process) bool {
		silence := now.Sub(p.Arrived)
		isNeedless := n.holders[p.Name] != p || isCrowded
		return isNeedless && silence > 2*longestInterval
	}
	if slices.ContainsFunc(n.all, isGone) {
		n.index(slices.DeleteFunc(slices.Clone(n.all), isGone))
		n.changed = true
	}
}

// ofMetrics returns the name of the process that has sent res. given is the name of its address.
func (n *names) ofMetrics(res *wire.Resource, given string, peer netip.Addr, arrived time.Time) string {
	x := exportOf(res)
	if x.time == 0 {
		return n.ofResource(res.Attrs, given, peer)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	p := n.withStartOf(x)
	if p != nil {
		p.IsStable = p.IsStable || apart(x.time, p.Newest) > tally.ExportSkew
	} else {
		p = n.withResourceOf(x, peer)
	}
	if p == nil {
		if len(n.all) >= maxProcesses {
			return given
		}
		p = &process{Name: n.newName(x, given, peer, arrived), Resource: x.resource}
		n.add(p)
		n.changed = true
	}
	n.note(p, x, peer, arrived)
	return p.Name
}

// withStartOf returns the oldest process that has the resource of x and one of its start times, or nil.
func (n *names) withStartOf(x *export) (found *process) {
	for _, times := range []iter.Seq[int64]{x.starts(), x.deltaTimes()} {
		for start := range times {
			for _, p := range n.byStart[startKey{x.resource.Service, start}] {
				if (found == nil || p.serial < found.serial) && p.Resource.isNested(&x.resource) {
					found = p
				}
			}
		}
	}
	return found
}

// withResourceOf returns the process of an export whose start times are all new, or nil if that process is new.
func (n *names) withResourceOf(x *export, peer netip.Addr) *process {
	equal := n.byResource[x.resource.hash()]
	var sibling *process
	for _, p := range equal {
		isPart := apart(x.time, p.Newest) <= tally.ExportSkew && p.sighted != nil && !x.contradicts(p.sighted)
		if isPart && (sibling == nil || apart(x.time, p.Newest) < apart(x.time, sibling.Newest)) {
			sibling = p
		}
	}
	if sibling != nil && (x.resource.Host != "" || n.isAt(sibling, peer) || x.followsStartOf(sibling)) {
		return sibling
	}
	for _, p := range slices.Backward(equal) {
		isSamePlace := x.resource.Host != "" || n.isAt(p, peer)
		if isSamePlace && (!x.hasStableStart || x.hasMovedStartOf(p)) {
			return p
		}
	}
	return nil
}

// followsStartOf reports whether the instruments of x were created in one go with those of p. The parts of a
// first export can then come through different Collectors. Gateways that are started together differ by more.
func (x *export) followsStartOf(p *process) bool {
	const oneGo = time.Millisecond
	return x.start != 0 && apart(x.start, p.Start) <= oneGo
}

// hasMovedStartOf reports whether x is the next export of p, with a start time that is only imprecise. Some
// senders compute it anew for each export. A replica that has started a little later also exports a little later.
func (x *export) hasMovedStartOf(p *process) bool {
	const imprecision = time.Second
	if p.IsStable || x.start >= p.Newest || x.hasExactStart() {
		return false
	}
	moved := apart(x.start, p.Start)
	elapsed := time.Duration(x.time - p.Newest)
	jitters := moved <= imprecision && elapsed > moved+tally.ExportSkew
	slides := elapsed > imprecision && (elapsed-moved).Abs() <= imprecision && time.Duration(x.time-x.start) > longestInterval
	return jitters || slides
}

// newName returns the name for a new process.
func (n *names) newName(x *export, given string, peer netip.Addr, arrived time.Time) string {
	if p := n.predecessorOf(x, peer, arrived); p != nil {
		return p.Name
	}
	isFree := func(name string) bool { return n.holders[name] == nil || x.canFollow(n.holders[name], arrived) }
	return firstName(given, x.resource.Host, isFree)
}

// firstName returns the first name for a process at an address that fits.
func firstName(given, host string, fits func(name string) bool) string {
	if fits(given) {
		return given
	}
	if host != "" && fits(given+"~"+host) {
		return given + "~" + host
	}
	for i := 2; ; i++ {
		if name := given + "~" + strconv.Itoa(i); fits(name) {
			return name
		}
	}
}

// predecessorOf returns the stopped process that a new one replaces, or nil. It prefers the one that is most like it,
// so that a production and a staging at one address do not trade their names when both restart.
func (n *names) predecessorOf(x *export, peer netip.Addr, arrived time.Time) (found *process) {
	for _, p := range slices.Backward(n.all) {
		isSamePlace := p.Resource.Service == x.resource.Service && p.Resource.Host == x.resource.Host && n.isAt(p, peer)
		if !isSamePlace || n.holders[p.Name] != p || !x.canFollow(p, arrived) {
			continue
		}
		if found == nil || p.Resource.shared(&x.resource) > found.Resource.shared(&x.resource) {
			found = p
		}
	}
	return found
}

// canFollow reports whether p has been silent since the process of x began. That proves little, because the next export
// of p can be due later. So it is not enough for a gateway of another environment: both would count under one name.
func (x *export) canFollow(p *process, arrived time.Time) bool {
	const lateness = 2 * time.Second

	isOverdue := arrived.Sub(p.Arrived) > p.interval+lateness
	gainsOrLosesPlace := p.Resource.Environment != x.resource.Environment || p.Resource.Namespace != x.resource.Namespace
	if p.Resource.isElsewhere(&x.resource) || (gainsOrLosesPlace && !isOverdue) {
		return false
	}
	if x.start == 0 {
		return p.Resource.Host == x.resource.Host || arrived.Sub(p.Arrived) > longestInterval
	}
	began := arrived.Add(-time.Duration(x.time - x.start)) // Their clocks can differ.
	return p.Newest <= x.start || p.Arrived.Before(began)
}

// note adds what an export shows of its process.
func (n *names) note(p *process, x *export, peer netip.Addr, arrived time.Time) {
	for start := range x.starts() {
		if n.addStart(p, start) {
			p.Starts = append(p.Starts, start)
		}
	}
	for at := range x.deltaTimes() {
		if n.addStart(p, at) {
			p.DeltaTimes = append(p.DeltaTimes, at)
		}
	}
	for len(p.DeltaTimes) > maxDeltaTimes {
		n.removeStart(p, p.DeltaTimes[0])
		p.DeltaTimes = p.DeltaTimes[1:]
	}
	n.addresses.NoteMetrics(p.addressKey(), peer) // Another part of the export may be waiting for its name.
	p.Arrived = arrived
	p.Resource.Namespace = x.resource.Namespace
	p.Start = cmp.Or(x.start, p.Start)

	if p.sighted == nil {
		p.sighted = map[uint64]sighting{}
	}
	if apart(x.time, p.Newest) > tally.ExportSkew {
		clear(p.sighted)
		p.interval = min(apart(x.time, cmp.Or(p.Newest, x.start, x.time)), longestInterval)
	}
	p.Newest = x.time
	for i := range x.Metrics {
		if m := &x.Metrics[i]; len(m.Points) > 0 && len(p.sighted) < maxSighted {
			p.sighted[metricHash(m)] = sightingOf(&m.Points[0])
		}
	}
}

// ofResource returns the name for telemetry without start times, such as spans. Among equal resources
// behind one address, it cannot tell the process, and returns the name of that address.
func (n *names) ofResource(attrs wire.Attrs, given string, peer netip.Addr) string {
	r := resourceOf(attrs)
	n.mu.Lock()
	defer n.mu.Unlock()
	var found *process
	for _, p := range slices.Backward(n.byResource[r.hash()]) {
		isRunning := time.Since(p.Arrived) <= longestInterval
		if !isRunning || (r.Host == "" && !n.isAt(p, peer)) {
			continue
		}
		if found != nil && found.Name != p.Name {
			return given
		}
		found = p
	}
	if found == nil {
		return n.likelyName(&r, given)
	}
	return found.Name
}

// likelyName returns the name that a process will probably get with its first metrics. Its spans can arrive
// earlier, and must not count for the gateway of another environment at its address.
func (n *names) likelyName(r *resource, given string) string {
	return firstName(given, r.Host, func(name string) bool {
		p := n.holders[name]
		return p == nil || !p.Resource.isElsewhere(r)
	})
}
