package forward

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// refusalPause is how long a refused sender is asked to wait.
const refusalPause = 5 * time.Second

// A Backlog holds senders back while their data cannot be queued as fast as it arrives. It implements otlp.Backlog.
type Backlog struct {
	lanes map[string]*lane
}

// Backlog returns the backlog of the named signals. Name those whose loss would be final, or would change answers.
// A signal that is not forwarded always has room.
func (f *Forwarder) Backlog(signals ...string) *Backlog {
	b := &Backlog{lanes: map[string]*lane{}}
	for _, l := range f.lanes {
		if l != nil && slices.Contains(signals, l.signal.String()) {
			b.lanes[l.signal.String()] = l
		}
	}
	return b
}

// IsFull implements otlp.Backlog.
func (b *Backlog) IsFull(signal string) bool {
	l := b.lanes[signal]
	return l != nil && l.buffer.size() > waitAbove
}

// AwaitRoom implements otlp.Backlog.
func (b *Backlog) AwaitRoom(ctx context.Context, signal string) error {
	l := b.lanes[signal]
	if l == nil || l.buffer.awaitRoom(ctx) {
		return nil
	}
	return l.refusal()
}

// Check returns a refusal if the memory for a signal is used up. It does not wait.
func (b *Backlog) Check(signal string) error { return b.lanes[signal].check() }

// QueueMetrics is Forwarder.QueueMetrics for a request that has passed Check, and is then never dropped.
// The backlog must have the signal.
func (b *Backlog) QueueMetrics(points int, body []byte) {
	b.lanes[metricsSignal.String()].enqueueChecked(points, body, nil)
}

// QueueTraces does the same for spans, and keeps no reference to them.
func (b *Backlog) QueueTraces(t *wire.Traces) {
	body, err := t.AppendRequest(nil)
	b.lanes[tracesSignal.String()].enqueueChecked(t.Spans(), body, err)
}

// check is Backlog.Check for a lane, which may be nil.
func (l *lane) check() error {
	if l == nil || l.buffer.size() <= refuseAbove {
		return nil
	}
	return l.refusal()
}

func (l *lane) refusal() error {
	err := errors.New("the queue to remote storage has no room, because " + l.pace.cause())
	return otlp.Retry(err, refusalPause)
}
