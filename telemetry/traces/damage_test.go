package traces

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/state/damage"
	"github.com/binnacle-project/binnacle/state/format"
)

// damages are what disks, power failures and people do to files.
var damages = []struct {
	name string
	do   func([]byte) []byte // nil removes the file
}{
	{"missing", nil},
	{"emptied", func([]byte) []byte { return nil }},
	{"halved", func(b []byte) []byte { return b[:len(b)/2] }},
	{"flipped", func(b []byte) []byte {
		for i := len(b) / 3; i < len(b); i += 1 + len(b)/7 {
			b[i] ^= 0x10
		}
		return b
	}},
	{"zeroed", func(b []byte) []byte { clear(b[len(b)/2:]); return b }},
	{"garbage", func(b []byte) []byte {
		for i := range b {
			b[i] = byte(i*131 + 7)
		}
		return b
	}},
}

// TestDamagedFiles damages each file of a store, one at a time, and wants the
// store to open, to take spans and to answer, whatever is lost.
func TestDamagedFiles(t *testing.T) {
	now := base
	whole := t.TempDir()
	onDisk := func(dir string) func(*Options) {
		return func(o *Options) { o.Dir = dir; o.Log = nil }
	}
	s := openStore(t, vfs.Default, &now, onDisk(whole))
	for i := range 6 {
		write(t, s, makeTraces(spec{service: "a", trace: byte(1 + i), id: 1}))
		flush(t, s)
		if i == 2 {
			if err := s.db.Flush(); err != nil { // to a table
				t.Fatal(err)
			}
			now = now.Add(time.Hour)
		}
	}
	write(t, s, makeTraces(spec{service: "a", trace: 7, id: 1})) // waits to be merged
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	err := fs.WalkDir(os.DirFS(whole), ".", func(file string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || d.Name() == "LOCK" {
			return err
		}
		for _, dm := range damages {
			t.Run(strings.ReplaceAll(file, "/", ":")+" "+dm.name, func(t *testing.T) {
				dir := filepath.Join(t.TempDir(), "traces")
				if err := os.CopyFS(dir, os.DirFS(whole)); err != nil {
					t.Fatal(err)
				}
				p := filepath.Join(dir, file)
				b, err := os.ReadFile(p)
				if err != nil {
					t.Fatal(err)
				}
				if err := os.Remove(p); err != nil {
					t.Fatal(err)
				}
				if dm.do != nil {
					if err := os.WriteFile(p, dm.do(b), 0o600); err != nil {
						t.Fatal(err)
					}
				}
				s := openStore(t, vfs.Default, &now, onDisk(dir))
				write(t, s, makeTraces(spec{service: "a", trace: 99, id: 1}))
				if err := s.flush(); err != nil {
					t.Fatal(err)
				}
				if _, err := s.Trace(t.Context(), traceID(99)); err != nil {
					t.Errorf("a trace that came after the damage: %v", err)
				}
				found, err := s.Search(t.Context(), Query{Service: "a", Start: base.Add(-time.Hour), End: base.Add(5 * time.Hour), Limit: 50})
				if err != nil && s.repairTables() > 0 {
					found, err = s.Search(t.Context(), Query{Service: "a", Start: base.Add(-time.Hour), End: base.Add(5 * time.Hour), Limit: 50})
				}
				if err != nil || len(found) == 0 {
					t.Errorf("search: %d traces, %v; want what is left", len(found), err)
				}
				s.applyRetention()
			})
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestDamageCostsItsFile damages one file of each kind at seeded places, and wants all
// traces of the others.
func TestDamageCostsItsFile(t *testing.T) {
	testkit.Large(t)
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
			for seed := range testkit.Size[uint64](4, 1) {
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

// TestNewerFormat wants a store of a newer version to be left as it is.
func TestNewerFormat(t *testing.T) {
	now := base
	for name, raise := range map[string]func(dir string) error{
		"ours": func(dir string) error { return format.Write(dir, formatVersion+1) },
		"Pebble's": func(dir string) error {
			markers, err := filepath.Glob(filepath.Join(dir, "marker.format-version.*"))
			if err != nil || len(markers) != 1 {
				return fmt.Errorf("markers %v, %w", markers, err)
			}
			return os.Rename(markers[0], filepath.Join(dir, "marker.format-version.000099.999"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "traces")
			s := openStore(t, vfs.Default, &now, func(o *Options) { o.Dir = dir })
			write(t, s, makeTraces(spec{service: "a", trace: 1, id: 1}))
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			if err := raise(dir); err != nil {
				t.Fatal(err)
			}
			list := func() string {
				var all []string
				err := filepath.WalkDir(filepath.Dir(dir), func(p string, _ fs.DirEntry, err error) error { all = append(all, p); return err })
				if err != nil {
					t.Fatal(err)
				}
				return strings.Join(all, " ")
			}
			before := list()
			if _, err := Open(Options{Dir: dir}); !errors.Is(err, format.ErrNewer) {
				t.Errorf("Open: %v; want ErrNewer", err)
			}
			if after := list(); after != before {
				t.Errorf("files before %s, after %s; want no change", before, after)
			}
		})
	}
}
