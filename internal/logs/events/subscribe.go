package events

import (
	"context"

	"github.com/binnacle-project/binnacle/api"
)

// subscriberBuffer is the number of events a subscriber may be behind.
const subscriberBuffer = 256

// Subscribe delivers each new event in order of ID, and closes the channel when ctx
// ends. A reader that falls more than 256 events behind loses the oldest, and the loss
// is counted. It can detect the gap in the IDs and call List.
//
// To begin with the past, subscribe first, then List, and skip ids seen.
func (l *Log) Subscribe(ctx context.Context) <-chan api.Event {
	ch := make(chan api.Event, subscriberBuffer)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.subs[ch] = struct{}{}
	context.AfterFunc(ctx, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.subs, ch)
		close(ch)
	})
	return ch
}

// publishLocked sends to the subscribers without blocking. It is the only sender, so
// removing one event from a full channel makes room.
func (l *Log) publishLocked(e api.Event) {
	for ch := range l.subs {
		select {
		case ch <- e:
			continue
		default:
		}
		select {
		case <-ch:
			l.dropped.Inc()
		default: // the reader was faster
		}
		ch <- e
	}
}
