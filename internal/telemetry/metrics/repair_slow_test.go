//go:build slow && !race

package metrics

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestDamagedBlock overwrites 64 bytes of a block at many places. The first query
// has to be answered with all that is whole, and the block to be named and kept.
func TestDamagedBlock(t *testing.T) {
	dir := t.TempDir()
	s, err := Open(Options{Dir: dir, Retention: 24 * time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	const series = 40
	for at := now.Add(-firstSample); !at.After(now); at = at.Add(5 * time.Minute) {
		md, ms := gateway("n-1")
		for n := range series {
			gauge(ms, "g", at, float64(at.Unix()%997), "n", string(rune('a'+n)))
		}
		write(t, s, node1, md)
	}
	if err := s.db.Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	// Samples of each five minutes, as PromQL sees them.
	count := func(s *Store) int {
		m, err := s.QueryRange(t.Context(), `count_over_time(g[5m])`, now.Add(-firstSample), now, 5*time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		n := 0
		for _, series := range m {
			for _, p := range series.Floats {
				n += int(p.F)
			}
		}
		return n
	}
	all := count(s)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	blocks, err := filepath.Glob(filepath.Join(dir, "01*"))
	if err != nil || len(blocks) == 0 {
		t.Fatalf("blocks: %v, %v", blocks, err)
	}
	block := filepath.Base(blocks[0])

	for _, file := range []string{"chunks/000001", "index", "meta.json", "tombstones"} {
		for _, seed := range testkit.Bulk([]uint64{0, 1, 2, 3, 4, 5}, []uint64{0, 3}) {
			rnd := rand.New(rand.NewPCG(seed, 1))
			dir := copyOf(t, dir)
			at := float64(seed) / 6
			spoil(t, filepath.Join(dir, block, file), at, rnd)
			var told []damage.Report
			s := openStore(t, reports(&told), func(o *Options) { o.Dir = dir })
			got := count(s)
			s.inspectBlocks(t.Context()) // what no query reads
			if len(told) == 0 || !strings.Contains(told[0].File, block) {
				t.Errorf("%s damaged at %.2f: reported %v; want the block %s", file, at, told, block)
				continue
			}
			if _, err := os.Stat(filepath.Join(told[0].KeptAt, file)); err != nil {
				t.Errorf("%s damaged at %.2f: the damaged block is not kept: %v", file, at, err)
			}
			// 64 bytes lie in two chunks of 24 samples at most; an index may be lost as a whole.
			if least := all - 3*24; file != "index" && got < least {
				t.Errorf("%s damaged at %.2f: %d of %d samples are read; want %d at least", file, at, got, all, least)
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			told = nil
			s = openStore(t, reports(&told), func(o *Options) { o.Dir = dir })
			s.inspectBlocks(t.Context())
			if again := count(s); len(told) > 0 || again != got {
				t.Errorf("%s damaged at %.2f: the next start reads %d samples and reports %v; want %d and nothing", file, at, again, told, got)
			}
		}
	}
}
