package forward

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/VictoriaMetrics/metrics"
)

// burstOf forwards spans of about a number of MiB, and returns how many.
func burstOf(t *testing.T, f *Forwarder, mib int) (spans int) {
	t.Helper()
	const perMiB = 4
	name := strings.Repeat("a", 1<<20/perMiB)
	for range mib * perMiB {
		forwardSpans(t, f, name)
	}
	return mib * perMiB
}

func awaitRoom(t *testing.T, b *Backlog) error {
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	return b.AwaitRoom(ctx, "traces")
}

func TestABurstIsWrittenWithoutWaitingForTheInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, set := newEngine(), metrics.NewSet()
		f, stop := start(t, Options{URL: "http://engine/otlp", Dir: t.TempDir(), Metrics: set}, e.wire)
		defer stop()
		began := time.Now()
		sent := 0
		for range 4 { // Together these exceed dropAbove.
			sent += burstOf(t, f, 20)
			if err := awaitRoom(t, f.Backlog("traces")); err != nil || time.Since(began) > 0 {
				t.Fatalf("got %v after %v; want room at once", err, time.Since(began))
			}
		}
		time.Sleep(time.Second)
		if got := items(set, tracesSignal, "sent"); got != uint64(sent) {
			t.Errorf("the engine has got %d spans; want %d", got, sent)
		}
	})
}

func TestAQueueThatCannotBeWrittenRefusesOnlyItsSignal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, set, dir := newEngine(), metrics.NewSet(), t.TempDir()
		f, stop := start(t, Options{URL: "http://engine/otlp", Dir: dir, Metrics: set}, e.wire)
		defer stop()
		queue := filepath.Join(dir, "traces")
		if err := os.Rename(queue, queue+".away"); err != nil {
			t.Fatal(err)
		}
		b := f.Backlog("metrics", "traces")
		sent := burstOf(t, f, 20)
		err := awaitRoom(t, b)
		const want = "the queue to remote storage has no room, because the manager cannot write to its disk (no such file or directory)"
		if err == nil || err.Error() != want {
			t.Errorf("got %v; want %q", err, want)
		}
		if b.IsFull("metrics") || f.Backlog("metrics").IsFull("traces") || b.Check("traces") != nil {
			t.Error("want only new requests with spans to wait, and only if their signal is named")
		}
		sent += burstOf(t, f, 21)
		if b.Check("traces") == nil {
			t.Error("a decoded request is taken although the buffer is nearly full")
		}
		if _, status := f.Status(); !strings.Contains(status.Unwritable, "cannot write") {
			t.Errorf("got the status %+v; want it to name the disk", status)
		}
		for range 30 { // These were checked before the buffer filled, and exceed dropAbove.
			b.QueueTraces(spans(strings.Repeat("a", 1<<20), 1))
			sent++
		}

		if err := os.Rename(queue+".away", queue); err != nil {
			t.Fatal(err)
		}
		if err := awaitRoom(t, b); err != nil {
			t.Errorf("after the repair: %v", err)
		}
		if _, status := f.Status(); status.Unwritable != "" {
			t.Errorf("after the repair, the status still says %q", status.Unwritable)
		}
		time.Sleep(time.Second)
		if got := items(set, tracesSignal, "sent"); got != uint64(sent) {
			t.Errorf("the engine has got %d spans; want %d", got, sent)
		}
	})
}

func TestPaceNamesWhatHasTakenTheTimeLately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p pace
		expect := func(compress, write time.Duration, want string) {
			t.Helper()
			for range 20 {
				p.begin(compressing)
				time.Sleep(compress)
				p.begin(usingDisk)
				time.Sleep(write)
			}
			if got := p.cause(); !strings.Contains(got, want) {
				t.Errorf("%v to compress and %v to write: got %q; want %q", compress, write, got, want)
			}
		}
		expect(100*time.Millisecond, 10*time.Millisecond, "too little CPU time")
		expect(10*time.Millisecond, time.Second, "disk is too slow")
		expect(300*time.Millisecond, 10*time.Millisecond, "too little CPU time")
	})
}
