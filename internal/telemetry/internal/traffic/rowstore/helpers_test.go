package rowstore_test

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/views"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

const durations = "duration_seconds"

// A site is a store that can be reopened.
type site struct {
	*rowstore.DB
	t        *testing.T
	options  rowstore.Options
	damaged  []damage.Report
	follower *requestCounter
}

// requestCounter implements Follower.
type requestCounter struct{ n uint64 }

func (c *requestCounter) State() []byte { return binary.AppendUvarint(nil, c.n) }

func (*requestCounter) Hear(rowstore.Export, bool) {}

func (c *requestCounter) Count(x *rowstore.Update) {
	for _, inc := range x.List {
		if inc.AttrSet.Signal == tally.Responses {
			c.n += inc.Count()
		}
	}
}

func newSite(t *testing.T, change ...func(*rowstore.Options)) *site {
	s := &site{t: t}
	s.options = rowstore.Options{
		Dir: "/traffic", FS: vfs.NewCrashableMem(), Retention: 15 * 24 * time.Hour, History: 400 * 24 * time.Hour,
		Rollups: views.Checkpointer{}, MaxNames: 10_000, MaxExemplars: 100, MaxSamples: 1 << 20, Log: testkit.LogAt(t, slog.LevelWarn),
		Damaged: func(r damage.Report) { s.damaged = append(s.damaged, r) },
	}
	for _, f := range change {
		f(&s.options)
	}
	s.open()
	t.Cleanup(func() { s.check(s.Close()) })
	return s
}

func (s *site) querier() *views.Querier { return views.NewQuerier(s.DB, s.options.MaxSamples) }

func (s *site) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) open() {
	db, err := rowstore.Open(s.options)
	s.check(err)
	s.DB, s.follower = db, new(requestCounter)
	state, _, err := db.State()
	s.follower.n, _ = binary.Uvarint(state)
	if cmp.Or(err, db.RecallUnsaved(s.t.Context(), s.follower.Count)) != nil && !db.NeedsRepair() {
		s.t.Error("could not restore the follower")
	}
	db.Follow(s.follower, 100, 100)
}

// crash reopens the store with a percentage of what was not synced. With 100, the exports were acknowledged.
func (s *site) crash(kept int) {
	if kept == 100 {
		s.check(s.Sync())
	}
	left := s.options.FS.(*vfs.MemFS).CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: kept, RNG: rand.New(rand.NewPCG(1, 1))})
	s.check(s.Close())
	s.options.FS = left
	s.open()
}

// pass lets time go by, in a bubble.
func (s *site) pass(d time.Duration) {
	if d < time.Hour {
		testkit.Step(d)
	} else { // Pebble wakes ten times a second.
		s.check(s.Close())
		testkit.Step(d)
		s.open()
	}
	s.check(s.Maintain(s.t.Context()))
}

// A gateway is a process that counts requests.
type gateway struct {
	rowstore.Export
	form    increases.Form
	streams map[tally.Key]*increases.Point
	// team is an attribute that a Collector adds to each point, or "".
	team string
}

func newGateway(node string, process int) *gateway {
	ls := labels.FromStrings("job", "gateway", "group", "edge", "instance", node, "process", strconv.Itoa(process))
	return &gateway{
		Export:  rowstore.Export{Sender: rowstore.Sender{Labels: ls, Node: binnacle.NodeID(node), Group: "edge", Managed: true}, Revision: 1, Start: time.Now().UnixMilli()},
		streams: map[tally.Key]*increases.Point{},
	}
}

// serve counts a request whose duration is in a bucket of the finest scale.
func (g *gateway) serve(route string, status int, bucket int32) {
	k := tally.Key{Method: "GET", Route: route, Status: status, Outcome: binnacle.OutcomeOf(status, "")}
	g.count(k, bucket)
}

func (g *gateway) count(k tally.Key, bucket int32) {
	if g.streams[k] == nil {
		g.streams[k] = &increases.Point{Start: g.Start}
	}
	p := g.streams[k]
	p.Merge(&traffic.Value{Count: 1, Sum: uint64(1e6 * math.Exp2(float64(bucket)/256)), Scale: traffic.MaxScale, Offset: bucket, Buckets: []uint64{1}}, 1)
	for len(p.Buckets) > 160 {
		p.Coarsen(p.Scale - 1)
	}
}

// export returns a copy of g as it is now.
func (g *gateway) export() *gateway {
	x := &gateway{g.Export, g.form, map[tally.Key]*increases.Point{}, g.team}
	x.Time = time.Now().UnixMilli()
	for k, p := range g.streams {
		x.streams[k] = &increases.Point{Start: p.Start, Time: x.Time}
		x.streams[k].Set(&p.Value)
	}
	return x
}

