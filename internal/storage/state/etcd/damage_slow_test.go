//go:build slow && !race

package etcd

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestDamage damages each file of a state with snapshots, at seeded places. Each
// start has to end by itself: with the state, or with ErrDamaged and what to do.
func TestDamage(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	whole := t.TempDir()
	s, _ := openTest(t, Options{Dir: whole})
	for i := range snapshotEvery + 200 {
		if _, err := s.Put(t.Context(), fmt.Sprintf("k/%d", i%700), make([]byte, 300)); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	damages := map[string]func(path string, b []byte, rnd *rand.Rand) error{
		"gone":    func(path string, _ []byte, _ *rand.Rand) error { return os.Remove(path) },
		"emptied": func(path string, _ []byte, _ *rand.Rand) error { return os.Truncate(path, 0) },
		"cut": func(path string, b []byte, rnd *rand.Rand) error {
			return os.Truncate(path, int64(len(b))/8+rnd.Int64N(int64(len(b))/2))
		},
		"overwritten": func(path string, b []byte, rnd *rand.Rand) error {
			for at := rnd.IntN(16 << 10); at < len(b); at += 16 << 10 {
				for i := at; i < min(at+64, len(b)); i++ {
					b[i] = byte(rnd.Uint32())
				}
			}
			return os.WriteFile(path, b, 0o600)
		},
	}
	err = fs.WalkDir(os.DirFS(whole), ".", func(file string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || d.Name() == "lock" || d.Name() == startRoomFile || strings.HasSuffix(file, ".tmp") { // They have no content.
			return err
		}
		for name, do := range damages {
			for seed := range testkit.Bulk[uint64](2, 1) {
				dir := t.TempDir()
				if err := os.CopyFS(dir, os.DirFS(whole)); err != nil {
					return err
				}
				path := filepath.Join(dir, file)
				b, err := os.ReadFile(path)
				if err != nil {
					return err
				}
				if err := do(path, b, rand.New(rand.NewPCG(seed, 3))); err != nil {
					return err
				}
				cmd := exec.CommandContext(t.Context(), self)
				cmd.Env = append(os.Environ(), "STATE_TEST_OPEN="+dir)
				var crash strings.Builder
				cmd.Stderr = &crash
				out, err := cmd.Output()
				if text := string(out); err != nil || !strings.HasPrefix(text, "opened:") && !strings.HasPrefix(text, "damaged:") {
					t.Errorf("%s %s (seed %d): %v: %s%.600s; want it opened or called damaged", file, name, seed, err, text, crash.String())
				}
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
