package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// groupSpans measures what spans cost each manager of a group of three, beside a single one, if only an engine
// keeps them. Each export goes to the single manager and to one of the three, at the true pace.
func groupSpans(ctx context.Context, o options) error {
	recorded, err := record(ctx, o)
	if err != nil {
		return err
	}
	recorded.removeReservedAttributes()
	engine := emptyEngine()
	defer engine.Close()
	ours := defaultManager("binnacle", "--otlp-anonymous", "--traces-write", engine.URL, "--traces-read", engine.URL, "--traces-retention", "0")
	t := newTable("manager", "% of a core", "x single", "when idle", "for spans", "x single", "spans sent on")
	for _, build := range append(besides(o, ours), ours) {
		if err := measureGroupSpans(ctx, o, build, newReplay(recorded, o.nodes), t); err != nil {
			return err
		}
	}
	fmt.Printf("%d nodes send %d spans each every %v, for %v\n\n", o.nodes, recorded.spans.SpanCount(), exportInterval, o.length)
	t.print()
	return nil
}

func measureGroupSpans(ctx context.Context, o options, build contender, p *replay, t *table) error {
	members, err := groupOf(o, build)
	if err != nil {
		return err
	}
	servers, stop, err := startAll(ctx, o, slices.Insert(members, 0, build)...)
	if err != nil {
		return err
	}
	defer stop()
	o.pace = exportInterval
	send := func(length time.Duration) error {
		_, err := sendToGroup(ctx, o, servers, max(int(length/o.pace), 1), p.nextSpans, (*server).sendSpans)
		return err
	}
	if err := sleep.For(ctx, o.settle); err != nil {
		return err
	}
	idle, err := coresDuring(servers, func() error { return sleep.For(ctx, o.length/2) })
	if err != nil {
		return err
	}
	busy, err := coresDuring(servers, func() error { return send(o.length) })
	if err != nil {
		return err
	}
	for i, s := range servers {
		sent, err := s.awaitEmptyQueue(ctx, "traces")
		if err != nil {
			return err
		}
		t.row(s.name, fmt.Sprintf("%.1f", 100*busy[i]), fmt.Sprintf("%.2f", busy[i]/busy[0]), fmt.Sprintf("%.1f", 100*idle[i]),
			fmt.Sprintf("%.1f", 100*(busy[i]-idle[i])), fmt.Sprintf("%.2f", (busy[i]-idle[i])/(busy[0]-idle[0])), fmt.Sprintf("%.0f", sent))
	}
	return nil
}

// coresDuring returns the share of a core that each server uses while work runs.
func coresDuring(servers []*server, work func() error) (cores []float64, err error) {
	before := make([]time.Duration, len(servers))
	for i, s := range servers {
		if before[i], err = s.cpu(); err != nil {
			return nil, err
		}
	}
	began := time.Now()
	if err := work(); err != nil {
		return nil, err
	}
	for i, s := range servers {
		after, err := s.cpu()
		if err != nil {
			return nil, err
		}
		cores = append(cores, float64(after-before[i])/float64(time.Since(began)))
	}
	return cores, nil
}
