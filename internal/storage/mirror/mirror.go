// Package mirror keeps the JSON values below a prefix of the control state in memory. Reading them
// never waits, also without a quorum, and a manager has all of them before it takes the lead.
package mirror

import (
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// opsPerTxn lets values of up to 16 KB fit into a transaction.
const opsPerTxn = 64

// A Map holds values by their keys, without the prefix. It is safe for concurrent use.
type Map[T any] struct {
	store    *state.Store
	prefix   string
	log      *slog.Logger
	follower *state.Follower
	values   atomic.Pointer[map[string]T]
	changed  chan struct{}
}

// Open reads the values. One that cannot be decoded is logged and left out.
func Open[T any](ctx context.Context, store *state.Store, prefix string, log *slog.Logger) (*Map[T], error) {
	m := &Map[T]{store: store, prefix: prefix, log: log, follower: store.Follow(prefix), changed: make(chan struct{}, 1)}
	m.values.Store(&map[string]T{})
	return m, m.apply(ctx, []state.Change{{Resync: true}})
}

// Run follows the control state until ctx ends.
func (m *Map[T]) Run(ctx context.Context) { m.follower.Run(ctx, m.apply) }

// All returns the values of one moment. They are shared and must not be changed.
func (m *Map[T]) All() map[string]T { return *m.values.Load() }

// Changed returns a channel that is ready once All has changed. It serves one reader.
func (m *Map[T]) Changed() <-chan struct{} { return m.changed }

// Write stores values, and deletes those that are nil. It returns once All has the changes.
func (m *Map[T]) Write(ctx context.Context, changes map[string]*T) error {
	if len(changes) == 0 {
		return nil
	}
	var ops []state.Op
	for key, v := range changes {
		if v == nil {
			ops = append(ops, state.OpDelete(m.prefix+key))
			continue
		}
		b, err := json.Marshal(v)
		if err != nil {
			return err
		}
		ops = append(ops, state.OpPut(m.prefix+key, b))
	}
	for some := range slices.Chunk(ops, opsPerTxn) {
		if err := m.store.Txn(ctx, nil, some); err != nil {
			return err
		}
	}
	return m.store.Sync(ctx)
}

// DeleteFunc deletes the values for which del returns true.
func (m *Map[T]) DeleteFunc(ctx context.Context, del func(key string, v T) bool) error {
	changes := map[string]*T{}
	for key, v := range m.All() {
		if del(key, v) {
			changes[key] = nil
		}
	}
	return m.Write(ctx, changes)
}

func (m *Map[T]) apply(ctx context.Context, changes []state.Change) error {
	values := maps.Clone(m.All())
	put := func(kv state.KV) {
		var v T
		if err := json.Unmarshal(kv.Value, &v); err != nil {
			m.log.Warn("a value of the control state cannot be read and is ignored", "key", kv.Key, "err", err)
			return
		}
		values[strings.TrimPrefix(kv.Key, m.prefix)] = v
	}
	for _, c := range changes {
		switch {
		case c.Resync:
			all, err := m.store.List(ctx, m.prefix)
			if err != nil {
				return err
			}
			clear(values)
			for _, kv := range all {
				put(kv)
			}
		case c.Deleted:
			delete(values, strings.TrimPrefix(c.Key, m.prefix))
		default:
			put(c.KV)
		}
	}
	m.values.Store(&values)
	select {
	case m.changed <- struct{}{}:
	default:
	}
	return nil
}
