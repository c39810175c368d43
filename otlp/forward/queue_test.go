package forward

import (
	"os"
	"testing"
)

// TestQueueOfTheFirstRelease opens a queue with requests of one, two and three
// items, of which the first was sent.
func TestQueueOfTheFirstRelease(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/queue-v1")); err != nil {
		t.Fatal(err)
	}
	q, err := openQueue(dir, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	defer q.Close()
	if items, _ := q.Size(); items != 5 {
		t.Errorf("got %d items; want 5", items)
	}
	for _, want := range []record{{2, []byte("two")}, {3, []byte("three")}} {
		data, next, err := q.Peek()
		if err != nil || string(data) != string(want.encode()) {
			t.Fatalf("got %q, %v; want %q", data, err, want.encode())
		}
		if err := q.Release(next); err != nil {
			t.Fatal(err)
		}
	}
}
