package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/fleet"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

const (
	// The manager has all CPU time until throttleAt. What it needs is measured between warmUp and then.
	warmUp, throttleAt = 20 * time.Second, time.Minute
	// outageFor is how long before the end of the run the busiest endpoint begins to fail.
	outageFor = 80 * time.Second
	// lookEvery is how often the operator looks. It is no multiple of a step, so that all ages are seen.
	lookEvery = 7 * time.Second
)

// overloadOptions are the flags of the verb overload.
type overloadOptions struct{ share, cores float64 }

func (o *overloadOptions) declare(f *flag.FlagSet) {
	f.Float64Var(&o.share, "share", 0.5, "the manager gets this share of the CPU time that the one of -beside needs")
	f.Float64Var(&o.cores, "cores", 0, "what the manager of -beside needs, if that is known from an earlier run")
}

// overload starves a manager of CPU time while nodes send through their relays, and then lets an endpoint fail.
// It reports how old the counts get, when the outage is told, and whether all requests count in the end.
func overload(ctx context.Context, o options) error {
	if (len(o.beside) == 0 && o.overload.cores <= 0) || o.overload.share <= 0 || o.length <= throttleAt+outageFor {
		return fmt.Errorf("want -beside or -cores, a positive -share, and more than %v of -for", throttleAt+outageFor)
	}
	recorded, err := record(ctx, o)
	if err != nil {
		return err
	}
	ours := defaultManager("binnacle")
	ours.env = containerOf(2048)
	needed := o.overload.cores
	if needed <= 0 {
		baseline := &surge{recorded: recorded}
		if err := baseline.run(ctx, o, besides(o, ours)[0]); err != nil {
			return err
		}
		needed = baseline.needed
	}
	u := &surge{recorded: recorded, limit: needed * o.overload.share}
	if err := u.run(ctx, o, ours); err != nil {
		return err
	}
	fmt.Printf("Without a limit, the manager needed %.3f cores, which is %.2f of the other's %.3f.\n", u.needed, u.needed/needed, needed)
	fmt.Printf("With %.3f cores, counts were at most %v old, and %d points were rejected.\n", u.limit, u.oldest.Round(time.Second), u.rejected.Load())
	fmt.Printf("The status named a delay: %v. The outage was told after: %v.\n", u.namedDelay, u.toldAfter.Round(time.Second))
	fmt.Printf("It counted %d of %d requests, and %d endpoints are wrong.\n", u.counted, u.sent.Total(), u.miscounted)
	if u.miscounted > 0 || u.toldAfter == 0 {
		return errors.New("the counts are wrong, or the outage was never told")
	}
	return nil
}

// A surge is the run of one manager. Without a limit it ends at throttleAt, and each export is a request of
// its own.
type surge struct {
	play
	recorded *recording
	limit    float64 // cores
	began    time.Time

	needed            float64 // cores
	oldest, toldAfter time.Duration
	namedDelay        bool
}

func (u *surge) run(ctx context.Context, o options, c contender) error {
	servers, stop, err := startAll(ctx, o, c)
	if err != nil {
		return err
	}
	defer stop()
	var background sync.WaitGroup
	defer background.Wait()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	serving := httptest.NewServer(nil) // Managers check that a node takes connections.
	defer serving.Close()

	u.server = servers[0]
	u.o = o
	u.isThrottled = true
	u.follow = u.carryOut
	u.fleet = fleetWithOutage(o)
	if u.operator, _, err = u.admin(); err != nil {
		return err
	}
	if err := u.enroll(ctx, o.nodes, serving.Listener.Addr().String(), fail); err != nil {
		return err
	}
	if err := u.push(ctx, 0); err != nil {
		return err
	}
	transports := make([]http.RoundTripper, o.nodes)
	for node := range transports {
		transports[node] = u.server.nodes[node].Transport
		if u.limit > 0 {
			r := u.newRelay(node)
			r.SetManagerTime(time.Now().Round(0))
			u.relays = append(u.relays, r)
			transports[node] = handlerTransport{r.Handler(nil)}
			background.Go(func() { r.Run(ctx) })
		}
	}
	nodes, err := u.fleet.Simulate(fleet.Options{
		Endpoint:  func(int) string { return "https://" + u.nodeAddr },
		Transport: func(node int) http.RoundTripper { return transports[node] },
		Traces:    true,
	})
	if err != nil {
		return err
	}
	u.began = time.Now()
	background.Go(func() { u.watch(ctx) })
	if err := u.serve(ctx, nodes, transports); err != nil || u.limit == 0 {
		return err
	}
	return u.settleAndCompare(ctx)
}

func fleetWithOutage(o options) *fleet.Fleet {
	size := fleet.Size{Nodes: o.nodes, Endpoints: recordedEndpoints, Backends: recordedBackends, Callers: 1}
	size.Rate = float64(recordedRate * o.nodes)
	f := fleet.New(1, size)
	f.Disturb = func(r *fleet.Request) bool {
		fails := r.Endpoint == f.Endpoints[0] && r.At >= o.length-outageFor
		for i := range r.Calls {
			r.Calls[i].Latency = min(r.Calls[i].Latency, time.Second) // The run ends with its last request.
			if fails {
				r.Calls[i].Status = http.StatusServiceUnavailable
			}
		}
		return true
	}
	return f
}

