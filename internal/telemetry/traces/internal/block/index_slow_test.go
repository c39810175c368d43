//go:build slow && !race

package block

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/internal/spantest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestIndexLosesNothing asks blocks of everything that OTLP knows for what is in
// them, every attribute of every span in turn, and compares what is found through
// the index with what is found without it.
func TestIndexLosesNothing(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for _, batches := range []int{1, 5, 60} {
		b := New()
		for range batches {
			add(b, spantest.Random(r))
		}
		if batches == 60 {
			add(b, spantest.Gateway(r, 600, spantest.Base))
		}
		o, err := Open(Encode(nil, b))
		if err != nil {
			t.Fatal(err)
		}
		x := NewIndex(b)
		if many := len(b.spans) > smallSpans; many != (len(x.Pages) == indexPages) || many != (batches == 60) {
			t.Fatalf("%d batches, %d spans: %d pages", batches, len(b.spans), len(x.Pages))
		}
		passed, all, matches := 0, 0, 0
		ask := func(q Query) {
			m := NewMatcher(q)
			find := func(may RowSet) (out []string) {
				if err := o.Search(m, may, func(trace pcommon.TraceID, start uint64) {
					out = append(out, fmt.Sprint(trace, start))
				}); err != nil {
					t.Fatal(err)
				}
				return out
			}
			may := lookUpAll(t, x, o.spans, m)
			want, got := find(RowSet{n: o.spans}), find(may)
			if !slices.Equal(got, want) {
				t.Fatalf("%+v: %d matches through the index; want %d", q, len(got), len(want))
			}
			for row := range o.spans {
				all++
				if may.has(row) {
					passed++
				}
			}
			matches += len(want)
		}
		for i := 0; i < len(b.spans); i += 1 + len(b.spans)/testkit.Size(12, 2) {
			s := &b.spans[i]
			service := b.strs.list[b.resources[s.resource].service]
			q := Query{
				Service: service, Operation: b.strs.list[s.name], Tags: map[string]string{},
				MinDuration: time.Duration(s.duration()), MaxDuration: time.Duration(s.duration()),
			}
			ask(q)
			q.Operation = ""
			for _, a := range append(slices.Clone(b.attrsOf(s.attrs)), b.attrsOf(b.resources[s.resource].attrs)...) {
				q.Tags[b.strs.list[a.key]] = b.valueString(a)
				ask(q)
			}
			for tag, of := range derivedTags {
				ask(Query{Tags: map[string]string{tag: of(b, s)}})
				ask(Query{Tags: map[string]string{tag: "nothing"}})
			}
			ask(Query{Tags: map[string]string{"nobody": "nothing"}})
		}
		t.Logf("%5d spans: %d of %d rows let through for %d matches", len(b.spans), passed, all, matches)
	}
}
