package fleet

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/counts/sparse"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/otlp"
)

// Options say where a Simulation sends its telemetry, and how often.
type Options struct {
	// Sink gets the exports through a real otlp.Receiver and without a socket, so it works in a
	// testing/synctest bubble. It must not sleep there.
	Sink otlp.Sink
	// Usage, if set beside Sink, gets the reports of the consumers' requests. It must not sleep either.
	Usage func(binnacle.Origin, *usage.Report)
	// Endpoint, in place of Sink, returns the base URL to which a node's workers export.
	Endpoint func(node int) string
	// Transport, if set beside Endpoint, carries a node's exports in place of the network.
	Transport func(node int) http.RoundTripper
	// Interval is the time between a node's exports. Zero is a worker's default.
	Interval time.Duration
	// Traces turns on spans and exemplars, with a worker's default sampling.
	Traces bool
	// Speed above 1 makes requests and exports follow each other that many times as fast. Their
	// timestamps stay those of the clock, and each request takes as long as ever.
	Speed float64
}

// Simulation is a fleet whose nodes export what real workers would. Its methods are safe for concurrent
// use, and those that take a node take its index in Fleet.Nodes.
type Simulation struct {
	fleet *Fleet
	o     Options
	nodes []*node
}

type node struct {
	id   binnacle.NodeID
	link *link // nil without Options.Sink

	changing sync.Mutex // orders restarts and revisions
	restarts int

	mu         sync.Mutex // guards what follows
	worker     *worker
	generation *generation
	interval   time.Duration
}

// Simulate starts the nodes with revision 1. Their exports are spread over the interval. The caller must call Close.
func (f *Fleet) Simulate(o Options) (*Simulation, error) {
	o.Interval, o.Speed = cmp.Or(o.Interval, telemetry.DefaultInterval), cmp.Or(o.Speed, 1)
	s := &Simulation{fleet: f, o: o}
	var receiver *otlp.Receiver
	if o.Sink != nil {
		receiver = otlp.New(otlp.Options{Sink: o.Sink})
	}
	for i, id := range f.Nodes {
		n := &node{id: id, interval: s.scaled(o.Interval)}
		if receiver != nil {
			n.link = &link{receiver: n.takeUsage(o.Usage, receiver.HTTPHandler(n.identify))}
		}
		if err := s.startWorker(i, n, 1); err != nil {
			return nil, errors.Join(err, s.Close())
		}
		s.nodes = append(s.nodes, n)
		time.Sleep(n.interval / time.Duration(len(f.Nodes)))
	}
	return s, nil
}

func (s *Simulation) scaled(d time.Duration) time.Duration {
	return time.Duration(float64(d) / s.o.Speed)
}

func (n *node) identify(_ context.Context, from otlp.Sender) (binnacle.Origin, error) {
	return n.origin(from.Header(binnacle.HeaderRevision))
}

func (n *node) origin(header string) (binnacle.Origin, error) {
	revision, err := strconv.ParseUint(header, 10, 64)
	return binnacle.Origin{Managed: true, Cluster: "fleet", Node: n.id, Group: Group, Revision: binnacle.Revision(revision)}, err
}

// takeUsage hands the node's usage reports to take, which may be nil, and all else to next.
func (n *node) takeUsage(take func(binnacle.Origin, *usage.Report), next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != usage.Path {
			next.ServeHTTP(w, r)
			return
		}
		var report usage.Report
		body, readErr := io.ReadAll(r.Body)
		from, err := n.origin(r.Header.Get(binnacle.HeaderRevision))
		if err := errors.Join(readErr, err, report.Decode(body)); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		if take != nil {
			take(from, &report)
		}
	})
}

// startWorker makes a new worker the one that serves.
func (s *Simulation) startWorker(i int, n *node, revision binnacle.Revision) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	o := telemetry.Options{Managed: true, Host: string(n.id), InstanceID: fmt.Sprintf("%s-worker-%d", n.id, n.restarts), Interval: n.interval}
	if s.o.Traces {
		o.SampleRatio = telemetry.DefaultSampleRatio
	}
	if n.link != nil {
		o.Endpoint, o.Transport = "http://agent.test", n.link
	} else {
		o.Endpoint = s.o.Endpoint(i)
	}
	if s.o.Transport != nil {
		o.Transport = s.o.Transport(i)
	}
	t, err := telemetry.New(o)
	if err != nil {
		return fmt.Errorf("start a worker of %s: %w", n.id, err)
	}
	n.worker = &worker{telemetry: t}
	n.generation = n.worker.newGeneration(revision)
	return nil
}

