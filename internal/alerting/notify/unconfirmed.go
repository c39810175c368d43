package notify

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/wait/retry"
)

// errUnconfirmed means that a receiver got a whole message, but did not respond in time. A slow
// receiver still shows that message, so each further attempt may be one more copy.
var errUnconfirmed = errors.New("the message may have arrived")

// copyBackoff is the pause before an unconfirmed message is sent again.
var copyBackoff = retry.Backoff{First: time.Minute, Max: time.Hour}

func timeoutError(timeout time.Duration) error {
	return fmt.Errorf("%w, but there was no response within %v: raise --alert-timeout if the receiver is slow", errUnconfirmed, timeout)
}

// unconfirmed has the messages that wait for their next attempt. They delay no other message.
type unconfirmed map[messageKey]copies

// A messageKey tells the messages of all conversations apart.
type messageKey struct {
	conversation string
	step         step
	severity     api.Severity
}

// copies describes the unconfirmed attempts of one message.
type copies struct {
	count int
	next  time.Time
}

func (r *receiver) messageKey(n notice) messageKey {
	return messageKey{keyOf(n.Alert, r.target.format), n.step, n.Severity()}
}

// noteOutcomeLocked holds the messages of an unconfirmed attempt back. A delivery releases
// all messages, because it shows that the receiver responds again.
func (r *receiver) noteOutcomeLocked(batch []notice, err error) {
	if err == nil {
		r.unconfirmed = nil
		return
	}
	dropsCopies := r.target.format == formatAlertmanager || r.target.format == formatPagerDuty
	if dropsCopies || !errors.Is(err, errUnconfirmed) {
		return
	}
	if r.unconfirmed == nil {
		r.unconfirmed = unconfirmed{}
	}
	for _, n := range batch {
		key := r.messageKey(n)
		count := r.unconfirmed[key].count
		r.unconfirmed[key] = copies{count: count + 1, next: time.Now().Add(copyBackoff.Delay(count))}
	}
}

// withoutUnconfirmed removes the messages that are held back. It forgets those of finished conversations.
func (r *receiver) withoutUnconfirmed(due []notice) []notice {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.unconfirmed) == 0 {
		return due
	}
	maps.DeleteFunc(r.unconfirmed, func(key messageKey, _ copies) bool { return r.queue[key.conversation] == nil })
	now := time.Now()
	return slices.DeleteFunc(due, func(n notice) bool { return now.Before(r.unconfirmed[r.messageKey(n)].next) })
}
