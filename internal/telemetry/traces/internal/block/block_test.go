package block

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/internal/spantest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// fullSpans is the size of a block that the store has filled.
const fullSpans = 16 << 10

func add(b *Block, td ptrace.Traces) (invalid int) {
	spantest.OnWire(td, func(t *wire.Traces) { invalid = b.Append(t) })
	return invalid
}

// all returns every span of a block as pdata.
func all(b *Block) ptrace.Traces {
	td := ptrace.NewTraces()
	for i := range b.spans {
		rs := td.ResourceSpans().AppendEmpty()
		b.fillResource(rs, b.spans[i].resource)
		ss := rs.ScopeSpans().AppendEmpty()
		b.fillScope(ss, b.spans[i].scope)
		b.fillSpan(ss.Spans().AppendEmpty(), i)
	}
	return td
}

func TestBlockRoundTrip(t *testing.T) {
	for seed := range testkit.Bulk[uint64](200, 40) {
		r := rand.New(rand.NewPCG(seed, 0))
		var in []ptrace.Traces
		b := New()
		for range 1 + r.IntN(3) {
			td := spantest.Random(r)
			in = append(in, td)
			if n := add(b, td); n != 0 {
				t.Fatalf("seed %d: %d spans invalid", seed, n)
			}
		}
		want := spantest.Canonical(t, in...)
		if got := spantest.Canonical(t, all(b)); !slices.Equal(got, want) {
			t.Fatalf("seed %d: filled block differs\n got %v\nwant %v", seed, got, want)
		}
		back, err := Decode(Encode(nil, b))
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if got := spantest.Canonical(t, all(back)); !slices.Equal(got, want) {
			t.Fatalf("seed %d: block read back differs\n got %v\nwant %v", seed, got, want)
		}
	}
}

func TestBlockSharesGroups(t *testing.T) {
	b := New()
	r := rand.New(rand.NewPCG(1, 1))
	for range 10 {
		add(b, spantest.Gateway(r, 5, spantest.Base))
	}
	if len(b.resources) != 1 || len(b.scopes) != 1 {
		t.Errorf("ten batches of one process: got %d resources, %d scopes; want one each", len(b.resources), len(b.scopes))
	}
}

func TestBlockRefusesInvalid(t *testing.T) {
	b := New()
	td := spantest.Gateway(rand.New(rand.NewPCG(1, 1)), 1, spantest.Base)
	spans := td.ResourceSpans().At(0).ScopeSpans().At(0).Spans()
	spans.At(1).SetTraceID(pcommon.TraceID{})
	spans.At(2).SetSpanID(pcommon.SpanID{})
	if got := add(b, td); got != 2 || len(b.spans) != 1 {
		t.Errorf("append: got %d invalid, %d kept; want 2, 1", got, len(b.spans))
	}
}

func TestDecodeRefusesDamage(t *testing.T) {
	b := New()
	add(b, spantest.Random(rand.New(rand.NewPCG(3, 3))))
	good := Encode(nil, b)
	for n := range good {
		if _, err := Decode(good[:n]); err == nil {
			t.Fatalf("block cut after %d of %d bytes was read", n, len(good))
		}
	}
	for i := range good { // must not panic; that it reads is not excluded
		bad := bytes.Clone(good)
		bad[i] ^= 0x55
		Decode(bad)
	}
}

// TestStoredAgainstBlock: reading a part of the columns gives what reading all
// of them gives.
func TestStoredAgainstBlock(t *testing.T) {
	for seed := range testkit.Bulk[uint64](100, 20) {
		r := rand.New(rand.NewPCG(seed, 1))
		b := New()
		for range 1 + r.IntN(4) {
			add(b, spantest.Random(r))
		}
		o, err := Open(Encode(nil, b))
		if err != nil {
			t.Fatal(err)
		}
		for id := range b.traceIdx {
			want, got := newAssembly(ptrace.NewTraces()), newAssembly(ptrace.NewTraces())
			part, err := o.Pick(id)
			if err != nil {
				t.Fatal(err)
			}
			want.add(b, id)
			got.add(part, id)
			want.finish()
			got.finish()
			if got, want := spantest.Canonical(t, got.td), spantest.Canonical(t, want.td); !slices.Equal(got, want) {
				t.Fatalf("seed %d, trace %s\n got %v\nwant %v", seed, id, got, want)
			}
		}
		if part, err := o.Pick(spantest.TraceID(77)); part != nil || err != nil {
			t.Errorf("a trace that is not there: got %v, %v", part, err)
		}
		for range 50 {
			q := wildQuery(r)
			m := NewMatcher(q)
			type hit struct {
				id    pcommon.TraceID
				start uint64
			}
			byHit := func(a, b hit) int { return cmp.Or(bytes.Compare(a.id[:], b.id[:]), cmp.Compare(a.start, b.start)) }
			var want, got []hit
			b.Search(m, func(id pcommon.TraceID, start uint64) { want = append(want, hit{id, start}) })
			if err := o.Search(m, RowSet{n: o.spans}, func(id pcommon.TraceID, start uint64) { got = append(got, hit{id, start}) }); err != nil {
				t.Fatal(err)
			}
			slices.SortFunc(want, byHit)
			slices.SortFunc(got, byHit)
			if !slices.Equal(got, want) {
				t.Fatalf("seed %d, %+v: got %d hits; want %d", seed, q, len(got), len(want))
			}
		}
	}
}

