package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// paced plays flows from begin on, and prints what each server has used after a warm-up, in which the series
// and most of their buckets are created.
func paced(ctx context.Context, o options, servers []*server, begin time.Time, flows ...flow) error {
	if o.nodes < 1 || o.pace <= 0 || o.length < o.pace {
		return fmt.Errorf("-nodes and -interval must be positive, and -for at least %v", o.pace)
	}
	warmUp := max(o.settle.Truncate(o.pace), o.pace)
	o.length = o.length.Truncate(o.pace)
	c := &schedule{nodes: o.nodes, begin: begin, warm: begin.Add(warmUp), end: begin.Add(warmUp + o.length)}
	marks := make([][]time.Duration, len(servers)) // CPU time at the end of each interval
	all, running := errgroup.WithContext(ctx)
	all.Go(func() error { return c.play(running, flows) })
	all.Go(func() error {
		for at := begin.Add(warmUp); !at.After(c.end); at = at.Add(o.pace) {
			if err := sleep.For(running, time.Until(at)); err != nil {
				return err
			}
			if len(marks[0]) == 0 {
				all.Go(func() error { return saveProfiles(running, o, servers) })
				for _, s := range servers {
					s.refusedInWarmUp = s.refused.Load()
				}
			}
			for i, s := range servers {
				used, err := s.cpu()
				if err != nil {
					return err
				}
				marks[i] = append(marks[i], used)
			}
		}
		return nil
	})
	if err := all.Wait(); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	fmt.Printf("%d nodes for %v, after %v of warm-up. The last export was answered %v after that.\n",
		o.nodes, o.length, warmUp, max(time.Since(c.end), 0).Round(time.Second))
	fmt.Println()
	printAnswers(servers, c)
	fmt.Println()
	printPaced(servers, marks, o.pace)
	return nil
}

// printAnswers says what each server has got, and how promptly it has taken that.
func printAnswers(servers []*server, c *schedule) {
	t := newTable("server", "gets spans", "refused in the warm-up", "after it", "slowest export after it")
	for _, s := range servers {
		getsSpans := "no"
		if s.getsSpans {
			getsSpans = "yes"
		}
		later := s.refused.Load() - s.refusedInWarmUp
		t.row(s.name, getsSpans, fmt.Sprint(s.refusedInWarmUp), fmt.Sprint(later), c.slowest[s].Round(time.Millisecond).String())
		s.hasToldRefusals = true
	}
	t.print()
}

// printPaced compares each server with the last one. The ranges are those of single intervals.
func printPaced(servers []*server, marks [][]time.Duration, interval time.Duration) {
	last := len(servers) - 1
	base, n := marks[last], len(marks[last])-1
	resident, peaks := make([]int64, len(servers)), make([]int64, len(servers))
	for j, s := range servers {
		resident[j], peaks[j] = s.memory()
	}
	stores, blocks := make([]int64, len(servers)), make([]int64, len(servers))
	for j, s := range servers {
		stores[j], blocks[j] = s.metricsBytes()
	}
	ratio := func(a, b int64) string { return fmt.Sprintf("%.2f", float64(a)/float64(b)) }
	t := newTable("server", "% of a core", "ratio (range)", "RSS MiB", "ratio", "peak", "disk MiB", "metrics", "ratio", "in a block", "ratio")
	for j, s := range servers {
		var ratios []float64
		for i := range n {
			ratios = append(ratios, float64(marks[j][i+1]-marks[j][i])/float64(base[i+1]-base[i]))
		}
		used := marks[j][n] - marks[j][0]
		t.row(s.name, fmt.Sprintf("%.1f", 100*float64(used)/float64(interval)/float64(n)),
			fmt.Sprintf("%.2f (%.2f … %.2f)", float64(used)/float64(base[n]-base[0]), slices.Min(ratios), slices.Max(ratios)),
			mib(resident[j]), ratio(resident[j], resident[last]), mib(peaks[j]),
			mib(s.disk()), mib(stores[j]), ratio(stores[j], stores[last]), mib(blocks[j]), ratio(blocks[j], blocks[last]))
	}
	t.print()
}
