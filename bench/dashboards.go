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

	"golang.org/x/sync/errgroup"

	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// stockOptions are the flags of the verb dashboards.
type stockOptions struct {
	endpoints int
	rate      float64
	history   time.Duration
	memory    int // MiB
}

func (o *stockOptions) declare(f *flag.FlagSet) {
	f.IntVar(&o.endpoints, "endpoints", 250, "endpoints of each gateway")
	f.Float64Var(&o.rate, "rate", 100, "requests a second, of each gateway")
	f.DurationVar(&o.history, "history", time.Hour, "how much of the past is sent at once, before anything is measured")
	f.IntVar(&o.memory, "memory", 2048, "MiB of the container that each manager believes to be in")
}

// dashboards does what users do. Stock gateways export at their real pace, first alone and then while
// people look at dashboards. All servers get the same exports and the same panels.
func dashboards(ctx context.Context, o options) (err error) {
	if min(o.nodes, o.stock.endpoints, o.view.viewers) < 1 || o.length < stockInterval {
		return fmt.Errorf("-nodes, -endpoints and -viewers must be positive, and -for at least %v", stockInterval)
	}
	ours := defaultManager("binnacle", "--otlp-anonymous")
	ours.env = containerOf(o.stock.memory)
	servers, stop, err := startAll(ctx, o, slices.Concat([]contender{ours}, besides(o, ours), []contender{promClassic, withCache(victoria)})...)
	if err != nil {
		return err
	}
	defer stop()
	fmt.Printf("%d stock gateways x %d endpoints, %.0f requests a second each, with %v of history, in %d MiB\n", o.nodes, o.stock.endpoints, o.stock.rate, o.stock.history, o.stock.memory)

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
	// The servers catch up with the periodic work for the history, which no real manager gets at once.
	if err := sleep.For(ctx, o.settle); err != nil {
		return err
	}
	ingest, err := coresOf(ctx, servers, o.length)
	if err != nil {
		return err
	}
	fmt.Printf("\nIngest alone, for %v. A ratio is the first server's cost by this one's.\n\n", o.length)
	t := newTable("server", "cores", "ratio", "RSS MiB", "exports with refused points")
	for i, s := range servers {
		resident, _ := s.memory()
		t.row(s.name, fmt.Sprintf("%.3f", ingest[i]), fmt.Sprintf("%.2f", ingest[0]/ingest[i]), mib(resident), fmt.Sprint(f.refusals[i].Load()))
	}
	t.print()
	if o.view.dashboards == "" {
		return nil
	}
	return viewAll(ctx, o, servers, ingest)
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
}

func newStockFleet(o options, servers []*server) *stockFleet {
	// No gateway's timer knows of the manager's steps.
	const offStep = 1234 * time.Millisecond
	f := &stockFleet{servers: servers, rate: o.stock.rate, refusals: make([]atomic.Int64, len(servers))}
	f.next = time.Now().Add(-o.stock.history).Truncate(stockInterval).Add(offStep)
	for n := range o.nodes {
		start := f.next.Add(stockInterval*time.Duration(n)/time.Duration(o.nodes) - stockInterval)
		f.gateways = append(f.gateways, newStockGateway(n, o.stock.endpoints, start))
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