// wildQuery asks for something that spantest.Random may have made.
func wildQuery(r *rand.Rand) (q Query) {
	if r.IntN(3) == 0 {
		q.Service = fmt.Sprint("service", r.IntN(4))
	}
	if r.IntN(3) == 0 {
		q.Operation = fmt.Sprint("s", r.IntN(6))
	}
	if r.IntN(4) == 0 {
		q.MinDuration = time.Duration(r.Int64N(1e9))
	}
	q.Tags = map[string]string{}
	for range r.IntN(3) {
		switch r.IntN(6) {
		case 0:
			q.Tags["error"] = fmt.Sprint(r.IntN(2) == 0)
		case 1:
			q.Tags["span.kind"] = []string{"server", "client"}[r.IntN(2)]
		case 2:
			q.Tags["otel.scope.name"] = "scope0"
		case 3:
			q.Tags[fmt.Sprint("s", r.IntN(5))] = []string{"true", "false", "", "[]", "{}"}[r.IntN(5)]
		default:
			q.Tags[fmt.Sprint("s", r.IntN(5))] = fmt.Sprint("s", r.IntN(5))
		}
	}
	return q
}

func FuzzDecodeBlock(f *testing.F) {
	for seed := range uint64(3) {
		b := New()
		add(b, spantest.Random(rand.New(rand.NewPCG(seed, 9))))
		f.Add(Encode(nil, b))
		// zstd hides the columns from the fuzzer: give them bare, too.
		f.Add(bareBlock(b))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) > 4<<10 {
			return // says nothing new, and checkReadable takes its time
		}
		o, err := Open(data)
		if err != nil {
			return
		}
		m := NewMatcher(Query{Tags: map[string]string{"s1": "s2", "error": "true"}})
		_ = o.Search(m, RowSet{n: o.spans}, func(pcommon.TraceID, uint64) {})
		b, err := o.Decode()
		if err != nil {
			return
		}
		checkReadable(t, b)
		for i := range o.traces {
			if _, err := o.decodeTraces(i); err != nil {
				t.Fatalf("trace %d of a block that was read: %v", i, err)
			}
		}
	})
}

// bareBlock encodes a block without compression.
func bareBlock(b *Block) []byte {
	o, err := Open(Encode(nil, b))
	if err != nil {
		panic(err)
	}
	out := []byte(blockMagic)
	for _, n := range []int{o.spans, o.traces, o.strings, len(o.groups), len(o.ids)} {
		out = binary.AppendUvarint(out, uint64(n))
	}
	out = append(out, o.ids...)
	var frames []byte
	for _, f := range o.frames {
		data, err := f.inflate(new([]byte))
		if err != nil {
			panic(err)
		}
		frames = append(frames, data...)
		out = binary.AppendUvarint(binary.AppendUvarint(out, uint64(len(data))), uint64(len(data)))
	}
	return append(out, frames...)
}

// checkReadable touches all of a block and sees it survive another round.
func checkReadable(t *testing.T, b *Block) {
	want := spantest.Canonical(t, all(b))
	if len(b.strs.list) == 0 {
		return // without spans it need not have strings
	}
	back, err := Decode(Encode(nil, b))
	if err != nil {
		t.Fatalf("a block that was read could not be read again: %v", err)
	}
	if got := spantest.Canonical(t, all(back)); !slices.Equal(got, want) {
		t.Fatalf("second round differs\n got %v\nwant %v", got, want)
	}
}

func TestSummaryRoundTrip(t *testing.T) {
	b := New()
	add(b, spantest.Gateway(rand.New(rand.NewPCG(1, 2)), 50, spantest.Base))
	want := summarize(b)
	got, err := decodeSummary(want.encode())
	if err != nil || !slices.Equal(got.ops, want.ops) || got.minStart != want.minStart || got.maxStart != want.maxStart || got.spans != 150 || !got.complete {
		t.Errorf("got %+v, %v\nwant %+v", got, err, want)
	}
}

