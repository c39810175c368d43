//go:build slow

package score

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/testing/fleet"
)

const (
	interval = 10 * time.Second // between a node's exports
	lag      = time.Second / 2  // from counting to sending
	never    = time.Duration(1 << 62)
)

// observer takes what the nodes have counted.
type observer interface {
	Observe(*tally.Export)
	ObserveUsage(binnacle.Origin, *usage.Report)
}

// direct counts requests as workers and the activity would, but without instruments and OTLP.
type direct struct {
	*world
	t     *testing.T
	to    observer
	nodes []*directNode

	// These are used again for each export.
	export tally.Export
	usage  usage.Report
	rows   map[row]int
	report tally.Report
	points []point
}

// point is the increase of one series.
type point struct {
	signal tally.Signal
	tally.Count
}

type directNode struct {
	binnacle.Origin
	last, next time.Duration // exports
	pending    []*fleet.Request
	counter    *usage.Counter
	endpoints  map[*fleet.Endpoint]*usage.Endpoint
}

// row names an entry of Export.Responses, or of Export.Calls if it has a backend.
type row struct {
	endpoint *fleet.Endpoint
	backend  *fleet.Backend
	status   int
}

func playDirect(t *testing.T, w *world, to observer) {
	d := &direct{world: w, t: t, to: to, rows: map[row]int{}}
	for i, id := range w.Nodes {
		first := interval
		if w.staggered {
			first = interval * time.Duration(i+1) / time.Duration(len(w.Nodes))
		}
		d.nodes = append(d.nodes, &directNode{
			Origin: binnacle.Origin{Managed: true, Cluster: "fleet", Node: id, Group: fleet.Group, Revision: 1},
			next:   first, counter: usage.NewCounter(), endpoints: map[*fleet.Endpoint]*usage.Endpoint{},
		})
	}
	steps, due := append(slices.Clip(w.steps), step{at: never}), time.Duration(0)
	for r := range w.Script {
		for due <= r.At {
			n := slices.MinFunc(d.nodes, func(a, b *directNode) int { return cmp.Compare(a.next, b.next) })
			if due = min(n.next, steps[0].at); due > min(r.At, w.length) {
				break
			}
			time.Sleep(time.Until(w.begin.Add(due + lag)))
			if due == n.next {
				d.flush(n, due)
				n.next += interval
			} else {
				d.take(steps[0])
				steps = steps[1:]
			}
		}
		if r.At >= w.length {
			return
		}
		d.nodes[r.Node].pending = append(d.nodes[r.Node].pending, r)
	}
}

func (d *direct) take(s step) {
	n := d.nodes[s.node]
	if n.next != never {
		d.flush(n, s.at)
	}
	switch {
	case s.stop:
		n.next = never
	case s.revision != 0:
		n.Revision, n.endpoints = s.revision, map[*fleet.Endpoint]*usage.Endpoint{}
	default:
		n.last, n.next, n.counter = s.at, s.at+interval, usage.NewCounter()
		if !d.staggered {
			n.next = n.next.Truncate(interval)
		}
	}
}

// flush exports the requests that have ended.
func (d *direct) flush(n *directNode, now time.Duration) {
	x := &d.export
	*x = tally.Export{
		Group: n.Group, Node: n.Node, Revision: n.Revision, Since: d.begin.Add(n.last), Until: d.begin.Add(now),
		Responses: x.Responses[:0], Calls: x.Calls[:0],
	}
	clear(d.rows)
	n.last, n.pending = now, slices.DeleteFunc(n.pending, func(r *fleet.Request) bool {
		took := 50 * time.Microsecond
		for i := 0; r.Refusal.Status == 0 && i < len(r.Calls); i++ {
			took = max(took, durationOf(r.Calls[i]))
		}
		if r.At+took <= now {
			d.count(n, r, took)
		}
		return r.At+took <= now
	})
	for _, encoded := range n.counter.Take() {
		if err := d.usage.Decode(encoded); err != nil {
			d.t.Fatal(err)
		}
		d.to.ObserveUsage(n.Origin, &d.usage)
	}
	var sent tally.Signals
	if !d.stock {
		sent = sent.With(tally.FailedRequests).With(tally.FailedCalls)
	}
	for _, p := range d.points {
		d.report.Add(p.signal, p.Count)
	}
	d.points = d.points[:0]
	d.report.Explain(sent, d.calls)
	x.Irregular, x.FailedCalls = d.report.Irregular, d.report.Suspects()
	d.to.Observe(x)
	if d.history != nil {
		d.history.Add(x)
	}
}

