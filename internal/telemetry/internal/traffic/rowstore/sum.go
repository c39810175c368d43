package rowstore

import (
	"context"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"golang.org/x/sync/errgroup"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// From a range of parallelFrom on, the latencies of endpoints are added up on up to maxSumCores.
const (
	parallelFrom = 48 * time.Hour
	maxSumCores  = 4
)

// Sum implements tally.Store.
func (db *DB) Sum(ctx context.Context, s tally.Selection) ([]tally.Sum, error) {
	var left atomic.Int64
	left.Store(int64(db.o.MaxSamples / samplesPerGroup))
	if !s.Endpoints || !s.Latency || s.Edges[len(s.Edges)-1].Sub(s.Edges[0]) < parallelFrom {
		return db.sumShards(ctx, s, 0, routeShards, &left)
	}
	parts := make([][]tally.Sum, min(runtime.GOMAXPROCS(0), maxSumCores))
	reads, ctx := errgroup.WithContext(ctx)
	for i := range parts {
		reads.Go(func() (err error) {
			parts[i], err = db.sumShards(ctx, s, i*routeShards/len(parts), (i+1)*routeShards/len(parts), &left)
			return err
		})
	}
	if err := reads.Wait(); err != nil {
		return nil, err
	}
	return slices.Concat(parts...), nil
}

// A boundedKey tells the sums of a tally.Selection apart.
type boundedKey struct {
	tally.Key
	hasBounds bool
}

// sumShards is Sum for the shards from first up to end. It takes its sums from the budget left.
func (db *DB) sumShards(ctx context.Context, s tally.Selection, first, end int, left *atomic.Int64) (all []tally.Sum, _ error) {
	edges := make([]int64, len(s.Edges))
	for i, edge := range s.Edges {
		edges[i] = edge.UnixMilli()
	}
	err := db.Read(ctx, func(r *Reader) error {
		left.Add(int64(len(all))) // A read begins again after a repair.
		all = nil
		c := NewCounter(r, edges[0], edges[len(edges)-1], Grouping[boundedKey]{
			Names: r.bySignal[s.Signal], Nodes: s.Nodes, Endpoints: s.Endpoints, Buckets: s.Latency || s.Buckets, Unspread: s.Bounds != nil,
			Sender: func(from *Sender) bool { return s.Selects(from.Group, from.Node) },
			SenderKey: func(from *Sender, revision binnacle.Revision) (boundedKey, bool) {
				k, ok := s.Sender(tally.Key{Group: from.Group, Node: from.Node, Revision: revision}, from.Managed)
				return boundedKey{Key: k}, ok
			},
			AttrSetKey: func(attrSet *AttrSet) (boundedKey, bool) {
				if attrSet.Signal != s.Signal || int(attrSet.shard) < first || int(attrSet.shard) >= end {
					return boundedKey{}, false
				}
				k, ok := s.Place(attrSet.Key)
				return boundedKey{k, s.Bounds != nil && !attrSet.Milliseconds && slices.Equal(attrSet.Bounds, s.Bounds)}, ok
			},
		})
		for step := 0; step < len(edges)-1; {
			n := edgesOfOneRead(edges[step:])
			if err := c.Count(edges[step : step+n]...); err != nil {
				return err
			}
			for _, g := range c.Filled {
				sum := tally.Sum{Count: tally.Count{Key: c.keys[g.AttrSet].Key, N: g.Count}, Step: step + int(g.Range), HasBounds: c.keys[g.AttrSet].hasBounds}
				sender := &c.keys[g.Sender]
				sum.Group = sender.Group
				sum.Node = sender.Node
				sum.Revision = sender.Revision
				if s.Latency {
					sum.Latency = new(histogram.FloatHistogram)
					ToHistogram(sum.Latency, &g.Accumulator, DurationLayout)
				}
				if s.Buckets && sum.HasBounds {
					sum.Buckets = make([]float64, len(s.Bounds)+1)
					for j, n := range g.Buckets {
						sum.Buckets[min(max(int(g.Offset)+j, 0), len(s.Bounds))] += n
					}
				}
				all = append(all, sum)
			}
			if left.Add(-int64(len(c.Filled))) < 0 {
				return ErrTooLarge
			}
			step += n - 1
		}
		return nil
	})
	return all, err
}
