package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"golang.org/x/sync/errgroup"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/agent/relay"
	"github.com/binnacle-project/binnacle/internal/testing/fleet"
)

// playOptions are the flags of the verb fleet.
type playOptions struct {
	size               fleet.Size
	seed               uint64
	speed              float64
	age                time.Duration
	restarts, rollouts int
	memory             int // MiB
	traces             bool
	views              time.Duration
}

func (o *playOptions) declare(f *flag.FlagSet) {
	f.IntVar(&o.size.Endpoints, "endpoints", fleet.Wide.Endpoints, "endpoints of the configuration")
	f.IntVar(&o.size.Backends, "backends", fleet.Wide.Backends, "backends")
	f.IntVar(&o.size.Callers, "callers", fleet.Wide.Callers, "callers with an API key")
	f.Float64Var(&o.size.Rate, "rate", 0, "requests a second, of all nodes (default 20 for each node)")
	f.Uint64Var(&o.seed, "seed", 1, "seed of the fleet")
	f.Float64Var(&o.speed, "speed", 1, "play this many times as fast as real time")
	f.DurationVar(&o.age, "age", 0, "begin with the streams that nodes gather in this time; playing them is part of the run")
	f.IntVar(&o.restarts, "restart-all", 5, "restarts of all nodes")
	f.IntVar(&o.rollouts, "rollouts", 10, "rollouts")
	f.IntVar(&o.memory, "memory", 1024, "MiB of the container that each manager believes to be in")
	f.BoolVar(&o.traces, "traces", true, "send spans, with default sampling")
	f.DurationVar(&o.views, "views", 0, "after the run, keep the overview open for so long to measure its cost, and time the views of the page")
}

// playFleet plays the reference fleet against managers with default settings, all at the same time. Its
// nodes enroll, follow their plans, and send through a real agent's relay. Agents' own metrics are left out.
func playFleet(ctx context.Context, o options) error {
	size := &o.play.size
	size.Nodes, size.Rate = o.nodes, cmp.Or(size.Rate, fleet.Wide.Rate*float64(o.nodes)/float64(fleet.Wide.Nodes))
	if min(size.Nodes, size.Endpoints, size.Backends, size.Callers) < 1 || size.Rate <= 0 || o.play.speed <= 0 || min(o.play.restarts, o.play.rollouts) < 0 {
		return errors.New("sizes, -rate and -speed must be positive, and -restart-all and -rollouts must not be negative")
	}
	ours := defaultManager("binnacle")
	ours.env = containerOf(o.play.memory)
	servers, stop, err := startAll(ctx, o, append([]contender{ours}, besides(o, ours)...)...)
	if err != nil {
		return err
	}
	defer stop()
	fmt.Printf("%d nodes x %d endpoints, %d backends, %.0f requests a second, for %v with %d restarts and %d rollouts, in %d MiB\n",
		size.Nodes, size.Endpoints, size.Backends, size.Rate, o.length, o.play.restarts, o.play.rollouts, o.play.memory)
	if o.play.speed != 1 {
		fmt.Printf("NOT REAL TIME: %g times as fast. Requests and exports are all there, but timers keep their pace. "+
			"So less is freed in time.\n", o.play.speed)
	}
	plays := make([]*play, len(servers))
	all, playing := errgroup.WithContext(ctx)
	for i, s := range servers {
		plays[i] = &play{server: s, o: o, fleet: fleet.New(o.play.seed, *size)}
		f := plays[i].fleet
		if o.play.age > 0 {
			f.Script = f.Aged(o.play.age)
		}
		all.Go(func() error {
			if err := plays[i].run(playing); err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
			return nil
		})
	}
	if err := all.Wait(); err != nil {
		return err
	}
	printPlays(o, plays)
	if o.play.views > 0 {
		if err := viewPages(ctx, servers, o.play.views); err != nil {
			return err
		}
	}
	if o.view.dashboards == "" {
		return nil
	}
	o.view.length = 0 // The nodes have stopped, so a refresh would find nothing new.
	return viewAll(ctx, o, servers, make([]float64, len(servers)), nil)
}

