package forward

import (
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// usualLag is the age up to which a waiting request does not count as a backlog.
// It covers a few retries, and is about one export interval of a node.
const usualLag = 10 * time.Second

// status is a lane's health as operators see it. It is safe for concurrent use.
type status struct {
	mu     sync.Mutex
	oldest time.Time // when the request being sent was queued; zero without one
	report api.RemoteWrite
}

func (s *status) sending(queued time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.oldest = queued
}

func (s *status) answered(a answer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.report.Problem, s.report.Refusing = "", a.verdict == denied || a.verdict == permanentError
	if a.err != nil {
		s.report.Problem = a.err.Error()
	}
}

func (s *status) lost(because string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.report.LostAt, s.report.LostBecause = time.Now(), because
}

func (s *status) get() (w api.RemoteWrite, lag time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w = s.report
	if !s.oldest.IsZero() {
		lag = max(time.Since(s.oldest), 0)
	}
	if lag > usualLag {
		w.BehindSince = s.oldest
	}
	return w, lag
}

// Status returns the state of the queues of metrics and traces, nil for a signal that is not
// forwarded.
func (f *Forwarder) Status() (metrics, traces *api.RemoteWrite) {
	return f.statusOf(metricsSignal), f.statusOf(tracesSignal)
}

// LogsStatus is Status for logs.
func (f *Forwarder) LogsStatus() *api.RemoteWrite { return f.statusOf(logsSignal) }

func (f *Forwarder) statusOf(s signal) *api.RemoteWrite {
	l := f.lanes[s]
	if l == nil {
		return nil
	}
	w, _ := l.status.get()
	w.Items, w.Bytes = l.queue.Size()
	w.MaxBytes = f.share
	w.Unwritable = l.pace.fault()
	return &w
}
