package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"time"
)

// pace sends exports at the real interval, each node with its own phase and
// connection. It prints the share of a core that each server used after the first
// interval. No two servers get a request at the same moment. -beside adds other
// builds of the manager, because separate runs are too noisy to compare.
func pace(ctx context.Context, o options) error {
	away := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	defer away.Close()
	servers, stop, err := startAll(ctx, o, binnacleNative, forwardingManager(away.URL), binnacleClassic, promNative, promClassic, victoria)
	if err != nil {
		return err
	}
	defer stop()
	for _, dir := range o.beside {
		other := binnacleNative
		other.name += ", " + dir
		s, err := start(ctx, other, dir, o.dir)
		if err != nil {
			return err
		}
		defer s.stop()
		servers = append(servers, s)
	}
	for _, s := range servers {
		s.ownConnections(o.nodes)
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var sending sync.WaitGroup
	f := newFleet(o.nodes, explicitHistograms, time.Now())
	intervals := int(o.length/o.pace) + 1
	begin := make([]time.Duration, len(servers))
	started := time.Now()
	var measured time.Time
	for i := range intervals {
		if i == 1 { // the series are there
			measured = time.Now()
			for j, s := range servers {
				if begin[j], err = s.cpu(); err != nil {
					return err
				}
			}
		}
		for n := range o.nodes {
			due := started.Add(time.Duration(i)*o.pace + o.pace*time.Duration(n)/time.Duration(o.nodes))
			select {
			case <-time.After(time.Until(due)):
			case <-ctx.Done():
				return context.Cause(ctx)
			}
			body, err := f.exportNode(n, time.Now())
			if err != nil {
				return err
			}
			for j, s := range servers {
				sending.Go(func() {
					// Rotate the order, because a later server finds the processor
					// awake.
					turn := (j + n) % len(servers)
					time.Sleep(o.pace / time.Duration(o.nodes) * time.Duration(turn) / time.Duration(len(servers)))
					if err := s.sendOne(n, body); err != nil {
						fail(fmt.Errorf("%s: %w", s.name, err))
					}
				})
			}
		}
	}
	sending.Wait()
	if err := context.Cause(ctx); err != nil {
		return err
	}
	wall := time.Since(measured)
	fmt.Printf("%d nodes x %d points every %v, %v after the first interval\n\n", o.nodes, pointsPerNode, o.pace, wall.Round(time.Second))
	t := newTable("server", "% of a core", "CPU s / M points", "RSS MiB", "peak", "disk MiB")
	points := float64((intervals - 1) * o.nodes * pointsPerNode)
	for j, s := range servers {
		end, err := s.cpu()
		if err != nil {
			return err
		}
		used := (end - begin[j]).Seconds()
		now, peak := s.memory()
		t.row(s.name, fmt.Sprintf("%.1f", 100*used/wall.Seconds()), fmt.Sprintf("%.2f", used/points*1e6), mib(now), mib(peak), mib(s.disk()))
	}
	t.print()
	for _, s := range servers {
		printQueue(s, o.nodes, time.Since(started))
	}
	return nil
}
