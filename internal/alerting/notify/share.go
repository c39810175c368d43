package notify

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

const (
	// toldPrefix begins the keys of the open conversations. The target's id and the queue's key follow.
	toldPrefix = "conversations/"
	// keepUnknown is how long those of a receiver that the leader does not have are kept.
	keepUnknown = 7 * 24 * time.Hour
)

// A view has a receiver's conversations, as the control state and its queue had them at one moment.
type view struct {
	// records are those of storedEntries, and stored has the latest of them by the keys of the queue.
	records, stored map[string]entry
	// entries is a copy of the queue, and list has their notifications.
	entries queue
	list    *list
}

// merged brings the queue up to date with the control state, which it reads once. A follower that compared its queue
// with a later state would delete what the leader has stored in between, and the leader would tell it again.
func (r *receiver) merged() view {
	r.mu.Lock()
	defer r.mu.Unlock()
	v := view{records: r.storedEntries(), stored: map[string]entry{}, entries: queue{}, list: r.list}
	for _, e := range v.records {
		key := keyOf(e.Alert, r.target.format)
		if !r.private(&e) && !e.Sent.Before(v.stored[key].Sent) {
			v.stored[key] = e
		}
	}
	r.queue.merge(v.stored, time.Now())
	for key, e := range r.queue {
		v.entries[key] = new(*e)
	}
	return v
}

// storedEntries returns the receiver's conversations by their keys in the control state. Earlier versions have given
// some of them other keys than keyOf does.
func (r *receiver) storedEntries() map[string]entry {
	own := map[string]entry{}
	if r.told == nil {
		return own
	}
	for key, e := range r.told.All() {
		if strings.HasPrefix(key, r.target.id()+"/") {
			own[key] = e
		}
	}
	return own
}

// share writes to the control state what this manager has told the receiver. Alerts go out also
// when that fails, since a lost quorum is one of the things they report.
func (r *receiver) share(ctx context.Context) {
	if r.told == nil {
		return
	}
	v := r.merged()
	changes := map[string]*entry{}
	for key, old := range v.records {
		e := v.entries[keyOf(old.Alert, r.target.format)]
		if e != nil && !e.Shared && (!r.private(e) || r.opts.role().leads) {
			changes[key] = nil
		}
	}
	for key, e := range v.entries {
		if e.open() && !e.Shared && !r.private(e) {
			changes[r.target.id()+"/"+key] = e
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), storeTimeout)
	defer cancel()
	err := r.told.Write(ctx, changes)
	if err != nil && !r.unshared {
		r.log.Warn("could not store what the receiver was told; a new leader may tell it again", "err", err)
	}
	r.unshared = err != nil
	r.merged()
}

// forgetRemoved deletes the conversations of removed receivers until ctx ends.
func (n *Notifier) forgetRemoved(ctx context.Context) {
	for sleep.For(ctx, time.Hour) == nil {
		if !n.opts.role().leads {
			continue
		}
		if err := n.told.DeleteFunc(ctx, func(key string, e entry) bool {
			return time.Since(e.Sent) > keepUnknown && !slices.ContainsFunc(n.all(), func(r *receiver) bool { return strings.HasPrefix(key, r.target.id()) })
		}); err != nil {
			n.opts.Log.Warn("could not delete what removed receivers were told", "err", err)
		}
	}
}
