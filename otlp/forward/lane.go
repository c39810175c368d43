package forward

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/storage/diskqueue"
)

const (
	// writeInterval is half of the second within which data must be on disk.
	writeInterval = 500 * time.Millisecond
	// spanWriteInterval is that of the log between managers, which lacks the spans that only an engine keeps.
	spanWriteInterval = 250 * time.Millisecond
)

// lane is the pipeline of one signal: a memory buffer, a disk queue and a sender.
type lane struct {
	signal signal
	log    *slog.Logger
	queue  *diskqueue.Queue
	remote remote
	report damage.Reporter

	buffer     *buffer
	pace       pace
	isUnsynced bool // only the goroutine that writes uses it

	written chan struct{} // holds one element after a write to the queue
	meters  laneMeters
	status  status

	// backlogEnd is the position before the latest write. The records before it have waited for a whole interval.
	backlogEnd atomic.Pointer[diskqueue.Position]
	retrying   atomic.Int32 // requests in flight that have failed before
}

// laneMeters count items of binnacle_forward_items_total by their result.
type laneMeters struct {
	sent     *metrics.Counter
	refused  *metrics.Counter // permanently, by the remote
	dropped  *metrics.Counter // because the queue was full
	overflow *metrics.Counter // the senders were faster than the writing
	torn     *metrics.Counter // in a part of the queue that cannot be read

	retries, damaged *metrics.Counter
}

func newLane(s signal, q *diskqueue.Queue, out remote, report damage.Reporter, log *slog.Logger, set *metrics.Set) *lane {
	l := &lane{signal: s, queue: q, remote: out, report: report, log: log.With("component", "forward", "signal", s.String()), written: make(chan struct{}, 1)}
	l.buffer = newBuffer()
	name := func(format string) string { return fmt.Sprintf(format, s) }
	items := func(result string) *metrics.Counter {
		return set.GetOrCreateCounter(fmt.Sprintf("binnacle_forward_items_total{signal=%q,result=%q}", s, result))
	}
	l.meters = laneMeters{
		sent: items("sent"), refused: items("refused"), dropped: items("dropped"), overflow: items("overflow"), torn: items("damaged"),
		retries: set.GetOrCreateCounter(name("binnacle_forward_retries_total{signal=%q}")),
		damaged: set.GetOrCreateCounter(name("binnacle_forward_damaged_segments_total{signal=%q}")),
	}
	set.GetOrCreateGauge(name("binnacle_forward_queue_bytes{signal=%q}"), func() float64 { _, n := q.Size(); return float64(n) })
	set.GetOrCreateGauge(name("binnacle_forward_memory_bytes{signal=%q}"), func() float64 { return float64(l.buffer.size()) })
	set.GetOrCreateGauge(name("binnacle_forward_queue_items{signal=%q}"), func() float64 { n, _ := q.Size(); return float64(n) })
	set.GetOrCreateGauge(name("binnacle_forward_lag_seconds{signal=%q}"), func() float64 { _, lag := l.status.get(); return lag.Seconds() })
	set.GetOrCreateGauge(name("binnacle_forward_refusing{signal=%q}"), func() float64 {
		if w, _ := l.status.get(); w.Refusing {
			return 1
		}
		return 0
	})
	return l
}

// enqueue accepts one request. If the memory buffer has no room, it drops and counts it.
func (l *lane) enqueue(items int, body []byte, err error) {
	l.enqueueUpTo(dropAbove, items, body, err)
}

// enqueueChecked accepts a request that has passed check.
func (l *lane) enqueueChecked(items int, body []byte, err error) {
	l.enqueueUpTo(math.MaxInt, items, body, err)
}

func (l *lane) enqueueUpTo(limit, items int, body []byte, err error) {
	if items == 0 {
		return
	}
	if err != nil {
		l.meters.overflow.Add(items)
		l.status.lost("the manager could not encode the data: " + err.Error())
		return
	}
	if !l.buffer.add(record{uint32(items), body}, limit) {
		l.meters.overflow.Add(items)
		l.status.lost(l.pace.cause())
	}
}

