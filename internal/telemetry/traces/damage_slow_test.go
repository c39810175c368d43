//go:build slow && !race

package traces

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestDamageCostsItsFile damages one file of each kind at seeded places, and wants all
// traces of the others.
func TestDamageCostsItsFile(t *testing.T) {
	now := base
	whole := filepath.Join(t.TempDir(), "traces")
	at := func(dir string) func(*Options) { return func(o *Options) { o.Dir, o.Log = dir, nil } }
	s := openStore(t, vfs.Default, &now, at(whole))
	const files, each = 4, 5 // three tables and the log
	for i := range files * each {
		write(t, s, makeTraces(spec{service: "a", trace: byte(1 + i), id: 1}))
		flush(t, s)
		if (i+1)%each == 0 && i+1 < files*each {
			if err := s.db.Flush(); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	found := func(s *Store) (n int) {
		for i := range files * each {
			_, err := s.Trace(t.Context(), traceID(byte(1+i)))
			if err != nil && s.repairTables() > 0 {
				_, err = s.Trace(t.Context(), traceID(byte(1+i)))
			}
			if err == nil {
				n++
			}
		}
		return n
	}
	names, err := os.ReadDir(whole)
	if err != nil {
		t.Fatal(err)
	}
	ways := map[string]func(b []byte, rnd *rand.Rand) []byte{
		"gone": nil,
		"cut":  func(b []byte, rnd *rand.Rand) []byte { return b[:len(b)/4+rnd.IntN(len(b)/2+1)] },
		"overwritten": func(b []byte, rnd *rand.Rand) []byte {
			used := len(strings.TrimRight(string(b), "\x00"))
			for i, from := 0, rnd.IntN(max(used-64, 1)); i < min(64, used-from); i++ {
				b[from+i] ^= byte(1 + rnd.IntN(255))
			}
			return b
		},
	}
	for _, f := range names {
		if f.Name() == "LOCK" {
			continue
		}
		for name, way := range ways {
			for seed := range testkit.Bulk[uint64](4, 1) {
				dir := filepath.Join(t.TempDir(), "traces")
				if err := os.CopyFS(dir, os.DirFS(whole)); err != nil {
					t.Fatal(err)
				}
				path := filepath.Join(dir, f.Name())
				b, err := os.ReadFile(path)
				if err != nil {
					t.Fatal(err)
				}
				if err := os.Remove(path); err != nil {
					t.Fatal(err)
				}
				if way != nil {
					if err := os.WriteFile(path, way(b, rand.New(rand.NewPCG(seed, 4))), 0o600); err != nil {
						t.Fatal(err)
					}
				}
				var told []damage.Report
				s := openStore(t, vfs.Default, &now, at(dir), func(o *Options) { o.Damaged = func(r damage.Report) { told = append(told, r) } })
				least := files * each
				switch filepath.Ext(f.Name()) {
				case ".log":
					least -= each
				case ".sst":
					least -= 2 * each // two tables may have become one
				}
				got := found(s)
				for _, r := range told {
					if filepath.Ext(f.Name()) == ".sst" && r.File != f.Name() {
						t.Errorf("%s %s (seed %d): reported %v, which is whole", f.Name(), name, seed, r)
					}
				}
				if got < least {
					t.Errorf("%s %s (seed %d): %d traces are left; want %d at least; reported %v", f.Name(), name, seed, got, least, told)
				}
				// Damage of the last record looks like the end of a process that was killed.
				if got < files*each-1 && len(told) == 0 && name == "overwritten" {
					t.Errorf("%s %s (seed %d): %d of %d traces are left, and nobody was told", f.Name(), name, seed, got, files*each)
				}
				if err := s.Close(); err != nil {
					t.Fatal(err)
				}
				told = nil
				s = openStore(t, vfs.Default, &now, at(dir), func(o *Options) { o.Damaged = func(r damage.Report) { told = append(told, r) } })
				if again := found(s); again != got || len(told) > 0 {
					t.Errorf("%s %s (seed %d): the next start has %d traces and reports %v; want %d and nothing", f.Name(), name, seed, again, told, got)
				}
			}
		}
	}
}
