package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"
	"golang.org/x/sync/errgroup"

	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// stockOptions are the flags of the verb dashboards.
type stockOptions struct {
	endpoints int
	rate      float64
	history   time.Duration
	memory    int // MiB
	traces    bool
}

func (o *stockOptions) declare(f *flag.FlagSet) {
	f.IntVar(&o.endpoints, "endpoints", 250, "endpoints of each gateway")
	f.Float64Var(&o.rate, "rate", 100, "requests a second, of each gateway")
	f.DurationVar(&o.history, "history", time.Hour, "how much of the past is sent at once, before anything is measured")
	f.BoolVar(&o.traces, "traces", false, "also send the managers a trace for each request, as recorded from the stockgateway of -bin")
	f.IntVar(&o.memory, "memory", 2048, "MiB of the container that each manager believes to be in")
}

// dashboards does what users do. Stock gateways export at their real pace, first alone and then while
// people look at dashboards. All servers get the same exports and the same panels.
func dashboards(ctx context.Context, o options) (err error) {
	if min(o.nodes, o.stock.endpoints, o.view.viewers) < 1 || o.stock.rate <= 0 || o.length < stockInterval {
		return fmt.Errorf("-nodes, -endpoints, -rate and -viewers must be positive, and -for at least %v", stockInterval)
	}
	o.length = o.length.Truncate(stockInterval)
	var spans ptrace.Traces
	if o.stock.traces {
		if spans, err = recordStockSpans(ctx, o); err != nil {
			return err
		}
		size := new(ptrace.ProtoMarshaler).TracesSize(spans)
		fmt.Printf("A request has %.1f spans in %d bytes.\n", float64(spans.SpanCount())/stockTraces, size/stockTraces)
	}
	ours := defaultManager("binnacle", "--otlp-anonymous")
	ours.env = containerOf(o.stock.memory)
	servers, stop, err := startAll(ctx, o, slices.Concat([]contender{ours}, besides(o, ours), []contender{promNative, promClassic, withCache(victoria)})...)
	if err != nil {
		return err
	}
	defer stop()
	fmt.Printf("%d stock gateways x %d endpoints, %.0f requests a second each, with %v of history, in %d MiB\n", o.nodes, o.stock.endpoints, o.stock.rate, o.stock.history, o.stock.memory)

	if err := playStock(ctx, o, servers, spans); err != nil {
		return err
	}
	for _, s := range servers {
		if s.stockSpans.Load() == 0 {
			continue
		}
		size, err := s.stopAndSizeTraces(ctx, o)
		if err != nil {
			return err
		}
		requests := float64(s.stockSpans.Load()) * stockTraces / float64(spans.SpanCount())
		fmt.Printf("%s stores the traces of %.0f requests in %.0f bytes each.\n", s.name, requests, size/requests)
	}
	return nil
}

// playStock keeps the gateways exporting while it measures ingest, and then the dashboards.
func playStock(ctx context.Context, o options, servers []*server, spans ptrace.Traces) (err error) {
	var exporting sync.WaitGroup
	defer exporting.Wait()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	defer func() { err = cmp.Or(context.Cause(ctx), err) }()
	f := newStockFleet(o, servers)
	for f.next.Before(time.Now()) {
		if err := f.exportNext(ctx); err != nil {
			return err
		}
	}
	exporting.Go(func() {
		for ctx.Err() == nil {
			if err := f.exportNext(ctx); err != nil {
				fail(err)
			}
		}
	})
	if o.stock.traces {
		endless := &schedule{nodes: o.nodes, begin: time.Now(), end: time.Now().AddDate(1, 0, 0)}
		exporting.Go(func() { fail(endless.play(ctx, []flow{stockSpanFlow(spans, o.stock.rate, servers)})) })
	}
	if err := awaitSettled(ctx, servers, max(o.settle.Truncate(stockInterval), stockInterval)); err != nil {
		return err
	}
	ingest, err := f.measureIngest(ctx, o)
	if err != nil || o.view.dashboards == "" {
		return err
	}
	return viewAll(ctx, o, servers, ingest, f.sent)
}

