package diskqueue

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var testFormat = Format{Suffix: ".seg", Magic: "test\n", Order: binary.LittleEndian, Cursor: "cursor", CursorChecksum: true}

func open(t *testing.T, dir string, maxBytes int64) *Queue {
	t.Helper()
	q, err := Open(Options{Dir: dir, Format: testFormat, MaxBytes: maxBytes})
	must(t, err)
	t.Cleanup(func() { q.Close() })
	return q
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func add(t *testing.T, q *Queue, record string) int64 {
	t.Helper()
	dropped, err := q.Append([]byte(record))
	must(t, err)
	return dropped
}

func readAll(t *testing.T, q *Queue, at Position) (records []string, damaged int) {
	t.Helper()
	for {
		data, next, err := q.Read(at)
		if _, ok := errors.AsType[*DamageError](err); ok {
			damaged++
		} else if errors.Is(err, io.EOF) {
			return records, damaged
		} else {
			must(t, err)
			records = append(records, string(data))
		}
		at = next
	}
}

// TestAgainstASlice appends, releases, overflows, restarts and crashes at random.
func TestAgainstASlice(t *testing.T) {
	const maxBytes = 8000
	dir, rng := t.TempDir(), rand.New(rand.NewPCG(1, 2))
	q := open(t, dir, maxBytes)
	var want []string
	var dropped int64
	for step := range 1500 {
		appends := 30 + 45*(step/500%2) // the queue runs empty, then over, then empty
		switch n := rng.IntN(100); {
		case n < appends:
			record := fmt.Sprint(step, strings.Repeat("x", rng.IntN(150)))
			lost := add(t, q, record)
			want, dropped = append(want[lost:], record), dropped+lost
		case n < 97:
			data, next, err := q.Peek()
			if len(want) == 0 && errors.Is(err, io.EOF) {
				continue
			}
			if err != nil || len(want) == 0 || string(data) != want[0] {
				t.Fatalf("step %d: got %q, %v; want the first of %q", step, data, err, want)
			}
			must(t, q.Release(next))
			want = want[1:]
		case n < 98:
			must(t, q.Close())
			fallthrough
		default:
			q = open(t, dir, maxBytes)
		}
		var onDisk int64
		files, _ := filepath.Glob(filepath.Join(dir, "*.seg"))
		for _, f := range files {
			info, err := os.Stat(f)
			must(t, err)
			onDisk += info.Size()
		}
		if items, _ := q.Size(); items != int64(len(want)) || onDisk > maxBytes {
			t.Fatalf("step %d: got %d items in %d bytes; want %d in at most %d", step, items, onDisk, len(want), maxBytes)
		}
	}
	if dropped == 0 {
		t.Error("the queue never ran over")
	}
}

func TestPositionsOutliveTheirRecords(t *testing.T) {
	dir := t.TempDir()
	q := open(t, dir, 1<<20)
	slow := q.End()
	add(t, q, "a")
	fast := q.End()
	add(t, q, "b")
	f := func(at Position, want ...string) {
		t.Helper()
		if got, _ := readAll(t, q, at); !slices.Equal(got, want) {
			t.Errorf("from %v: got %q; want %q", at, got, want)
		}
	}
	f(slow, "a", "b")
	f(fast, "b")
	must(t, errors.Join(q.Release(q.End()), q.Release(slow), q.Close()))
	q = open(t, dir, 1<<20)
	add(t, q, "c")
	f(slow, "c")
	f(fast, "c")
}

func TestRecordLargerThanTheQueue(t *testing.T) {
	q := open(t, t.TempDir(), 100)
	add(t, q, "a")
	dropped := add(t, q, strings.Repeat("x", 100))
	if got, _ := readAll(t, q, Position{}); dropped != 1 || !slices.Equal(got, []string{"a"}) {
		t.Errorf("got %q, %d dropped; want only the large record dropped", got, dropped)
	}
}

func segmentOf(records ...string) []byte {
	b := []byte(testFormat.Magic)
	for _, r := range records {
		b = append(b, testFormat.encodeRecord([]byte(r))...)
	}
	return b
}

func openFiles(t *testing.T, segment, cursor []byte) *Queue {
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, testFormat.segmentName(1)), segment, 0o600))
	must(t, os.WriteFile(filepath.Join(dir, testFormat.Cursor), cursor, 0o600))
	return open(t, dir, 1<<20)
}

func TestDamageCostsWhatItHits(t *testing.T) {
	records := []string{"record 0", "record 1", "record 2", "record 3"}
	whole := segmentOf(records...)
	for i := len(testFormat.Magic); i < len(whole); i++ {
		hit := (i - len(testFormat.Magic)) / (headerBytes + len(records[0]))
		if got, _ := readAll(t, openFiles(t, whole[:i], nil), Position{}); !slices.Equal(got, records[:hit]) {
			t.Errorf("cut at %d: got %q; want %q", i, got, records[:hit])
		}
		flipped := slices.Clone(whole)
		flipped[i] ^= 0x10 // in a length, it points at the record after the next
		want := slices.Delete(slices.Clone(records), hit, hit+1)
		if got, damaged := readAll(t, openFiles(t, flipped, nil), Position{}); !slices.Equal(got, want) || damaged != 1 {
			t.Errorf("byte %d flipped: got %q, %d errors; want %q, 1", i, got, damaged, want)
		}
	}
}

func FuzzOpen(f *testing.F) {
	f.Add(segmentOf("a", "b"), testFormat.encodeCursor(Position{1, 7}))
	f.Add(make([]byte, 100), []byte{1, 2, 3})
	f.Fuzz(func(t *testing.T, segment, cursor []byte) {
		q := openFiles(t, segment, cursor)
		add(t, q, "new")
		if got, _ := readAll(t, q, Position{}); len(got) == 0 || got[len(got)-1] != "new" {
			t.Fatalf("got %q; want the new record last", got)
		}
	})
}