// add counts a request or a call in its series, unless a report would leave it out.
func (d *direct) add(s tally.Signal, c tally.Count) {
	if s == tally.Responses && c.Status == http.StatusOK {
		return
	}
	for i := range d.points {
		if p := &d.points[i]; p.signal == s && p.Key == c.Key {
			p.N += c.N
			return
		}
	}
	d.points = append(d.points, point{s, c})
}

// calls reports whether the export has a call of a route to a backend.
func (d *direct) calls(backend binnacle.BackendID, route string) bool {
	return slices.ContainsFunc(d.export.Calls, func(c tally.Timed) bool { return c.Backend == backend && c.Route == route })
}

func durationOf(c fleet.Call) time.Duration {
	if c.Fault == reason.BackendTimeout {
		return fleet.Timeout
	}
	return c.Latency
}

func (d *direct) count(n *directNode, r *fleet.Request, took time.Duration) {
	e, k := r.Endpoint, r.Key()
	c := tally.Count{Key: tally.Key{Method: k.Method, Route: k.Route, Status: k.Status, Outcome: binnacle.OutcomeOf(k.Status, "")}, N: 1}
	d.time(&d.export.Responses, row{e, nil, k.Status}, &c, took)
	d.add(tally.Responses, c)
	for i := 0; r.Refusal.Status == 0 && i < len(r.Calls); i++ {
		d.countCall(e, e.Backends[i], r.Calls[i])
	}
	if d.stock {
		return
	}
	c.Reason = k.Reason
	if k.Reason != "" {
		d.add(tally.FailedRequests, c)
	} else if isEmpty(r) {
		d.add(tally.Empty, c)
	}
	if e != nil && e.Protected && r.Caller.Name != "" {
		counted := n.endpoints[e]
		if counted == nil {
			counted = &usage.Endpoint{Method: e.Method, Route: e.Route, Revision: n.Revision}
			n.endpoints[e] = counted
		}
		n.counter.Add(usage.Request{Consumer: r.Caller.Name, Endpoint: counted, Status: k.Status, Reason: k.Reason, End: d.begin.Add(r.At + took), Took: took})
	}
}

var errorTypes = map[reason.Reason]string{reason.BackendTimeout: "timeout", reason.ConnectionRefused: "connection_error", reason.ConnectionLost: "_OTHER"}

func (d *direct) countCall(e *fleet.Endpoint, b *fleet.Backend, call fleet.Call) {
	if call.Fault != "" {
		call.Status = 0
	}
	c := tally.Count{Key: tally.Key{Route: e.Route, Backend: binnacle.BackendID(b.Host), Status: call.Status, Outcome: binnacle.OutcomeOf(call.Status, "")}, N: 1}
	d.time(&d.export.Calls, row{e, b, call.Status}, &c, durationOf(call))
	switch c.Method = e.Method; {
	case call.Failure() == "":
		return
	case !d.stock:
		c.ErrorType = errorTypes[call.Fault]
		if call.Status >= http.StatusBadRequest {
			c.ErrorType = strconv.Itoa(call.Status)
		}
		d.add(tally.FailedCalls, tally.Count{Key: tally.Key{Backend: c.Backend, Reason: call.Failure()}, N: 1})
	case call.Fault == reason.BackendTimeout:
		d.add(tally.StockTimeouts, c)
	}
	d.add(tally.Calls, c)
}

// time adds a duration to its entry of list.
func (d *direct) time(list *[]tally.Timed, of row, c *tally.Count, took time.Duration) {
	i, ok := d.rows[of]
	if !ok {
		i = len(*list)
		d.rows[of], *list = i, slices.Grow(*list, 1)[:i+1]
		t := &(*list)[i]
		t.Key, t.N, t.Latency = c.Key, 0, t.Latency[:0]
	}
	t, index := &(*list)[i], tally.BucketOf(took)
	at, found := slices.BinarySearchFunc(t.Latency, index, func(b tally.Bucket, index int) int { return b.Index - index })
	if !found {
		t.Latency = slices.Insert(t.Latency, at, tally.Bucket{Index: index})
	}
	t.N++
	t.Latency[at].N++
}