func attrSetOf(k tally.Key) *rowstore.AttrSet {
	ls := labels.FromStrings(rowstore.NameLabel, durations, tally.LabelRoute, k.Route, tally.LabelStatus, strconv.Itoa(k.Status))
	ls = labels.NewBuilder(ls).Set("server_address", string(k.Backend)).Labels()
	return &rowstore.AttrSet{Labels: ls, Kind: rowstore.KindExponential, Micro: true, Meaning: rowstore.Meaning{Signal: tally.Responses, Key: k}}
}

func (s *site) write(x *gateway) {
	s.t.Helper()
	s.check(s.tryWrite(x))
}

func (s *site) tryWrite(x *gateway) (refused error) {
	err := s.Write(x.Export, func(w *rowstore.Writer) {
		for k, p := range x.streams {
			sent := attrSetOf(k)
			sent.Labels = labels.NewBuilder(sent.Labels).Set("team", x.team).Labels()
			attrSet, err := w.Intern(sent)
			if err == nil {
				_, err = w.Add(attrSet, x.form, p)
			}
			refused = cmp.Or(refused, err)
		}
	})
	return cmp.Or(err, refused)
}

// count returns the requests of a range by revision and status, and by node and route if asked.
func (s *site) count(signal tally.Signal, since, until time.Time, nodes, routes bool) map[tally.Key]float64 {
	s.t.Helper()
	sums, err := s.Sum(s.t.Context(), tally.Selection{
		Signal: signal, Edges: []time.Time{since, until}, Nodes: nodes, Endpoints: routes, Latency: signal == tally.Responses,
		Selects: func(binnacle.Group, binnacle.NodeID) bool { return true },
		Sender:  func(k tally.Key, _ bool) (tally.Key, bool) { return project(k, nodes, routes), true },
		Place:   func(k tally.Key) (tally.Key, bool) { return project(k, nodes, routes), true },
	})
	s.check(err)
	counts := map[tally.Key]float64{}
	for _, sum := range sums {
		counts[sum.Key] += sum.N
		if sum.Latency != nil && sum.Latency.ZeroCount != 0 {
			s.t.Errorf("%+v: %v requests are in no bucket", sum.Key, sum.Latency.ZeroCount)
		}
	}
	return counts
}

func project(k tally.Key, nodes, routes bool) tally.Key {
	to := tally.Key{Revision: k.Revision, Status: k.Status}
	if nodes {
		to.Node = k.Node
	}
	if routes {
		to.Route = k.Route
	}
	return to
}

func (s *site) total(since, until time.Time) (n float64) {
	s.t.Helper()
	for _, count := range s.count(tally.Responses, since, until, true, true) {
		n += count
	}
	return n
}

func (s *site) wantTotal(since, until time.Time, want float64) {
	s.t.Helper()
	if s.total(since, until) != want {
		s.t.Errorf("from %v to %v: got %v requests; want %v", since, until, s.total(since, until), want)
	}
}

// samples returns those of a range that are not zero, by their series and time.
func (s *site) samples(mint, maxt int64) map[string]*histogram.FloatHistogram {
	s.t.Helper()
	all := map[string]*histogram.FloatHistogram{}
	set := s.querier().Select(s.t.Context(), storage.SelectHints{Start: mint, End: maxt}, views.Samples, labels.MustNewMatcher(labels.MatchEqual, rowstore.NameLabel, durations))
	for set.Next() {
		for it := set.At().Iterator(nil); it.Next() != chunkenc.ValNone; {
			if at, h := it.AtFloatHistogram(nil); h.Count > 0 {
				all[fmt.Sprint(set.At().Labels(), at)] = h
			}
		}
	}
	s.check(set.Err())
	return all
}

// wantSamples compares the samples of a range with the points that were sent.
func (s *site) wantSamples(mint, maxt int64, sent []*gateway) {
	s.t.Helper()
	got := s.samples(mint, maxt)
	for _, x := range sent {
		if x.Time < mint || x.Time > maxt {
			continue
		}
		for k, p := range x.streams {
			var want histogram.FloatHistogram
			rowstore.ToHistogram(&want, &p.Value, attrSetOf(k))
			series := labels.NewBuilder(x.Labels)
			attrSetOf(k).Labels.Range(func(l labels.Label) { series.Set(l.Name, l.Value) })
			id := fmt.Sprint(series.Labels(), x.Time)
			if h := got[id]; h == nil || !h.Equals(&want) {
				s.t.Fatalf("%s, read from %d: got %v; want %v", id, mint, h, &want)
			}
			delete(got, id)
		}
	}
	if len(got) > 0 {
		s.t.Fatalf("got samples that were not sent: %v", slices.Sorted(maps.Keys(got))[0])
	}
}