// play is the run of one manager.
type play struct {
	*server
	o        options
	fleet    *fleet.Fleet
	operator *api.Client
	relays   []*relay.Relay
	nodes    atomic.Pointer[fleet.Simulation] // nil unless they play

	metricBytes, spanBytes, rejected, failed atomic.Int64

	sent                fleet.Counts
	counted, miscounted int // requests, and endpoints
	took, cpu           time.Duration
	peaks               map[string]float64 // of the manager's own metrics
}

func (p *play) run(ctx context.Context) (err error) {
	var relaying sync.WaitGroup
	defer relaying.Wait()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	defer func() { err = cmp.Or(context.Cause(ctx), err) }()
	serving := httptest.NewServer(nil) // managers check that a node takes connections
	defer serving.Close()
	p.follow = p.carryOut
	if p.operator, _, err = p.admin(); err != nil {
		return err
	}
	if err := p.enroll(ctx, p.o.nodes, serving.Listener.Addr().String(), fail); err != nil {
		return err
	}
	if err := p.push(ctx, 0); err != nil {
		return err
	}
	if p.o.page {
		if err := p.openPage(ctx, fail); err != nil {
			return err
		}
	}
	var urls []string
	for node := range p.o.nodes {
		r := p.newRelay(node)
		port, err := r.Open(relay.AnyPort, nil)
		if err != nil {
			return err
		}
		defer port.Close()
		relaying.Go(func() { r.Run(ctx) })
		p.relays, urls = append(p.relays, r), append(urls, port.URL)
	}
	nodes, err := p.fleet.Simulate(fleet.Options{Endpoint: func(node int) string { return urls[node] }, Traces: p.o.play.traces, Speed: p.o.play.speed})
	if err != nil {
		return err
	}
	p.nodes.Store(nodes)
	return p.measure(ctx, nodes)
}

func (p *play) newRelay(node int) *relay.Relay {
	transport := countingTransport{p, p.server.nodes[node].Transport}
	return relay.New(relay.Options{
		Dir: filepath.Join(p.o.dir, "spools", filepath.Base(p.dir), fmt.Sprint(node)), QueueBytes: relay.MaxQueueBytes, SpoolBytes: relay.MaxSpoolBytes,
		Manager: func() (http.RoundTripper, string) { return transport, "https://" + p.nodeAddr },
		Node:    func() binnacle.NodeID { return p.agents[node].id },
		Pause:   func(n int) time.Duration { return p.retryDelay(node, n) },
		Metrics: metrics.NewSet(), Log: slog.New(slog.DiscardHandler),
	})
}

// measure plays the traffic and the changes, and waits until the manager has all exports.
func (p *play) measure(ctx context.Context, nodes *fleet.Simulation) error {
	began := time.Now()
	before, err := p.server.cpu()
	if err != nil {
		return err
	}
	var playing errgroup.Group
	var over atomic.Bool
	playing.Go(func() error {
		defer over.Store(true)
		var changing errgroup.Group
		changing.Go(func() error { return p.makeChanges(ctx, began, nodes) })
		counts, err := nodes.Run(ctx, p.o.length)
		p.sent, err = counts, errors.Join(err, changing.Wait())
		p.nodes.Store(nil)
		return errors.Join(err, nodes.Close()) // The last exports count too.
	})
	p.peaks = map[string]float64{}
	// Exports that a manager still refuses a minute after the end count as lost.
	const look = 5 * time.Second // Each look costs the manager memory and time.
	for patience := time.Minute; ctx.Err() == nil && (!over.Load() || p.queued() > 0 && patience > 0); time.Sleep(look) {
		if over.Load() {
			patience -= look
		}
		if own, err := usageOf([]*server{p.server}); err == nil { // An overloaded manager may not answer.
			for name, v := range own[0] {
				p.peaks[name] = max(p.peaks[name], v)
			}
		}
	}
	after, err := p.server.cpu()
	p.took, p.cpu = time.Since(began), after-before
	if err := errors.Join(playing.Wait(), err); err != nil {
		return err
	}
	time.Sleep(rollupStep + 2*time.Second) // for the last roll-ups
	list, err := p.operator.Traffic(ctx, api.TrafficQuery{By: api.ByEndpoint, Since: began.Add(-time.Minute)})
	if err != nil {
		fmt.Printf("%s: read its count of requests: %v\n", p.name, err)
		return nil
	}
	p.compare(list.Rows)
	return nil
}

