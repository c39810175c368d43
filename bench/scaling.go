package main

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/otlp/wire"
	"github.com/binnacle-project/binnacle/telemetry/metrics"
)

// forwardingManager keeps nothing itself. Its engine is to be away, so that the
// queue shows the bytes that it would send.
func forwardingManager(engine string) contender {
	c := manager("binnacle remote", "native")
	setup := c.setup
	c.setup = func(s *server) ([]string, error) {
		args, err := setup(s)
		return append(args, "--metrics-write", engine, "--metrics-read", engine, "--metrics-retention", "0"), err
	}
	return c
}

func dirBytes(dir string) float64 { return float64((&server{dir: dir}).disk()) }

// printQueue prints what a server has queued for an engine, if anything.
func printQueue(s *server, nodes int, over time.Duration) {
	if n := dirBytes(filepath.Join(s.dir, "data", "forward")); n > 0 {
		fmt.Printf("\n%s queued %.0f bytes a second for each node\n", s.name, n/float64(nodes)/over.Seconds())
	}
}

// nodeBytes stores two hours of a fleet's exports, and prints what one node's
// take on the wire and in a block.
func nodeBytes(ctx context.Context, o options) error {
	const span = 2 * time.Hour
	store, err := metrics.Open(metrics.Options{Dir: filepath.Join(o.dir, "store")})
	if err != nil {
		return err
	}
	defer store.Close()
	end := time.Now().Truncate(span)
	f := newFleet(o.nodes, exponentialHistograms, end.Add(-span))
	received := 0
	for at := end.Add(o.pace - span); at.Before(end); at = at.Add(o.pace) {
		for n := range o.nodes {
			body, err := f.exportNode(n, at)
			if err != nil {
				return err
			}
			var m wire.Metrics
			if err := m.Read(body, wire.Limits{Elements: len(body), Attributes: 128, Depth: 12}); err != nil {
				return err
			}
			if rejected, why, err := store.WriteMetrics(ctx, binnacle.Origin{}, &m); err != nil {
				return err
			} else if rejected > 0 {
				return fmt.Errorf("the store refused points: %s", why)
			}
			received += len(body)
		}
	}
	block := filepath.Join(o.dir, "block")
	if err := store.Snapshot(ctx, block); err != nil {
		return err
	}
	nodeSeconds := float64(o.nodes) * span.Seconds()
	fmt.Printf("a node sends %.0f bytes a second, uncompressed; its series take %.1f MB a day in blocks\n",
		float64(received)/nodeSeconds, dirBytes(block)/nodeSeconds*86400/1e6)
	return nil
}
