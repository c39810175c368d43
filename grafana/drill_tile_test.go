//go:build drill

package grafana

import (
	"crypto/subtle"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/oklog/ulid/v2"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/chunks"
	"github.com/prometheus/prometheus/tsdb/index"
)

// Times are Unix milliseconds.
const (
	firstHour = 946684800000 // when a synctest bubble begins
	hourMs    = 3600_000
	dayMs     = 24 * hourMs
)

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// tile writes the first hour of a store again and again, into a block for each day. Counters go on
// through a day. Each day has new processes and a new revision.
func tile(t *testing.T, from, to string, days int, wanted func(metric string) bool) {
	o := tsdb.DefaultOptions()
	o.OutOfOrderTimeWindow = hourMs
	db := must(tsdb.Open(from, nil, nil, o, nil))
	defer db.Close()
	db.DisableCompactions() // The TSDB's own would lose the log behind early blocks.
	q := must(db.Querier(firstHour+1, firstHour+hourMs))
	defer q.Close()
	var all []storage.Series
	for set := q.Select(t.Context(), true, nil, labels.MustNewMatcher(labels.MatchRegexp, "__name__", ".*")); set.Next(); {
		if l := set.At().Labels(); wanted(l.Get("__name__") + l.Get("__repeat_name__")) {
			all = append(all, set.At())
		}
	}
	blocks := make([]*dayBlock, days)
	for day := range blocks {
		blocks[day] = newDayBlock(t, to, day, all)
	}
	full := map[string][]int64{} // the times of full exports, by metric and process
	for _, s := range all {
		if l := s.Labels(); l.Has("__repeat_name__") {
			key := l.Get("__repeat_name__") + l.Get("__repeat_process__")
			for _, p := range pointsOf(s) {
				full[key] = append(full[key], int64(p.f))
			}
			full[key] = slices.Compact(full[key])
		}
	}
	for minute := range int64(60) {
		full["roll-up"] = append(full["roll-up"], firstHour+minute*60_000+2000)
	}
	for _, s := range all {
		l, hour := s.Labels(), pointsOf(s)
		idle := full[l.Get("__name__")+l.Get("process")]
		if name := l.Get("__name__"); strings.Contains(name, ":") && strings.HasSuffix(name, "_seconds") {
			idle = full["roll-up"]
		}
		var list []chunks.Meta
		for day, b := range blocks {
			if day == 0 || l.Has("__repeat_name__") {
				list = dayOf(l, hour, idle, int64(day)*dayMs)
			} else {
				for i := range list {
					nextDay(&list[i])
				}
			}
			b.add(l, list)
		}
	}
	for _, b := range blocks {
		b.close()
	}
}

type point struct {
	t int64
	f float64 // the count of a histogram, or a stale marker
	h *histogram.Histogram
}

func pointsOf(s storage.Series) (all []point) {
	for it := s.Iterator(nil); ; {
		var p point
		switch it.Next() {
		case chunkenc.ValFloat:
			p.t, p.f = it.At()
		case chunkenc.ValHistogram:
			if p.t, p.h = it.AtHistogram(nil); value.IsStaleNaN(p.h.Sum) {
				p.f = p.h.Sum
			} else {
				p.f = float64(p.h.Count)
			}
		default:
			check(it.Err())
			return all
		}
		all = append(all, p)
	}
}

// dayOf encodes 24 copies of an hour. A counter that began within the hour is also written at the idle times before that.
func dayOf(l labels.Labels, hour []point, idle []int64, shift int64) []chunks.Meta {
	if len(hour) == 0 {
		return nil
	}
	last := hour[len(hour)-1]
	goesOn := last.h != nil || strings.HasSuffix(l.Get("__name__"), "_total")
	for i, p := range hour {
		goesOn = goesOn && p.f >= hour[max(i-1, 0)].f
	}
	if goesOn {
		n, _ := slices.BinarySearch(idle, hour[0].t)
		hour = slices.Insert(hour, 0, make([]point, n)...)
		for i := range hour {
			if i < n {
				hour[i].t = idle[i]
			}
			if last.h != nil {
				hour[i].h = inLayout(hour[i].h, last.h)
			}
		}
	}
	var w chunkWriter
	var h histogram.Histogram
	for k := range int64(24) {
		for _, p := range hour {
			p.t += shift + k*hourMs
			switch {
			case l.Has("__repeat_name__"):
				p.f += float64(shift + k*hourMs)
			case goesOn && p.h == nil:
				p.f += float64(k) * last.f
			case goesOn:
				p.h.CopyTo(&h)
				h.Count, h.ZeroCount, h.Sum = h.Count+uint64(k)*last.h.Count, h.ZeroCount+uint64(k)*last.h.ZeroCount, h.Sum+float64(k)*last.h.Sum
				for i, n := range last.h.PositiveBuckets {
					h.PositiveBuckets[i] += k * n
				}
				p.h = &h
			}
			w.append(p)
		}
	}
	return w.list
}