// compare notes the manager's count, and prints the endpoints for which it is wrong.
func (p *play) compare(rows []api.TrafficRow) {
	excess := map[string]int{}
	for k, n := range p.sent {
		excess[k.Method+" "+k.Route] -= n
	}
	for _, row := range rows {
		p.counted += int(row.Requests)
		excess[row.Method+" "+row.Route] += int(row.Requests)
	}
	for endpoint, n := range excess {
		if n != 0 {
			if p.miscounted++; p.miscounted <= 10 {
				fmt.Printf("%s: the count of %s is off by %+d\n", p.name, endpoint, n)
			}
		}
	}
}

// queued returns the number of exports that the relays still hold.
func (p *play) queued() (n int) {
	for _, r := range p.relays {
		info := r.Info()
		n += info.Waiting + info.Spooled
	}
	return n
}

// makeChanges pushes through the manager. It restarts workers by itself, as a deployment does, because
// a restart that the manager orders drains each node for up to half a minute.
func (p *play) makeChanges(ctx context.Context, began time.Time, nodes *fleet.Simulation) (err error) {
	for i, c := range fleet.Changes(p.o.length, p.o.play.restarts, p.o.play.rollouts) {
		select {
		case <-time.After(time.Duration(float64(c.At)/p.o.play.speed) - time.Since(began)):
		case <-ctx.Done():
			return ctx.Err()
		}
		if c.Restart {
			err = nodes.RestartAll(ctx)
		} else {
			err = p.push(ctx, i+1)
		}
		if err != nil {
			return fmt.Errorf("change %d: %w", i+1, err)
		}
	}
	return nil
}

// push rolls an edition out to all nodes at once, and waits for the end. Gates would take the requests
// in flight of a fleet that plays faster than real time for slow ones.
func (p *play) push(ctx context.Context, edition int) error {
	created, err := p.operator.CreateRevision(ctx, fleet.Group, api.NewRevision{Config: p.fleet.Config(edition), ForRollout: true})
	if err != nil {
		return err
	}
	r, err := p.operator.StartRollout(ctx, fleet.Group, api.NewRollout{Revision: created.Number, Strategy: "all", Expect: []string{"slow"}})
	for err == nil && !r.State.Ended() {
		time.Sleep(200 * time.Millisecond)
		r, err = p.operator.Rollout(ctx, r.ID)
	}
	if err == nil && r.State != api.RolloutCompleted {
		return fmt.Errorf("rollout %s has %s: %s", r.ID, r.State, r.Reason)
	}
	return err
}

// carryOut takes the revision and export interval of a plan, and reports the former.
func (p *play) carryOut(ctx context.Context, node int, plan *api.Plan) (err error) {
	a, nodes := p.agents[node], p.nodes.Load()
	if r := plan.Revision; r != nil && (a.status.Applied == nil || a.status.Applied.RevisionRef != r.RevisionRef) {
		if _, err = a.manager.Config(ctx, r.SHA256); err == nil && nodes != nil {
			err = nodes.Apply(ctx, node, r.Number)
		}
		entry := &api.LedgerEntry{RevisionRef: r.RevisionRef, Time: time.Now()}
		a.status.Attempted, a.status.Applied, a.status.LastGood = entry, entry, entry
	}
	if nodes != nil {
		nodes.SetInterval(node, time.Duration(plan.Telemetry.Interval*float64(time.Second)))
	}
	return errors.Join(err, a.manager.PutStatus(ctx, a.id, a.status))
}

