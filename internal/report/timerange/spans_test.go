package timerange

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// TestSpansAreSetsOfSeconds compares each operation with the same one on bits, of which each is a second.
func TestSpansAreSetsOfSeconds(t *testing.T) {
	const seconds = 32
	random := rand.New(rand.NewPCG(1, 2))
	at := func(second int) time.Time { return time.Unix(int64(second), 0) }
	// draw also returns spans that are empty or reversed, and so have no second.
	draw := func() (all []Span, set uint64) {
		for range random.IntN(5) {
			since, until := random.IntN(seconds), random.IntN(seconds)
			all = append(all, Span{at(since), at(until)})
			for second := since; second < until; second++ {
				set |= 1 << second
			}
		}
		return all, set
	}
	spansOf := func(set uint64) (spans Spans) {
		has := func(second int) bool { return set&(1<<second) != 0 }
		for second := 0; second < seconds; second++ {
			since := second
			for has(second) {
				second++
			}
			if second > since {
				spans = append(spans, Span{at(since), at(second)})
			}
		}
		return spans
	}
	for range 2000 {
		a, inA := draw()
		b, inB := draw()
		check := func(operation string, got Spans, set uint64) {
			t.Helper()
			if want := spansOf(set); !slices.Equal(got, want) {
				t.Fatalf("%s of %v and %v: got %v; want %v", operation, a, b, got, want)
			}
		}
		check("Union", Union(slices.Concat(a, b)...), inA|inB)
		check("Within", Union(a...).Within(b...), inA&inB)
		check("Without", Union(a...).Without(b...), inA&^inB)
	}
}