type handlerTransport struct{ http.Handler }

func (t handlerTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	response := httptest.NewRecorder()
	t.ServeHTTP(response, req)
	return response.Result(), req.Body.Close()
}

// serve plays the workers and the agents, and limits the manager meanwhile.
func (u *surge) serve(ctx context.Context, nodes *fleet.Simulation, transports []http.RoundTripper) (err error) {
	length := u.o.length
	if u.limit == 0 {
		length = throttleAt + time.Second
	}
	serving, stop := context.WithCancel(ctx)
	var beside errgroup.Group
	beside.Go(func() error { return u.exportAgents(serving, transports) })
	beside.Go(func() error { return u.measureAndLimit(serving) })
	var late time.Duration
	disturb := u.fleet.Disturb
	u.fleet.Disturb = func(r *fleet.Request) bool {
		late = max(late, time.Since(u.began)-r.At)
		return disturb(r)
	}
	u.sent, err = nodes.Run(ctx, length)
	stop()
	if late > exportInterval {
		err = errors.Join(err, fmt.Errorf("the nodes were %v late: use an idle machine, or fewer -nodes", late.Round(time.Second)))
	}
	return errors.Join(err, beside.Wait(), nodes.Close())
}

// exportAgents sends each agent's own metrics once a step, until ctx ends.
func (u *surge) exportAgents(ctx context.Context, transports []http.RoundTripper) error {
	agents := newReplay(u.recorded, len(transports))
	tick := time.NewTicker(exportInterval / time.Duration(len(transports)))
	defer tick.Stop()
	for node := 0; ctx.Err() == nil; node = (node + 1) % len(transports) {
		<-tick.C
		body, err := agents.nextMetrics(node, binnacle.ServiceAgent)
		if err != nil {
			return err
		}
		req, err := http.NewRequest(http.MethodPost, "https://"+u.nodeAddr+"/v1/metrics", bytes.NewReader(body))
		if err != nil {
			return err
		}
		req.Header.Set("Content-Type", "application/x-protobuf")
		req.Header["Idempotency-Key"] = nil // as the relay has it, for a connection that has just closed
		resp, err := transports[node].RoundTrip(req)
		if err != nil {
			return err
		}
		_, _ = io.Copy(io.Discard, resp.Body) // This keeps the connection.
		resp.Body.Close()
	}
	return nil
}

func (u *surge) measureAndLimit(ctx context.Context) error {
	if err := sleep.For(ctx, warmUp); err != nil {
		return err
	}
	used, took, err := u.cpuDuring(func() { _ = sleep.For(ctx, throttleAt-warmUp) })
	u.needed = float64(used) / float64(took)
	if u.limit > 0 {
		throttle(ctx, u.cmd.Process.Pid, u.limit)
	}
	return err
}

// watch asks what an operator would, until ctx ends.
func (u *surge) watch(ctx context.Context) {
	for sleep.For(ctx, lookEvery) == nil {
		if err := u.look(ctx); err != nil && ctx.Err() == nil {
			fmt.Printf("%s: %v\n", u.name, err)
		}
	}
}

func (u *surge) look(ctx context.Context) error {
	cluster, err := u.operator.Cluster(ctx)
	if err != nil {
		return err
	}
	elapsed := time.Since(u.began)
	sinceOutage := elapsed - (u.o.length - outageFor)
	var keys []string
	for _, t := range cluster.Health.Attention {
		keys = append(keys, t.Key)
		u.namedDelay = u.namedDelay || strings.HasPrefix(t.Key, "counts/")
		isOutage := t.Incident != nil && t.Incident.Kind != api.IncidentNoTraffic && t.Severity == api.Critical
		if isOutage && sinceOutage > 0 {
			u.toldAfter = cmp.Or(u.toldAfter, sinceOutage)
		}
	}
	asked := time.Now()
	list, err := u.operator.Traffic(ctx, api.TrafficQuery{By: "cluster", Last: time.Minute})
	if err != nil || elapsed < throttleAt || elapsed > u.o.length {
		return err
	}
	// The counts are as old as the newest step that has all nodes.
	age := asked.Sub(list.Until)
	if !list.IncompleteSince.IsZero() {
		age = max(age, asked.Sub(list.IncompleteSince))
	}
	u.oldest = max(u.oldest, age)
	fmt.Printf("%4.0f s: counts are %.0f s old, %d exports wait, and the status has %v\n", elapsed.Seconds(), age.Seconds(), u.queued(), keys[:min(len(keys), 4)])
	return nil
}

// settleAndCompare gives the manager, which has no limit any more, the time to take what the relays hold.
func (u *surge) settleAndCompare(ctx context.Context) error {
	const patience = 2 * time.Minute

	for ended := time.Now(); u.queued() > 0 && time.Since(ended) < patience; {
		time.Sleep(time.Second)
	}
	time.Sleep(2 * exportInterval)
	list, err := u.operator.Traffic(ctx, api.TrafficQuery{By: api.ByEndpoint, Since: u.began.Add(-time.Minute)})
	u.compare(list.Rows)
	return err
}