// countingTransport counts what a relay sends, and what the manager refuses of it.
type countingTransport struct {
	p    *play
	base http.RoundTripper
}

// RoundTrip sends an export.
func (t countingTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := t.base.RoundTrip(req)
	if err != nil || resp.StatusCode >= http.StatusMultipleChoices {
		t.p.failed.Add(1)
		return resp, err
	}
	if req.URL.Path == "/v1/traces" {
		t.p.spanBytes.Add(req.ContentLength)
	}
	if req.URL.Path != "/v1/metrics" {
		return resp, nil
	}
	t.p.metricBytes.Add(req.ContentLength)
	body, err := io.ReadAll(resp.Body)
	resp.Body.Close()
	if answer := pmetricotlp.NewExportResponse(); answer.UnmarshalProto(body) == nil {
		t.p.rejected.Add(answer.PartialSuccess().RejectedDataPoints())
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	return resp, err
}

// printPlays prints a column for each manager.
func printPlays(o options, plays []*play) {
	var columns [][][2]string
	for _, p := range plays {
		columns = append(columns, p.figures(o.length))
	}
	t := new(table)
	for i, figure := range columns[0] {
		row := []string{figure[0]}
		for _, c := range columns {
			row = append(row, c[i][1])
		}
		t.row(row...)
	}
	fmt.Println()
	t.print()
}

// figures returns the results with their names. Rates are those of the fleet's time, which is length.
func (p *play) figures(length time.Duration) [][2]string {
	now, peak := p.memory()
	store, block := p.metricsBytes()
	lost := p.queued()
	for _, r := range p.relays {
		lost += int(r.Info().Dropped + r.Info().Refused)
	}
	whole := func(v float64) string { return fmt.Sprintf("%.0f", v) }
	aDay := func(bytes float64) string { return fmt.Sprintf("%.2f", bytes/1e9*24/length.Hours()) }
	mbits := func(bytes int64) string { return fmt.Sprintf("%.2f", float64(bytes)*8/1e6/length.Seconds()) }
	return [][2]string{
		{"manager", p.name},
		{"the run took", p.took.Round(time.Second).String()},
		{"peak RSS, MiB", mib(peak)},
		{"RSS at the end, MiB", mib(now)},
		{"CPU, s", whole(p.cpu.Seconds())},
		{"CPU, % of a core", fmt.Sprintf("%.1f", 100*p.cpu.Seconds()/length.Seconds())},
		{"peak series", whole(p.peaks["binnacle_metrics_series"])},
		{"peak roll-ups", whole(p.peaks["binnacle_activity_rollup_series"])},
		{"peak streams", whole(p.peaks["binnacle_activity_streams"])},
		{"points refused", fmt.Sprint(p.rejected.Load())},
		{"exports refused or timed out", fmt.Sprint(p.failed.Load())},
		{"exports lost", fmt.Sprint(lost)},
		{"requests counted", fmt.Sprintf("%d of %d", p.counted, p.sent.Total())},
		{"endpoints with a wrong count", fmt.Sprint(p.miscounted)},
		{"metrics on the wire, Mbit/s", mbits(p.metricBytes.Load())},
		{"spans on the wire, Mbit/s", mbits(p.spanBytes.Load())},
		{"metrics on disk, MiB", mib(store)},
		{"the same as a block, MiB", mib(block)},
		{"blocks of a day like this, GB", aDay(float64(block))},
		{"traces of a day like this, GB", aDay(p.peaks["binnacle_traces_block_bytes_written_total"])},
	}
}
