package logqueue

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
)

func TestLinesArriveInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out, want bytes.Buffer
		q := New(&out, nil)
		both := io.MultiWriter(q, &want)
		for i := range 1000 {
			fmt.Fprintln(both, "line", i)
		}
		fmt.Fprintln(both, strings.Repeat("long", atomicWrite))
		fmt.Fprint(both, "unterminated")
		q.Close()
		if out.String() != want.String() {
			t.Errorf("got %d bytes; want all %d in order", out.Len(), want.Len())
		}
	})
}

func TestStalledReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		q := New(w, nil)
		const lines = 100_000
		line := strings.Repeat("x", 99) + "\n"
		for range lines {
			fmt.Fprint(q, line)
		}
		q.Close() // returns although nothing was read

		go func() {
			<-q.done
			w.Close()
		}()
		got, err := io.ReadAll(r)
		if err != nil {
			t.Fatal(err)
		}
		if len(got) > 2*maxBytes {
			t.Errorf("%d bytes were held; want at most %d", len(got), 2*maxBytes)
		}
		if written, dropped := strings.Count(string(got), line), int(q.dropped.Get()); written+dropped != lines {
			t.Errorf("%d lines were written and %d dropped; want %d in all", written, dropped, lines)
		}
	})
}