// run writes and sends until ctx ends. It writes at an interval, and whenever a whole request has come together.
// Only the former syncs the queue.
func (l *lane) run(ctx context.Context) {
	var wg sync.WaitGroup
	l.backlogEnd.Store(new(l.queue.End()))
	wg.Go(func() { l.send(ctx) })
	interval := writeInterval
	if l.signal == tracesSignal {
		interval = spanWriteInterval
	}
	tick := time.NewTicker(interval)
	defer tick.Stop()
	filled := l.buffer.filled
	for ctx.Err() == nil {
		select {
		case <-filled:
			if !l.writeBatch() {
				filled = nil // A failed write is repeated at the interval.
			}
			continue
		case <-tick.C:
		case <-ctx.Done():
		}
		l.backlogEnd.Store(new(l.queue.End()))
		l.flush()
		filled = l.buffer.filled
	}
	wg.Wait()
}

// flush makes the requests durable that have been accepted so far.
func (l *lane) flush() {
	for end := l.buffer.end(); l.buffer.start() < end; {
		if !l.writeBatch() {
			break
		}
	}
	if !l.isUnsynced {
		return
	}
	l.isUnsynced = false
	l.pace.begin(usingDisk)
	err := l.queue.Sync()
	l.pace.begin(idle)
	if err != nil {
		l.log.Error("could not sync the forwarding queue; a power failure would lose its newest data", "err", err)
	}
}

// writeBatch moves the oldest requests in memory to the queue, as one record. If that fails, they stay in memory,
// and it returns false.
func (l *lane) writeBatch() bool {
	batch := l.buffer.firstBatch()
	if len(batch) == 0 {
		return true
	}
	l.pace.begin(compressing)
	packed := packAll(batch).encode()
	l.pace.begin(usingDisk)
	dropped, err := l.queue.Append(packed)
	l.pace.begin(idle)
	hadFailed := l.pace.noteResult(err)
	if dropped > 0 {
		l.meters.dropped.AddInt64(dropped)
		l.status.lost("the queue is full; see --forward-otlp-bytes")
		l.log.Warn("the forwarding queue is full: the oldest data was dropped", "items", dropped)
	}
	if err != nil {
		if !hadFailed {
			l.log.Error("could not write to the forwarding queue; will retry", "err", err)
		}
		return false
	}
	if hadFailed {
		l.log.Info("resumed writing to the forwarding queue")
	}
	l.isUnsynced = true
	l.buffer.remove(len(batch))
	notify(l.written)
	return true
}

// notify puts an element into a channel with room for one, unless it has one.
func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// release removes the records before next from the queue.
func (l *lane) release(next diskqueue.Position) {
	if err := l.queue.Release(next); err != nil {
		l.log.Warn("could not save the position in the forwarding queue; some data will be sent twice after a restart", "err", err)
	}
}

// dropped reports whether the queue has given up the record that ends at next.
func (l *lane) dropped(next diskqueue.Position) bool { return l.queue.Start().Compare(next) >= 0 }

// leaveOut reports a gap in the queue. A segment is kept aside and reported once.
func (l *lane) leaveOut(d *diskqueue.DamageError) {
	dir, name := filepath.Split(d.Path)
	aside := filepath.Join(dir, "corrupt", name)
	if _, err := os.Stat(aside); err == nil {
		return
	}
	l.meters.damaged.Inc()
	if err := damage.Keep(d.Path, aside); err != nil {
		l.log.Warn("could not preserve a damaged part of the forwarding queue", "file", d.Path, "err", err)
		aside = ""
	}
	l.report.Report(l.log, damage.Report{
		Store: "forward", File: filepath.Join(l.signal.String(), name), KeptAt: aside, Err: d.Err,
		Lost: fmt.Sprintf("%d points, spans or log records, and any other damaged data in that file, are not forwarded", d.Items),
	})
}
