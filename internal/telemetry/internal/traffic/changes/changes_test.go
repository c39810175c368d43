package changes

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// A Log must never name a later time than the oldest change, and is exact for recent versions.
func TestSince(t *testing.T) {
	var l Log
	var all []int64
	rng := rand.New(rand.NewPCG(1, 2))
	for now := range int64(5 * maxEntries) {
		oldest := now
		if rng.IntN(50) == 0 {
			oldest -= rng.Int64N(30)
		}
		l.Add(oldest)
		all = append(all, oldest)
		v := rng.IntN(len(all))
		got, want := l.Since(Version(v)), slices.Min(all[v:])
		isRecent := len(all)-v < maxEntries/4
		if got > want || (isRecent && got != want) {
			t.Fatalf("Since(%d) after %d changes: got %d; want %d", v, len(all), got, want)
		}
	}
	if got := l.Since(l.Version()); got != None || len(l.entries) > maxEntries {
		t.Errorf("got a change at %d and %d entries; want none and at most %d", got, len(l.entries), maxEntries)
	}
}
