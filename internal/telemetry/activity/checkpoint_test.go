package activity

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/storage/format"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// sampleCheckpoint has four nodes, one of each form. Each has served 5 requests of /a and /b, and made 5 calls.
func sampleCheckpoint(t testing.TB) []byte {
	b, err := os.ReadFile("testdata/checkpoints/version-4")
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestNewerCheckpoint wants a checkpoint of a newer version to stay where it is.
func TestNewerCheckpoint(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, checkpointFile)
	newer := []byte("binnacle-activity-5\nand what it holds")
	newer = binary.LittleEndian.AppendUint32(newer, crc32.Checksum(newer, castagnoli))
	if err := os.WriteFile(path, newer, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(openStore(t, countsIn(dir)), Options{Dir: dir}); !errors.Is(err, format.ErrNewer) {
		t.Errorf("Open: %v; want ErrNewer", err)
	}
	if _, err := os.Stat(path); err != nil {
		t.Error(err)
	}
}

// TestCheckpointsOfOlderVersions reads the files that sampleCheckpoint's state was
// written to by each version before this one, and goes on from there.
func TestCheckpointsOfOlderVersions(t *testing.T) {
	for _, version := range []string{"version-1", "version-2", "version-3", "version-4"} {
		t.Run(version, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { testOlderCheckpoint(t, version) }) })
	}
}

func testOlderCheckpoint(t *testing.T, version string) {
	b, err := os.ReadFile(filepath.Join("testdata", "checkpoints", version))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, oldCheckpointFile), b, 0o600); err != nil {
		t.Fatal(err)
	}
	at, forms := time.Unix(1_800_000_000, 0), []string{"exp", "explicit", "krakend", "delta"}
	time.Sleep(time.Until(at) + time.Second)
	a := open(t, Options{Dir: dir})
	stop := run(t, a)
	// What the file knows counts once; what comes now is new.
	for round, more := range []int{0, 3} {
		at = at.Add(10 * time.Second)
		testkit.Step(time.Until(at))
		for _, form := range forms {
			n := newFakeNode("n-" + form)
			n.form = form
			n.start = time.Unix(1_800_000_000, 0).Add(-time.Second)
			if form == "delta" {
				n.serve("/a", 200, more, 0.01)
				if more == 0 {
					continue
				}
				n.start = at.Add(-10 * time.Second)
			} else {
				n.serve("/a", 200, 5+more, 0.01)
				n.serve("/b", 503, 5, 1)
				n.call("b", 81, 200, 5, 0.2)
			}
			feed(t, a, managed(n.id, "default", 4), n.export(at))
			if got := a.keys.get(keyID{kind: kindNode, node: binnacle.NodeID(n.id)}).total; got != uint64(10+more) {
				t.Errorf("round %d, %s: got a total of %d; want %d", round, form, got, 10+more)
			}
		}
	}
	stop()
	if c := open(t, Options{Dir: dir}); total(c.Cluster(time.Minute)) != 52 || len(c.senders) != len(forms) || c.countedSince != a.countedSince {
		t.Fatalf("after a restart: got %d senders, and %+v", len(c.senders), c.Cluster(time.Minute))
	}
}

// TestDamagedCheckpoint cuts it at every byte and flips bits: it is put aside,
// never believed, and the manager starts.
func TestDamagedCheckpoint(t *testing.T) {
	b := sampleCheckpoint(t)
	for n := range b {
		if _, err := decodeCheckpoint(b[:n]); !errors.Is(err, errCheckpoint) {
			t.Fatalf("cut at %d of %d: got %v", n, len(b), err)
		}
	}
	for range 1000 {
		bad := append([]byte(nil), b...)
		bad[rand.IntN(len(bad))] ^= 1 << rand.IntN(8)
		if _, err := decodeCheckpoint(bad); !errors.Is(err, errCheckpoint) {
			t.Fatalf("a flipped bit: got %v", err)
		}
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, checkpointFile), b[:100], 0o600); err != nil {
		t.Fatal(err)
	}
	a := open(t, Options{Dir: dir})
	if len(a.senders) != 0 {
		t.Errorf("got %d senders of a damaged file", len(a.senders))
	}
	aside, _ := filepath.Glob(filepath.Join(dir, checkpointFile+".damaged-*"))
	if len(aside) != 1 {
		t.Errorf("put aside: got %v; want one file", aside)
	}
}

func FuzzCheckpoint(f *testing.F) {
	b := sampleCheckpoint(f)
	f.Add(b[len(checkpointMagic) : len(b)-4])
	f.Fuzz(func(t *testing.T, body []byte) {
		// No map is walked here: the fuzzer takes a changing order for news.
		c, err := decodeBody(1+len(body)%4, body)
		if err != nil {
			return
		}
		for _, r := range c.waiting {
			if h := r.all.native(); h.Schema > scale || h.Schema < scale-maxCoarser {
				t.Fatalf("a roll-up of schema %d", h.Schema)
			}
		}
	})
}

func FuzzState(f *testing.F) {
	c, err := decodeCheckpoint(sampleCheckpoint(f))
	if err != nil {
		f.Fatal(err)
	}
	a := open(f, Options{})
	a.adopt(&c.state)
	f.Add(a.in.State())
	f.Fuzz(func(t *testing.T, b []byte) {
		s, _ := decodeState(b) // What it has read before an error is used too.
		a := open(t, Options{MaxKeys: 10})
		a.adopt(&s)
		if again, err := decodeState(a.in.State()); err != nil || len(again.Totals) > min(len(s.Totals), 10) {
			t.Fatalf("got %d totals of %d, %v", len(again.Totals), len(s.Totals), err)
		}
	})
}
