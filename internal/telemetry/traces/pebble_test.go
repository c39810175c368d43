package traces

import (
	"context"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/internal/spantest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestPageCache fills the memtables, whose memory Pebble takes out of its cache,
// and wants a second search to read pages of the index from what is left.
func TestPageCache(t *testing.T) {
	s, now := newStore(t)
	r := rand.New(rand.NewPCG(1, 2))
	write(t, s, spantest.Gateway(r, 700, base))
	flush(t, s)
	if err := s.db.Flush(); err != nil {
		t.Fatal(err)
	}
	// Beside the hours that are searched.
	for i := range uint32(memTables * maxMemTable >> 20) {
		v := make([]byte, 1<<20)
		for j := range v {
			v[j] = byte(r.Uint32())
		}
		if err := s.db.Set(seqKey(1, kindBlock, i), v, pebble.NoSync); err != nil {
			t.Fatal(err)
		}
	}
	search := func() {
		t.Helper()
		q := Query{Service: "binnacle-gateway", Tags: map[string]string{"client.address": "nobody's"}, Start: base, End: now.Add(1 << 40)}
		if found, err := s.Search(t.Context(), q); err != nil || len(found) != 0 {
			t.Fatalf("got %d traces, %v; want none", len(found), err)
		}
	}
	search()
	before := s.db.Metrics().BlockCache.Hits
	search()
	if m := s.db.Metrics(); m.BlockCache.Hits == before || m.MemTable.Size < maxMemTable {
		t.Errorf("a second search: %d hits more, with %d bytes of memtables and %d of cache", m.BlockCache.Hits-before, m.MemTable.Size, m.BlockCache.Size)
	}
}

func TestThinTrafficKeepsTheMemTableSmall(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, _ := newStore(t)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- s.Run(ctx) }()
		const rounds, roundBytes = 24, 64 << 10
		for i := range uint32(rounds) {
			if err := s.db.Set(seqKey(1, kindBlock, i), make([]byte, roundBytes), pebble.NoSync); err != nil {
				t.Fatal(err)
			}
			testkit.Step(emptyEvery)
		}
		if got := s.db.Metrics().MemTable.Size; got >= rounds*roundBytes {
			t.Errorf("got %d bytes of memtables; want less than the %d that were written", got, rounds*roundBytes)
		}
		cancel()
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	})
}
