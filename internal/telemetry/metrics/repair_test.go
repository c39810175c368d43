package metrics

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/storage/format"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// spoil overwrites 64 bytes of the file at the given share of its length, zeros at
// the end not counted.
func spoil(t *testing.T, path string, at float64, rnd *rand.Rand) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	from := int(at * float64(len(bytes.TrimRight(b, "\x00"))))
	for i := from; i < min(from+64, len(b)); i++ {
		b[i] ^= byte(1 + rnd.IntN(255))
	}
	if err := os.Remove(path); err != nil { // a copy may be a link to it
		t.Fatal(err)
	}
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

// copyOf returns a copy of the store in dir.
func copyOf(t *testing.T, dir string) string {
	t.Helper()
	to := t.TempDir()
	if err := os.CopyFS(to, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	return to
}

// reports collects what a store says of damage.
func reports(into *[]damage.Report) func(*Options) {
	return func(o *Options) {
		o.Log = nil
		o.Retention = 24 * time.Hour
		o.Damaged = func(r damage.Report) { *into = append(*into, r) }
	}
}

// TestDamagedLog overwrites 64 bytes of the log at many places, which may cost the
// records that they hit only.
func TestDamagedLog(t *testing.T) {
	dir := t.TempDir()
	s, err := Open(Options{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	const all = 600
	for i := range all {
		md, ms := gateway("n-1")
		gauge(ms, "g", now.Add(time.Duration(i-all)*time.Second), float64(i))
		write(t, s, node1, md)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	// The series itself stands in the first records.
	for seed := range testkit.Bulk[uint64](12, 3) {
		rnd := rand.New(rand.NewPCG(seed, 2))
		dir, at := copyOf(t, dir), 0.1+0.8*rnd.Float64()
		if err := os.RemoveAll(filepath.Join(dir, "chunks_head")); err != nil {
			t.Fatal(err)
		}
		spoil(t, filepath.Join(dir, "wal", "00000000"), at, rnd)
		var told []damage.Report
		s := openStore(t, reports(&told), func(o *Options) { o.Dir = dir })
		vec, err := s.Query(t.Context(), `count_over_time(g[1h])`, now)
		if err != nil || len(vec) != 1 || vec[0].F < all-5 || vec[0].F == all {
			t.Errorf("damaged at %.2f: %v, %v; want %d samples but for up to five", at, vec, err, all)
		}
		if len(told) != 1 || told[0].File != "wal/00000000" {
			t.Errorf("damaged at %.2f: reported %v; want the segment", at, told)
		} else if _, err := os.Stat(told[0].KeptAt); err != nil {
			t.Errorf("the damaged segment is not kept: %v", err)
		}
	}
}

// TestLostSegments removes segments of the log, which cost what is in them only.
func TestLostSegments(t *testing.T) {
	dir := t.TempDir()
	for run := range 4 { // each start begins a segment
		s, err := Open(Options{Dir: dir})
		if err != nil {
			t.Fatal(err)
		}
		md, ms := gateway("n-1")
		gauge(ms, "g", now.Add(time.Duration(run-4)*time.Minute), 1, "run", strconv.Itoa(run))
		write(t, s, node1, md)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
	for gone := range 3 {
		dir := copyOf(t, dir)
		if err := os.Remove(filepath.Join(dir, "wal", fmt.Sprintf("%08d", gone))); err != nil {
			t.Fatal(err)
		}
		var told []damage.Report
		s := openStore(t, reports(&told), func(o *Options) { o.Dir = dir })
		vec, err := s.Query(t.Context(), `count(max_over_time(g[1h]))`, now)
		if err != nil || len(vec) != 1 || vec[0].F < 3 || len(told) != 1 {
			t.Errorf("segment %d gone: %v, %v, reported %v; want three series of four and one report", gone, vec, err, told)
		}
	}
}

// TestNewerFormat wants a store of a newer version to be left as it is.
func TestNewerFormat(t *testing.T) {
	whole := t.TempDir()
	keepBlocks(t, whole)
	for name, change := range map[string]func(t *testing.T, dir string){
		"store": func(t *testing.T, dir string) {
			if err := format.Write(dir, formatVersion+1); err != nil {
				t.Fatal(err)
			}
		},
		"block": func(t *testing.T, dir string) {
			metas, err := filepath.Glob(filepath.Join(dir, "01*", "meta.json"))
			if err != nil || len(metas) == 0 {
				t.Fatal(metas, err)
			}
			b, err := os.ReadFile(metas[0])
			if err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(metas[0], []byte(strings.Replace(string(b), `"version": 1`, `"version": 2`, 1)), 0o600); err != nil {
				t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := copyOf(t, whole)
			change(t, dir)
			before := filesOf(t, dir)
			if _, err := Open(Options{Dir: dir}); !errors.Is(err, format.ErrNewer) {
				t.Fatalf("Open: %v; want ErrNewer", err)
			}
			if after := filesOf(t, dir); strings.Join(after, " ") != strings.Join(before, " ") {
				t.Errorf("files before %v, after %v; want no change", before, after)
			}
		})
	}
}