// inLayout returns h, or zero for nil, with the buckets of a later sample.
func inLayout(h, later *histogram.Histogram) *histogram.Histogram {
	out, counts := later.Copy(), map[int32]int64{}
	out.Count, out.ZeroCount, out.Sum, out.CounterResetHint = 0, 0, 0, histogram.UnknownCounterReset
	if h != nil {
		out.Count, out.ZeroCount, out.Sum = h.Count, h.ZeroCount, h.Sum
		for it := h.PositiveBucketIterator(); it.Next(); {
			counts[(it.At().Index-1)>>max(h.Schema-later.Schema, 0)+1] += int64(it.At().Count)
		}
	}
	for it, i, before := later.PositiveBucketIterator(), 0, int64(0); it.Next(); i++ {
		n := counts[it.At().Index]
		out.PositiveBuckets[i], before = n-before, n
	}
	return out
}

// chunkWriter cuts chunks about as the TSDB does: at 120 samples, a kilobyte, or every two hours.
type chunkWriter struct {
	list []chunks.Meta
	app  chunkenc.Appender
}

func (w *chunkWriter) append(p point) {
	var before chunkenc.Appender // tells a new chunk whether it follows a reset
	if n := len(w.list) - 1; n < 0 || w.list[n].Chunk.NumSamples() == 120 || len(w.list[n].Chunk.Bytes()) > 1024 || w.list[n].MinTime/(2*hourMs) != p.t/(2*hourMs) {
		var c chunkenc.Chunk = chunkenc.NewXORChunk()
		if p.h != nil {
			c = chunkenc.NewHistogramChunk()
		}
		before = w.app
		w.list, w.app = append(w.list, chunks.Meta{Chunk: c, MinTime: p.t}), must(c.Appender())
	}
	if p.h == nil {
		w.app.Append(0, p.t, p.f)
	} else {
		c, recoded, app, err := w.app.AppendHistogram(before, 0, p.t, p.h, false)
		check(err)
		w.app = app
		if recoded {
			w.list[len(w.list)-1].Chunk = c
		} else if c != nil {
			w.list = append(w.list, chunks.Meta{Chunk: c, MinTime: p.t})
		}
	}
	w.list[len(w.list)-1].MaxTime = p.t
}

// nextDay moves a chunk by a day. Only its first sample has an absolute time, so it flips the bits in which that differs.
func nextDay(m *chunks.Meta) {
	var p point
	if it := m.Chunk.Iterator(nil); it.Next() == chunkenc.ValFloat {
		p.t, p.f = it.At()
	} else {
		p.t, p.h = it.AtHistogram(nil)
	}
	for _, p.t = range []int64{m.MinTime, m.MinTime + dayMs} {
		var w chunkWriter
		w.append(p)
		subtle.XORBytes(m.Chunk.Bytes(), m.Chunk.Bytes(), w.list[0].Chunk.Bytes())
	}
	m.MinTime, m.MaxTime = m.MinTime+dayMs, m.MaxTime+dayMs
}

type dayBlock struct {
	day    int
	dir    string
	meta   tsdb.BlockMeta
	index  *index.Writer
	chunks *chunks.Writer
}

func newDayBlock(t *testing.T, dir string, day int, all []storage.Series) *dayBlock {
	begin := firstHour + int64(day)*dayMs + 1
	b := &dayBlock{day: day, meta: tsdb.BlockMeta{ULID: ulid.Make(), Version: 1, MinTime: begin, MaxTime: begin + dayMs}}
	b.dir = filepath.Join(dir, b.meta.ULID.String())
	b.chunks = must(chunks.NewWriter(filepath.Join(b.dir, "chunks"), chunks.WithSegmentSize(64<<20)))
	b.index = must(index.NewWriter(t.Context(), filepath.Join(b.dir, "index")))
	symbols := map[string]bool{}
	for _, s := range all {
		b.labels(s.Labels()).Range(func(l labels.Label) { symbols[l.Name], symbols[l.Value] = true, true })
	}
	for _, s := range slices.Sorted(maps.Keys(symbols)) {
		check(b.index.AddSymbol(s))
	}
	return b
}

// labels keeps the order of series.
func (b *dayBlock) labels(l labels.Labels) labels.Labels {
	out := labels.NewBuilder(l)
	for _, name := range []string{"process", "__repeat_process__", "revision"} {
		if l.Has(name) {
			out.Set(name, fmt.Sprint(b.day+1, l.Get(name)))
		}
	}
	return out.Labels()
}

func (b *dayBlock) add(l labels.Labels, list []chunks.Meta) {
	check(b.chunks.WriteChunks(list...))
	check(b.index.AddSeries(storage.SeriesRef(b.meta.Stats.NumSeries), b.labels(l), list...))
	b.meta.Stats.NumSeries++
	for _, m := range list {
		b.meta.Stats.NumSamples += uint64(m.Chunk.NumSamples())
	}
}

func (b *dayBlock) close() {
	check(b.chunks.Close())
	check(b.index.Close())
	check(os.WriteFile(filepath.Join(b.dir, "meta.json"), must(json.Marshal(b.meta)), 0o600))
}
