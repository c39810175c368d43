package relay

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func newSpool(t *testing.T, dir string, limit int64) *spool {
	t.Helper()
	s, err := openSpool(dir, limit, testkit.Log(t), newSpoolMetrics(metrics.NewSet()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.close)
	return s
}

// plain returns an export's body as it was made.
func plain(t testing.TB, e export) []byte {
	t.Helper()
	if e.encoding != "gzip" {
		return e.body
	}
	zr, err := gzip.NewReader(bytes.NewReader(e.body))
	if err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(zr)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func exportN(i int) export {
	return export{path: "/v1/metrics", contentType: "application/x-protobuf", revision: fmt.Sprint(i % 3),
		body: []byte(strings.Repeat(fmt.Sprintf("export %d, ", i), 1+i%200)), received: time.UnixMilli(int64(1e12 + i))}
}

// take takes all that waits.
func take(t testing.TB, s *spool) []spooled {
	var out []spooled
	for {
		e, ok := s.oldest()
		if !ok {
			return out
		}
		out = append(out, e)
		s.done(e)
	}
}

func TestSpoolKeepsOrderAndBytesOverRestarts(t *testing.T) {
	dir := t.TempDir()
	put, got := 0, 0
	for range 6 {
		s := newSpool(t, dir, MaxSpoolBytes)
		if n, _ := s.size(); n != put-got {
			t.Fatalf("waiting after a restart: got %d; want %d", n, put-got)
		}
		for range testkit.Size(500, 100) {
			if err := s.put(exportN(put), "n-1"); err != nil {
				t.Fatal(err)
			}
			put++
		}
		for range testkit.Size(300, 60) {
			e, ok := s.oldest()
			want := exportN(got)
			if !ok || !bytes.Equal(plain(t, e.export), want.body) || e.revision != want.revision || e.path != want.path || !e.received.Equal(want.received) || e.node != "n-1" {
				t.Fatalf("export %d: got %+v, %v", got, e, ok)
			}
			s.done(e)
			got++
		}
		if got%2 == 0 { // every other end is a crash
			s.close()
		}
	}
	s := newSpool(t, dir, MaxSpoolBytes)
	got += len(take(t, s))
	if put != got {
		t.Errorf("%d put, %d taken", put, got)
	}
	if n, b := s.size(); n != 0 || b != 0 {
		t.Errorf("when all is taken: got %d exports, %d bytes", n, b)
	}
	if left, _ := filepath.Glob(filepath.Join(dir, "*.seg")); len(left) != 0 {
		t.Errorf("when all is taken there is still %v", left)
	}
}

// TestSpoolOfTheFirstRelease opens a spool of three exports, of which one was sent.
func TestSpoolOfTheFirstRelease(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/spool-v1")); err != nil {
		t.Fatal(err)
	}
	got := take(t, newSpool(t, dir, MaxSpoolBytes))
	if len(got) != 2 || !bytes.Equal(got[0].body, exportN(1).body) || !bytes.Equal(got[1].body, exportN(2).body) {
		t.Errorf("got %+v; want exports 1 and 2", got)
	}
}

func TestSpoolDropsTheOldest(t *testing.T) {
	s := newSpool(t, t.TempDir(), 1<<20)
	body := make([]byte, 10_000)
	const n = 300
	for i := range n {
		rng := rand.New(rand.NewPCG(1, uint64(i)))
		for j := range body {
			body[j] = byte(rng.Uint32()) // gzip makes nothing of it
		}
		e := exportN(i)
		e.body = body
		if err := s.put(e, "n-1"); err != nil {
			t.Fatal(err)
		}
		if _, b := s.size(); b > 1<<20 {
			t.Fatalf("after %d: %d bytes", i, b)
		}
	}
	got := take(t, s)
	if len(got)+int(s.m.dropped.Get()) != n || len(got) < 80 {
		t.Errorf("%d kept and %d counted as dropped; want %d in all, most of the room used", len(got), s.m.dropped.Get(), n)
	}
	if first, last := got[0].received, got[len(got)-1].received; !last.Equal(exportN(n-1).received) || !first.Equal(exportN(n-len(got)).received) {
		t.Errorf("kept are %v to %v; want the newest", first, last)
	}
}

// TestSpoolCutAtAnyByte cuts a spool's only segment at each byte: what stands
// whole before the cut comes back, nothing else does, and it goes on.
func TestSpoolCutAtAnyByte(t *testing.T) {
	dir := t.TempDir()
	s := newSpool(t, dir, MaxSpoolBytes)
	const n = 5
	for i := range n {
		if err := s.put(exportN(i), "n-1"); err != nil {
			t.Fatal(err)
		}
	}
	s.close()
	files, _ := filepath.Glob(filepath.Join(dir, "*.seg"))
	whole, err := os.ReadFile(files[0])
	if err != nil || len(files) != 1 {
		t.Fatal(files, err)
	}
	for cut := range len(whole) {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, filepath.Base(files[0])), whole[:cut], 0o600); err != nil {
			t.Fatal(err)
		}
		s := newSpool(t, dir, MaxSpoolBytes)
		if err := s.put(exportN(n), "n-1"); err != nil {
			t.Fatal(err)
		}
		got := take(t, s)
		for i, e := range got {
			want := exportN(i)
			if i == len(got)-1 {
				want = exportN(n)
			}
			if !bytes.Equal(plain(t, e.export), want.body) {
				t.Fatalf("cut at %d of %d: export %d of %d is %q", cut, len(whole), i, len(got), plain(t, e.export))
			}
		}
		s.close()
	}
}

