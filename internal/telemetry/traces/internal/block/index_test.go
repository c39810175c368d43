package block

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/internal/spantest"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// lookUpAll returns the rows of a block that its index lets through.
func lookUpAll(t testing.TB, x Index, n int, m *Matcher) RowSet {
	t.Helper()
	r := RowSet{n: n}
	for _, h := range m.terms {
		page := x.Pages[0]
		if len(x.Pages) > 1 {
			page = x.Pages[pageOf(h)]
		}
		if err := r.FilterTerm(page, h); err != nil {
			t.Fatal(err)
		}
	}
	r.filterDurations(x.Durations, durationClass(m.minDuration), durationClass(m.maxDuration))
	return r
}

func TestIndexFalsePositives(t *testing.T) {
	b := New()
	add(b, spantest.Gateway(rand.New(rand.NewPCG(1, 2)), 1000, spantest.Base))
	x := NewIndex(b)
	wrong := 0
	for i := range 10_000 {
		m := NewMatcher(Query{Tags: map[string]string{"nobody": fmt.Sprint(i)}})
		if may := lookUpAll(t, x, len(b.spans), m); !may.Empty() {
			wrong++
		}
	}
	t.Logf("%d bytes for %d spans, %d of 10,000 wrong", x.Size(), len(b.spans), wrong)
	if wrong > 200 {
		t.Errorf("%d of 10,000 absent attributes pass; want at most 200", wrong)
	}
}

func TestDurationClass(t *testing.T) {
	last := byte(0)
	for d := uint64(1); d < 1<<62; d += 1 + d/40 {
		c := durationClass(d)
		if c < last {
			t.Fatalf("class of %d is %d; of less %d", d, c, last)
		}
		if below := durationClass(d - d/7); d > 2000 && d < 1<<40 && below == c {
			t.Fatalf("%d and %d are both of class %d", d, d-d/7, c)
		}
		last = c
	}
}

// FuzzLookUp reads pages that nobody wrote.
func FuzzLookUp(f *testing.F) {
	b := New()
	add(b, spantest.Gateway(rand.New(rand.NewPCG(1, 2)), 40, spantest.Base))
	h := operationTerm("binnacle-gateway", "GET")
	f.Add(NewIndex(b).Pages[0], h, uint16(len(b.spans)))
	f.Add([]byte{0, 1, 1, 2, 3, 4, 2, postingExcept, 5}, uint64(0x04030201), uint16(70))
	f.Fuzz(func(t *testing.T, page []byte, h uint64, n uint16) {
		r := RowSet{n: int(n)}
		before := r.n
		if err := r.FilterTerm(page, h); err != nil && (r.words != nil || r.n != before) {
			t.Fatal("a malformed page decided something")
		}
		r.filterDurations(page, 3, 200)
		for row := r.n; row < r.n+130; row++ {
			if r.words != nil && r.has(row) {
				t.Fatalf("row %d of %d", row, r.n)
			}
		}
	})
}

// TestNarrow: rows that the columns of a tag rule out are those that have it not,
// with keys that stand twice and values of several types.
func TestNarrow(t *testing.T) {
	td := ptrace.NewTraces()
	rs := td.ResourceSpans().AppendEmpty()
	rs.Resource().Attributes().PutStr("service.name", "a")
	spans := rs.ScopeSpans().AppendEmpty().Spans()
	for i := range 3 * fewRows {
		sp := spans.AppendEmpty()
		sp.SetTraceID(pcommon.TraceID{1, byte(i >> 8), byte(i)})
		sp.SetSpanID(pcommon.SpanID{1})
		sp.SetStartTimestamp(pcommon.Timestamp(spantest.Base.UnixNano()))
		switch i % 5 {
		case 0:
			sp.Attributes().PutStr("k", fmt.Sprint(i))
		case 1:
			sp.Attributes().PutInt("k", int64(i))
		case 2:
			sp.Attributes().PutDouble("k", float64(i)+0.5)
		case 3: // pdata has no way to put a key twice but this
			sp.Attributes().PutStr("k", fmt.Sprint(i))
			sp.Attributes().PutStr("K", fmt.Sprint(i+1))
		}
		sp.Attributes().PutStr("other", fmt.Sprint(i%2))
	}
	body, err := ptraceotlp.NewExportRequestFromTraces(td).MarshalProto()
	if err != nil {
		t.Fatal(err)
	}
	key := []byte{1<<3 | 2, 1, 'K'}
	if !bytes.Contains(body, key) {
		t.Fatal("BUG: the key is not where it is changed")
	}
	var tr wire.Traces
	if err := tr.Read(bytes.ReplaceAll(body, key, []byte{1<<3 | 2, 1, 'k'}), wire.Limits{Elements: 1 << 20, Attributes: 10, Depth: 1}); err != nil {
		t.Fatal(err)
	}
	b := New()
	b.Append(&tr)
	o, err := Open(Encode(nil, b))
	if err != nil {
		t.Fatal(err)
	}
	for i := range 3*fewRows + 2 {
		for _, value := range []string{fmt.Sprint(i), fmt.Sprint(float64(i) + 0.5)} {
			m := NewMatcher(Query{Service: "a", Tags: map[string]string{"k": value, "other": fmt.Sprint(i % 2)}})
			var want, got []string
			b.Search(m, func(id pcommon.TraceID, _ uint64) { want = append(want, id.String()) })
			if err := o.Search(m, RowSet{n: o.spans}, func(id pcommon.TraceID, _ uint64) { got = append(got, id.String()) }); err != nil {
				t.Fatal(err)
			}
			if !slices.Equal(got, want) {
				t.Fatalf("k=%s: got %v; want %v", value, got, want)
			}
		}
	}
}
