// Package tallytest keeps a count of requests in memory, for tests that play weeks of traffic in
// seconds. It takes exports after they were decoded and explained, and has no calls and no PromQL.
package tallytest

import (
	"context"
	"errors"
	"iter"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/promql"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/addresses"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// A Store is a tally.Metrics with a tally.Store. Its zero value is empty, and safe for concurrent use.
type Store struct {
	mu      sync.Mutex
	series  map[identity]*[]point // in order of time
	created time.Time
}

type identity struct {
	signal tally.Signal
	tally.Key
}

type point struct {
	second uint32
	bucket int32
	n      float32
}

// Add counts the requests of an export at its end. Exports can come in any order.
func (s *Store) Add(x *tally.Export) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.series == nil {
		s.series, s.created = map[identity]*[]point{}, x.Since
	}
	second := uint32(x.Until.Add(time.Second - 1).Unix())
	add := func(signal tally.Signal, k tally.Key, buckets ...tally.Bucket) {
		k.Group, k.Node, k.Revision = x.Group, x.Node, x.Revision
		points := s.series[identity{signal, k}]
		if points == nil {
			points = new([]point)
			s.series[identity{signal, k}] = points
		}
		i := len(*points)
		for i > 0 && (*points)[i-1].second > second {
			i--
		}
		for _, b := range buckets {
			*points = slices.Insert(*points, i, point{second, int32(b.Index), float32(b.N)})
		}
	}
	for _, r := range x.Responses {
		add(tally.Responses, r.Key, r.Latency...)
	}
	for _, c := range x.Irregular {
		add(tally.ExplainedResponses, c.Key, tally.Bucket{N: uint64(c.N)})
	}
}

// Sum implements tally.Store.
func (s *Store) Sum(_ context.Context, sel tally.Selection) (sums []tally.Sum, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, points := range s.series {
		if id.signal != sel.Signal || !sel.Selects(id.Group, id.Node) {
			continue
		}
		sender, isSender := sel.Sender(id.Key, true)
		key, isPlace := sel.Place(id.Key)
		key.Group, key.Node, key.Revision = sender.Group, sender.Node, sender.Revision
		after := func(t time.Time) int {
			return sort.Search(len(*points), func(i int) bool { return int64((*points)[i].second) > t.Unix() })
		}
		for step := 0; isSender && isPlace && step+1 < len(sel.Edges); step++ {
			if within := (*points)[after(sel.Edges[step]):after(sel.Edges[step+1])]; len(within) > 0 {
				sum := sumOf(within, sel.Latency)
				sum.Key, sum.Step = key, step
				sums = append(sums, sum)
			}
		}
	}
	return sums, nil
}

func sumOf(points []point, latency bool) (sum tally.Sum) {
	low, high := points[0].bucket, points[0].bucket
	for _, p := range points {
		sum.N, low, high = sum.N+float64(p.n), min(low, p.bucket), max(high, p.bucket)
	}
	if latency {
		buckets := make([]float64, high-low+1)
		for _, p := range points {
			buckets[p.bucket-low] += float64(p.n)
		}
		sum.Latency = &histogram.FloatHistogram{
			Schema: 3, Count: sum.N, PositiveBuckets: buckets, PositiveSpans: []histogram.Span{{Offset: low + 1, Length: uint32(len(buckets))}},
		}
	}
	return sum
}

// SeenSenders implements tally.Store.
func (s *Store) SeenSenders() iter.Seq[tally.Key] { return s.SeenKeys(tally.Responses) }

// Products implements tally.Store. It knows none.
func (s *Store) Products(_, _ time.Time) iter.Seq[tally.Product] {
	return slices.Values[[]tally.Product](nil)
}

// FirstExport implements tally.Store. It does not know.
func (*Store) FirstExport(func(binnacle.Group, binnacle.NodeID) bool) time.Time { return time.Time{} }

// SeenKeys implements tally.Store.
func (s *Store) SeenKeys(signals ...tally.Signal) iter.Seq[tally.Key] {
	s.mu.Lock()
	defer s.mu.Unlock()
	var keys []tally.Key
	for id := range s.series {
		if slices.Contains(signals, id.signal) {
			keys = append(keys, id.Key)
		}
	}
	return slices.Values(keys)
}

// Created returns the start of the first export.
func (s *Store) Created() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.created
}

// SeenEndpoints implements tally.Store.
func (s *Store) SeenEndpoints(context.Context) (seen []tally.Key, _ error) {
	for k := range s.SeenKeys(tally.Responses) {
		seen = append(seen, tally.Key{Group: k.Group, Method: k.Method, Route: k.Route})
	}
	return seen, nil
}

// Since is Created, because nothing expires.
func (s *Store) Since() time.Time { return s.Created() }

// Traffic returns s.
func (s *Store) Traffic() tally.Store { return s }

// Elsewhere returns nothing, because there is no other store.
func (*Store) Elsewhere(_, _ time.Time) [][2]time.Time { return nil }

// Resolution is the same for all times.
func (*Store) Resolution(time.Time) time.Duration { return tally.Step }

// Reported returns zero, because no export is expected.
func (*Store) Reported(func(binnacle.Group, binnacle.NodeID) bool) (whole, shown time.Time) {
	return time.Time{}, time.Time{}
}

// IncompleteSince returns zero, for the same reason.
func (*Store) IncompleteSince(binnacle.Group) time.Time { return time.Time{} }

// Interval returns zero, for the same reason.
func (*Store) Interval(binnacle.NodeID) time.Duration { return 0 }

// Deliveries returns nothing, for the same reason.
func (*Store) Deliveries() []tally.Delivery { return nil }

// Runs implements tally.Store.
func (*Store) Runs(time.Time) []tally.Run { return nil }

// Gaps returns nothing, because no export is lost.
func (*Store) Gaps(_, _ time.Time) []tally.Gap { return nil }

// AddGap fails, for the same reason.
func (*Store) AddGap(tally.Gap) error { return errors.ErrUnsupported }

// Unexpected implements tally.Store.
func (*Store) Unexpected() uint64 { return 0 }

// Sync has nothing to do, because s has no files.
func (*Store) Sync() error { return nil }

// Snapshot fails, because s has no files.
func (*Store) Snapshot(string) error { return errors.ErrUnsupported }

// CopyHistory fails, as Snapshot does.
func (*Store) CopyHistory(context.Context, string, tally.CopyLimits) (tally.CopyLacks, error) {
	return tally.CopyLacks{}, errors.ErrUnsupported
}

// Damage returns zeros, because s is never damaged.
func (*Store) Damage() (repaired, since time.Time) { return repaired, since }

// NoteStoredByPeer has nothing to do, because s is never absent.
func (*Store) NoteStoredByPeer(time.Time) {}

// Query finds no series.
func (*Store) Query(context.Context, string, time.Time) (promql.Vector, error) { return nil, nil }

// QueryRange finds no series.
func (*Store) QueryRange(context.Context, string, time.Time, time.Time, time.Duration) (promql.Matrix, error) {
	return nil, nil
}

// Addresses implements tally.Store. It knows none.
func (s *Store) Addresses() *addresses.Book { return new(addresses.Book) }