// Run plays the traffic of length from the fleet's beginning, or until ctx ends, and makes the changes on
// its way. It returns what was served, once all nodes have exported it.
func (s *Simulation) Run(ctx context.Context, length time.Duration, changes ...Change) (Counts, error) {
	var changing sync.WaitGroup
	var err error
	changing.Go(func() { err = s.change(ctx, changes) })
	counts := s.fleet.play(ctx, length, s.o.Speed, s.Serve)
	changing.Wait()
	for _, n := range s.nodes {
		w, _ := n.current()
		err = errors.Join(err, w.flush(context.WithoutCancel(ctx), (*telemetry.Telemetry).Flush))
	}
	return counts, err
}

// Serve has a node measure one request, and takes as long as that does.
func (s *Simulation) Serve(r *Request) Key {
	n := s.nodes[r.Node]
	n.mu.Lock()
	w, g := n.worker, n.generation
	w.requests.Add(1)
	n.mu.Unlock()
	defer w.requests.Done()
	g.serve(r)
	return r.Key()
}

func (s *Simulation) change(ctx context.Context, changes []Change) (err error) {
	began := time.Now()
	for _, c := range changes {
		select {
		case <-time.After(s.scaled(c.At) - time.Since(began)):
		case <-ctx.Done():
			return err
		}
		if c.Restart {
			err = errors.Join(err, s.RestartAll(ctx))
		} else {
			_, g := s.nodes[0].current()
			err = errors.Join(err, s.roll(func(node int) error { return s.Apply(ctx, node, g.revision+1) }))
		}
	}
	return err
}

// RestartAll restarts the nodes one after the other, within one interval.
func (s *Simulation) RestartAll(ctx context.Context) error {
	return s.roll(func(node int) error { return s.Restart(ctx, node) })
}

func (s *Simulation) roll(change func(node int) error) error {
	var all errgroup.Group
	for i := range s.nodes {
		all.Go(func() error { return change(i) })
		time.Sleep(s.scaled(s.o.Interval) / time.Duration(len(s.nodes)))
	}
	return all.Wait()
}

func (n *node) current() (*worker, *generation) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.worker, n.generation
}

// Restart replaces a node's worker. It returns when the old one has drained and made its last export.
func (s *Simulation) Restart(ctx context.Context, node int) error {
	n := s.nodes[node]
	n.changing.Lock()
	old, g := n.current()
	n.restarts++
	err := s.startWorker(node, n, g.revision)
	n.changing.Unlock()
	if err != nil {
		return err
	}
	old.requests.Wait()
	return old.stop(ctx)
}

// Stop ends a node's worker, which exports once more. The node must get no requests until Restart.
func (s *Simulation) Stop(ctx context.Context, node int) error {
	w, _ := s.nodes[node].current()
	w.requests.Wait()
	return w.stop(ctx)
}

// Apply swaps a node's revision. Like a worker, the node exports before and after.
func (s *Simulation) Apply(ctx context.Context, node int, revision binnacle.Revision) error {
	n := s.nodes[node]
	n.changing.Lock()
	defer n.changing.Unlock()
	w, _ := n.current()
	err := w.flush(ctx, (*telemetry.Telemetry).EndRevision)
	n.mu.Lock()
	n.generation = w.newGeneration(revision)
	n.mu.Unlock()
	return errors.Join(err, w.flush(ctx, (*telemetry.Telemetry).Flush))
}

// SetInterval changes the time between a node's exports, as a plan does.
func (s *Simulation) SetInterval(node int, d time.Duration) {
	n := s.nodes[node]
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.interval != s.scaled(d) {
		n.interval = s.scaled(d)
		n.worker.telemetry.SetInterval(n.interval)
	}
}

// SetOutage cuts a node off from Options.Sink, or connects it again. The exports of the time
// between then arrive late, oldest first.
func (s *Simulation) SetOutage(node int, out bool) { s.nodes[node].link.setOutage(out) }

// Close stops the workers, which export once more.
func (s *Simulation) Close() (err error) {
	for _, n := range s.nodes {
		w, _ := n.current()
		err = errors.Join(err, w.stop(context.Background()))
	}
	return err
}

// link carries a node's exports to a receiver in memory.
type link struct {
	receiver http.Handler

	mu      sync.Mutex // guards what follows, and orders the exports
	out     bool
	waiting []*http.Request
}

// RoundTrip delivers an export, or keeps it during an outage.
func (l *link) RoundTrip(req *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(req.Body)
	if err := errors.Join(err, req.Body.Close()); err != nil {
		return nil, err
	}
	export := httptest.NewRequestWithContext(context.Background(), req.Method, req.URL.Path, bytes.NewReader(body))
	export.Header = req.Header.Clone()
	w := httptest.NewRecorder()
	w.Header().Set(sparse.HeaderOffer, "fleet") // as a manager with default settings does
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.out {
		l.waiting = append(l.waiting, export)
	} else {
		l.receiver.ServeHTTP(w, export)
	}
	return w.Result(), nil
}

func (l *link) setOutage(out bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.out = out
	if out {
		return
	}
	for _, export := range l.waiting {
		l.receiver.ServeHTTP(httptest.NewRecorder(), export)
	}
	l.waiting = nil
}
