// Package logqueue separates the writers of a log from its reader. A reader that
// stalls, such as a full pipe, then costs log lines and never delays a request.
package logqueue

import (
	"bytes"
	"io"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"
)

const (
	// maxBytes bounds the lines that wait: about 10,000 lines of an access log.
	maxBytes = 1 << 20
	// atomicWrite is PIPE_BUF. The agent and its workers share one pipe, and the
	// kernel may interleave larger writes.
	atomicWrite = 4096
	// pause follows each batch, so that a busy writer pays one system call for many lines.
	pause = 5 * time.Millisecond
	// closeTimeout bounds the wait for the reader when the process exits.
	closeTimeout = 2 * time.Second
)

// Queue writes lines in the background. It is safe for concurrent use.
type Queue struct {
	out     io.Writer
	dropped *metrics.Counter
	done    chan struct{}

	mu      sync.Mutex // guards what follows
	changed sync.Cond
	waiting []byte
	closed  bool
}

// New returns a queue in front of out. It counts dropped lines in set, which may be nil.
func New(out io.Writer, set *metrics.Set) *Queue {
	if set == nil {
		set = metrics.NewSet()
	}
	q := &Queue{out: out, dropped: set.GetOrCreateCounter("binnacle_gateway_log_lines_dropped_total"), done: make(chan struct{})}
	q.changed.L = &q.mu
	go q.run()
	return q
}

// Write queues a line, or drops it if the queue is full or closed. It never fails.
func (q *Queue) Write(line []byte) (int, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed || len(q.waiting)+len(line) > maxBytes {
		q.dropped.Inc()
	} else {
		q.waiting = append(q.waiting, line...)
		q.changed.Signal()
	}
	return len(line), nil
}

// Close waits until the queued lines are written, but for at most two seconds.
func (q *Queue) Close() {
	q.mu.Lock()
	q.closed = true
	q.changed.Signal()
	q.mu.Unlock()
	select {
	case <-q.done:
	case <-time.After(closeTimeout):
	}
}

func (q *Queue) run() {
	defer close(q.done)
	for batch := q.next(nil); len(batch) > 0; batch = q.next(batch) {
		q.write(batch)
		time.Sleep(pause)
	}
}

// next waits for lines and returns them in exchange for the buffer spare. It
// returns none when the queue is closed and empty.
func (q *Queue) next(spare []byte) []byte {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.waiting) == 0 && !q.closed {
		q.changed.Wait()
	}
	batch := q.waiting
	q.waiting = spare[:0]
	return batch
}

// write passes batch on in parts that end with a line.
func (q *Queue) write(batch []byte) {
	for len(batch) > 0 {
		part := batch
		if i := bytes.LastIndexByte(batch[:min(len(batch), atomicWrite)], '\n'); i >= 0 {
			part = batch[:i+1]
		}
		if _, err := q.out.Write(part); err != nil {
			q.dropped.Add(bytes.Count(part, []byte("\n")))
		}
		batch = batch[len(part):]
	}
}
