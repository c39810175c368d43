package events

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// Run follows the events that other managers append, until ctx ends. Only the
// manager that appended an event counts it, so sums over managers are right.
func (l *Log) Run(ctx context.Context) error {
	l.follower.Run(ctx, func(ctx context.Context, batch []state.Change) error {
		if batch[0].Resync {
			return l.loadFrom(ctx, 0)
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, c := range batch {
			l.applyLocked(c)
		}
		return nil
	})
	return nil
}

// load reads the events that are newer than all in memory.
func (l *Log) load(ctx context.Context) error {
	l.mu.Lock()
	next := l.last + 1
	l.mu.Unlock()
	return l.loadFrom(ctx, next)
}

// loadFrom reads the events from an id on. From 0, it also forgets those that were
// deleted.
func (l *Log) loadFrom(ctx context.Context, first uint64) error {
	kvs, err := l.store.ListFrom(ctx, prefix, key(first))
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if first == 0 && len(kvs) > 0 {
		l.events = slices.DeleteFunc(l.events, func(e record) bool {
			i, stored := slices.BinarySearchFunc(kvs, key(e.ID), func(kv state.KV, key string) int { return strings.Compare(kv.Key, key) })
			return !stored && i < len(kvs) // a newer one was appended after the read
		})
	}
	for _, kv := range kvs {
		l.applyLocked(state.Change{KV: kv})
	}
	return nil
}

// applyLocked applies one stored change. It skips a malformed event with a warning,
// because the log must not keep a manager from starting.
func (l *Log) applyLocked(c state.Change) {
	id, err := strconv.ParseUint(strings.TrimPrefix(c.Key, prefix), 10, 64)
	switch {
	case err != nil:
		l.log.Warn("skipped a key that is not an event", "key", c.Key)
	case c.Deleted:
		l.dropLocked(id)
	case id > l.last:
		var e record
		if err := json.Unmarshal(c.Value, &e); err != nil {
			l.log.Warn("skipped an event that could not be decoded", "id", id, "err", err)
			l.last = id
			return
		}
		e.ID = id
		l.addLocked(withMaskedLink(e))
	}
}

// withMaskedLink masks the link of a backend's deploy, which version 0.10 has stored as it came.
func withMaskedLink(e record) record {
	var d api.BackendDeploy
	if e.Kind != BackendDeployed || json.Unmarshal(e.Data, &d) != nil || redact.URL(d.Link) == d.Link {
		return e
	}
	d.Link = redact.URL(d.Link)
	e.Data, _ = json.Marshal(d) // It has just been decoded.
	return e
}

// addLocked makes a stored event visible to readers, unless it is already known.
func (l *Log) addLocked(e record) {
	if e.ID <= l.last {
		return
	}
	l.last = e.ID
	l.events = append(l.events, e)
	l.beginCountingLocked(e.Group)
	if len(l.subs) > 0 {
		l.publishLocked(l.whole(e))
	}
}