func FuzzDecodeSummary(f *testing.F) {
	b := New()
	add(b, spantest.Gateway(rand.New(rand.NewPCG(1, 2)), 5, spantest.Base))
	s := summarize(b)
	f.Add(s.encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		s, err := decodeSummary(data)
		if err != nil {
			return
		}
		again, err := decodeSummary(s.encode())
		if err != nil || !slices.Equal(again.ops, s.ops) {
			t.Fatalf("round trip: got %+v, %v; want %+v", again, err, s)
		}
	})
}

func BenchmarkAppend(b *testing.B) {
	r := rand.New(rand.NewPCG(1, 2))
	load := spantest.NewLoad(r, 60)
	b.ReportAllocs()
	n := 0
	bl := New()
	for b.Loop() {
		t := load.Next(r)
		bl.Append(t)
		n += t.Spans()
		if len(bl.spans) >= fullSpans {
			bl = NewAfter(bl)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(n), "ns/span")
}

func BenchmarkEncode(b *testing.B) {
	bl := New()
	add(bl, spantest.Gateway(rand.New(rand.NewPCG(1, 2)), fullSpans/3, spantest.Base))
	b.ReportAllocs()
	var data []byte
	index := 0
	for b.Loop() {
		data = Encode(data[:0], bl)
		x := NewIndex(bl)
		index = x.Size()
	}
	spans := float64(len(bl.spans))
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/spans, "ns/span")
	b.ReportMetric(float64(len(data))/spans, "B/span")
	b.ReportMetric(float64(index)/spans, "indexB/span")
}

func BenchmarkDecode(b *testing.B) {
	bl := New()
	add(bl, spantest.Gateway(rand.New(rand.NewPCG(1, 2)), fullSpans/3, spantest.Base))
	data := Encode(nil, bl)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := Decode(data); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(len(bl.spans)), "ns/span")
}

// BenchmarkReadTrace opens a block that is in no cache and reads one trace.
func BenchmarkReadTrace(b *testing.B) {
	bl := New()
	add(bl, spantest.Gateway(rand.New(rand.NewPCG(1, 2)), fullSpans/3, spantest.Base))
	data := Encode(nil, bl)
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		o, err := Open(data)
		if err != nil {
			b.Fatal(err)
		}
		if part, err := o.Pick(bl.traces[i%len(bl.traces)]); err != nil || len(part.spans) != 3 {
			b.Fatal(err)
		}
	}
}

// BenchmarkSearchBlock opens a block that is in no cache and searches it.
func BenchmarkSearchBlock(b *testing.B) {
	bl := New()
	add(bl, spantest.Gateway(rand.New(rand.NewPCG(1, 2)), fullSpans/3, spantest.Base))
	data := Encode(nil, bl)
	m := NewMatcher(Query{
		Service: "binnacle-gateway", Operation: "GET /api/v1/resource3/{id}", MinDuration: time.Millisecond,
		Tags: map[string]string{"http.response.status_code": "502"},
	})
	b.ReportAllocs()
	for b.Loop() {
		o, err := Open(data)
		if err != nil {
			b.Fatal(err)
		}
		found := 0
		if err := o.Search(m, RowSet{n: o.spans}, func(pcommon.TraceID, uint64) { found++ }); err != nil || found == 0 {
			b.Fatal(found, err)
		}
	}
}

func decodeSummary(b []byte) (summary, error) {
	in := readSummary(b)
	var s summary
	s.minStart, s.maxStart = SummaryTimes(b)
	s.spans, s.complete = uint64(in.spans), in.complete
	for in.next() {
		s.ops = append(s.ops, opSummary{string(in.service), string(in.name), in.kind, in.op})
	}
	return s, in.r.Err
}

// TestCopyTraces: a copy says what the original does.
func TestCopyTraces(t *testing.T) {
	for seed := range testkit.Bulk[uint64](100, 20) {
		r := rand.New(rand.NewPCG(seed, 5))
		to := New()
		add(to, spantest.Random(r))
		want := spantest.Canonical(t, all(to))
		for range 2 {
			from := New()
			add(from, spantest.Random(r))
			keep := make([]bool, len(from.traces))
			for i := range keep {
				keep[i] = r.IntN(2) == 0
				if keep[i] {
					part := New()
					one := make([]bool, len(keep))
					one[i] = true
					part.CopyTraces(from, one)
					want = append(want, spantest.Canonical(t, all(part))...)
				}
			}
			to.CopyTraces(from, keep)
			whole := New()
			for i := range keep {
				keep[i] = true
			}
			whole.CopyTraces(from, keep)
			if got, want := spantest.Canonical(t, all(whole)), spantest.Canonical(t, all(from)); !slices.Equal(got, want) {
				t.Fatalf("seed %d: whole copy differs\n got %v\nwant %v", seed, got, want)
			}
		}
		slices.Sort(want)
		if got := spantest.Canonical(t, all(to)); !slices.Equal(got, want) {
			t.Fatalf("seed %d: got %d spans; want %d, or they differ", seed, len(got), len(want))
		}
	}
}