// TestSpoolTurnedBits damages single bytes: the record that is hit is lost and
// counted, and none comes back that was not written.
func TestSpoolTurnedBits(t *testing.T) {
	dir := t.TempDir()
	s := newSpool(t, dir, MaxSpoolBytes)
	const n = 20
	known := map[string]bool{}
	for i := range n {
		known[string(exportN(i).body)] = true
		if err := s.put(exportN(i), "n-1"); err != nil {
			t.Fatal(err)
		}
	}
	s.close()
	files, _ := filepath.Glob(filepath.Join(dir, "*.seg"))
	whole, err := os.ReadFile(files[0])
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(whole); i += 7 {
		dir := t.TempDir()
		b := slices.Clone(whole)
		b[i] ^= 0x41
		if err := os.WriteFile(filepath.Join(dir, filepath.Base(files[0])), b, 0o600); err != nil {
			t.Fatal(err)
		}
		s := newSpool(t, dir, MaxSpoolBytes)
		got, want := take(t, s), n-1
		if i < len(spoolFormat.Magic) {
			want = 0
		}
		if left, _ := s.size(); len(got) != want || int(s.m.damaged.Get()) != n-want || left != 0 {
			t.Errorf("byte %d: got %d exports, %d damaged, %d left; want %d, %d, 0", i, len(got), s.m.damaged.Get(), left, want, n-want)
		}
		for _, e := range got {
			if !known[string(plain(t, e.export))] {
				t.Errorf("byte %d: gave %q", i, e.body)
			}
		}
	}
}

func FuzzSpool(f *testing.F) {
	var b []byte
	b = append(b, spoolFormat.Magic...)
	f.Add(b, []byte{1, 2, 3})
	f.Add(append(b, make([]byte, 100)...), make([]byte, 20))
	f.Fuzz(func(t *testing.T, segment, cursor []byte) {
		dir := t.TempDir()
		os.WriteFile(filepath.Join(dir, "0000000000000001.seg"), segment, 0o600)
		os.WriteFile(filepath.Join(dir, spoolFormat.Cursor), cursor, 0o600)
		s, err := openSpool(dir, 1<<20, testkit.Log(t), newSpoolMetrics(metrics.NewSet()))
		if err != nil {
			t.Fatalf("a damaged spool must not keep the agent from working: %v", err)
		}
		defer s.close()
		if err := s.put(exportN(1), "n"); err != nil {
			t.Fatal(err)
		}
		got := take(t, s)
		if len(got) == 0 || !bytes.Equal(plain(t, got[len(got)-1].export), exportN(1).body) {
			t.Fatalf("%d exports came back; want the new one last", len(got))
		}
	})
}

func TestNextStep(t *testing.T) {
	now := time.Unix(1000, 0)
	at := func(s int) time.Time { return now.Add(time.Duration(s) * time.Second) }
	f := func(name string, w waiting, want step, until time.Time) {
		t.Helper()
		if got, u := nextStep(w, now); got != want || !u.Equal(until) {
			t.Errorf("%s: got %v until %v; want %v until %v", name, got, u, want, until)
		}
	}
	f("nothing", waiting{}, stepWait, time.Time{})
	f("live", waiting{live: true}, stepLive, time.Time{})
	f("live before an old backlog", waiting{live: true, backlog: true, since: at(-120)}, stepLive, time.Time{})
	f("a fresh backlog before live", waiting{live: true, backlog: true, since: at(-10)}, stepOld, time.Time{})
	f("an old backlog", waiting{backlog: true, since: at(-120)}, stepOld, time.Time{})
	f("an old backlog at its pace", waiting{backlog: true, since: at(-120), paceAt: at(1)}, stepWait, at(1))
	f("live in a pause of the backlog", waiting{live: true, backlog: true, since: at(-120), paceAt: at(1)}, stepLive, time.Time{})
	f("the manager is away", waiting{live: true, backlog: true, since: at(-10), retryAt: at(5)}, stepWait, at(5))
	f("a clock set back", waiting{live: true, backlog: true, since: at(500)}, stepOld, time.Time{})
}
