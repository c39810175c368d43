package usage

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

const (
	// Step is the time that a report covers at most. Steps begin at multiples of it, so a report
	// belongs to one hour and one day.
	Step = 10 * time.Second

	// A Counter asks to be emptied at fullAt cells. If that does not happen, further consumers
	// count as others from maxCells on, at about 5 MiB.
	fullAt, maxCells = 1 << 13, 48 << 10
)

// Request is how one request of a consumer ended.
type Request struct {
	Consumer string
	Endpoint *Endpoint
	Status   int
	Reason   reason.Reason
	End      time.Time
	// Took is negative for a request that is no part of the latency.
	Took time.Duration
}

// cell is what tells requests apart.
type cell struct {
	consumer string
	reason   reason.Reason
	endpoint *Endpoint
	step     uint32
	status   uint16
	bucket   uint8 // 0 without a duration
}

func stepOf(t time.Time) uint32 { return uint32(t.Unix() / int64(Step/time.Second)) }

// Counter counts the requests of one process. It remembers no name beyond a report, so a flood
// of names takes no other consumer's place. It is safe for concurrent use.
type Counter struct {
	full chan struct{}

	mu    sync.Mutex // guards cells
	cells map[cell]uint64

	taking   sync.Mutex // guards what follows
	spare    map[cell]uint64
	header   Report // of the last report
	declared []*Endpoint
}

// NewCounter returns an empty Counter.
func NewCounter() *Counter {
	return &Counter{
		full: make(chan struct{}, 1), cells: map[cell]uint64{}, spare: map[cell]uint64{},
		header: Report{Process: rand.Uint64(), Started: time.Now()},
	}
}

// Add counts a request. It allocates only while its two tables grow to the size that the traffic needs.
func (c *Counter) Add(r Request) {
	k := cell{consumer: r.Consumer, reason: r.Reason, endpoint: r.Endpoint, step: stepOf(r.End), status: uint16(r.Status)}
	if r.Took >= 0 {
		k.bucket = bucketOf(r.Took)
	}
	c.mu.Lock()
	size := len(c.cells)
	if len(k.consumer) > MaxName || size >= maxCells && c.cells[k] == 0 {
		k.consumer = ""
	}
	c.cells[k]++
	c.mu.Unlock()
	if size == fullAt {
		c.Hurry()
	}
}

// Hurry makes Full receive.
func (c *Counter) Hurry() {
	select {
	case c.full <- struct{}{}:
	default:
	}
}

// Open makes Take report each step, also without requests, until Close. The manager can then tell
// an idle process from a lost one. It reports whether this is the first call.
func (c *Counter) Open() bool {
	c.taking.Lock()
	defer c.taking.Unlock()
	was := c.header.State
	c.header.State = max(was, Open)
	return was == Unstated
}

// Close is the last Take. If the Counter is open, a further report says that none follows.
func (c *Counter) Close() [][]byte {
	reports := c.Take()
	c.taking.Lock()
	defer c.taking.Unlock()
	if c.header.State != Open {
		return reports
	}
	c.header.State = Closed
	return append(reports, c.report(stepOf(time.Now()), nil, nil).Append(nil))
}

// Full receives when Take should be called before its time.
func (c *Counter) Full() <-chan struct{} { return c.full }

// Take returns the requests since the last call as encoded reports, the oldest first.
func (c *Counter) Take() (reports [][]byte) {
	c.taking.Lock()
	defer c.taking.Unlock()
	c.mu.Lock()
	cells := c.cells
	c.cells, c.spare = c.spare, cells
	c.mu.Unlock()
	defer clear(cells)
	if now := stepOf(time.Now()); len(cells) == 0 && (len(c.declared) > 0 || c.header.State == Open && now != stepOf(c.header.Time)) {
		return [][]byte{c.report(now, nil, nil).Append(nil)}
	}

	keys := slices.AppendSeq(make([]cell, 0, len(cells)), maps.Keys(cells))
	slices.SortFunc(keys, func(a, b cell) int { return cmp.Compare(a.step, b.step) })
	for len(keys) > 0 {
		n := slices.IndexFunc(keys, func(k cell) bool { return k.step != keys[0].step })
		if n < 0 {
			n = len(keys)
		}
		n = min(n, maxCells/2) // keeps the longest names and routes below MaxBytes
		reports, keys = append(reports, c.report(keys[0].step, keys[:n], cells).Append(nil)), keys[n:]
	}
	return reports
}

// report returns the next report, of cells that have one step.
func (c *Counter) report(step uint32, keys []cell, cells map[cell]uint64) *Report {
	c.header.Sequence++
	start := time.Unix(int64(step)*int64(Step/time.Second), 0)
	c.header.Time = start.Add(min(max(time.Since(start), 0), Step-time.Millisecond))
	r := c.header
	consumers, endpoints, rows := map[string]int{}, map[Endpoint]int{}, map[[2]int]int{}
	for _, k := range keys {
		of := [2]int{indexOf(consumers, k.consumer, &r.Consumers, k.consumer), indexOf(endpoints, *k.endpoint, &r.Endpoints, *k.endpoint)}
		i := indexOf(rows, of, &r.Rows, Row{Consumer: of[0], Endpoint: of[1]})
		r.Rows[i].addResult(Result{int(k.status), k.reason, cells[k]})
		if k.bucket != 0 {
			r.Rows[i].addBucket(bucket{k.bucket, cells[k]})
		}
	}
	for _, e := range c.declared {
		indexOf(endpoints, *e, &r.Endpoints, *e)
	}
	return &r
}

// indexOf returns the index of key in list, and appends item if key is new.
func indexOf[K comparable, T any](index map[K]int, key K, list *[]T, item T) int {
	i, ok := index[key]
	if !ok {
		i = len(*list)
		index[key], *list = i, append(*list, item)
	}
	return i
}