// awaitSettled waits until the servers have done the periodic work for the history, which no real one gets at
// once. A server has settled when a round no longer costs it clearly less than the round before.
func awaitSettled(ctx context.Context, servers []*server, round time.Duration) error {
	const clearlyLess = 0.85

	settled := make([]bool, len(servers))
	var before []float64
	for slices.Contains(settled, false) {
		cores, err := coresOf(ctx, servers, round)
		if err != nil {
			return err
		}
		fmt.Printf("Settling for %v took %.4f cores.\n", round, cores)
		for i := range before {
			settled[i] = settled[i] || cores[i] >= clearlyLess*before[i]
		}
		before = cores
	}
	return nil
}

// measureIngest prints what the exports cost each server, and returns its share of a core.
func (f *stockFleet) measureIngest(ctx context.Context, o options) ([]float64, error) {
	var profiling errgroup.Group
	profiling.Go(func() error { return saveProfiles(ctx, o, f.servers) })
	cores, err := coresOf(ctx, f.servers, o.length)
	if err := cmp.Or(err, profiling.Wait()); err != nil {
		return nil, err
	}
	fmt.Printf("\nIngest alone, for %v. A ratio is the first server's cost by this one's.\n\n", o.length)
	t := newTable("server", "cores", "ratio", "RSS MiB", "peak", "disk MiB", "exports with refused points")
	for i, s := range f.servers {
		resident, peak := s.memory()
		t.row(s.name, fmt.Sprintf("%.4f", cores[i]), fmt.Sprintf("%.2f", cores[0]/cores[i]),
			mib(resident), mib(peak), mib(s.disk()), fmt.Sprint(f.refusals[i].Load()))
	}
	t.print()
	return cores, nil
}

// coresOf returns the share of a core that each server uses in the coming time.
func coresOf(ctx context.Context, servers []*server, length time.Duration) ([]float64, error) {
	cores := make([]float64, len(servers))
	var all errgroup.Group
	for i, s := range servers {
		all.Go(func() error {
			used, took, err := s.cpuDuring(func() { _ = sleep.For(ctx, length) }) // ctx.Err tells of an early end.
			cores[i] = used.Seconds() / took.Seconds()
			return err
		})
	}
	return cores, cmp.Or(all.Wait(), ctx.Err())
}

// A stockFleet sends the exports of its gateways in turn, each at its own moment of the interval.
type stockFleet struct {
	gateways []*stockGateway
	servers  []*server
	rate     float64
	turn     int
	next     time.Time
	refusals []atomic.Int64 // by server
	sent     *ledger        // nil unless a peer gets the exports
}

func newStockFleet(o options, servers []*server) *stockFleet {
	// No gateway's timer knows of the manager's steps.
	const offStep = 1234 * time.Millisecond
	f := &stockFleet{servers: servers, rate: o.stock.rate, refusals: make([]atomic.Int64, len(servers))}
	if slices.ContainsFunc(servers, func(s *server) bool { return !s.ours }) {
		f.sent = newLedger()
	}
	f.next = time.Now().Add(-o.stock.history).Truncate(stockInterval).Add(offStep)
	for n := range o.nodes {
		start := f.next.Add(stockInterval*time.Duration(n)/time.Duration(o.nodes) - stockInterval)
		f.gateways = append(f.gateways, newGatewayOf(stockService, n, 0, o.stock.endpoints, start))
	}
	return f
}

// exportNext sends the next export to all servers when it is due.
func (f *stockFleet) exportNext(ctx context.Context) error {
	if err := sleep.For(ctx, time.Until(f.next)); err != nil {
		return err
	}
	n := f.turn % len(f.gateways)
	body, err := f.gateways[n].export(f.next, f.rate)
	if err != nil {
		return err
	}
	if f.sent != nil {
		f.sent.note(f.gateways[n], f.next)
	}
	for i := range f.servers {
		i = (i + f.turn) % len(f.servers) // A later server finds the processor awake.
		err := f.servers[i].sendOne(n, body)
		if errors.Is(err, errRejected) {
			f.refusals[i].Add(1)
		} else if err != nil {
			return fmt.Errorf("%s: %w", f.servers[i].name, err)
		}
	}
	f.turn++
	f.next = f.next.Add(stockInterval / time.Duration(len(f.gateways)))
	return nil
}
