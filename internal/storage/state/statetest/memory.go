package statetest

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// memory is the engine without a disk.
type memory struct {
	feed state.Feed

	mu  sync.Mutex // guards what follows; held while publishing, for the order
	rev int64
	kvs []state.KV // ordered by key; values are never changed in place
}

func newMemory(f state.Feed) *memory { return &memory{feed: f, rev: 1} }

// clone returns an engine with m's contents that publishes to f.
func (m *memory) clone(f state.Feed) *memory {
	m.mu.Lock()
	defer m.mu.Unlock()
	return &memory{feed: f, rev: m.rev, kvs: slices.Clone(m.kvs)}
}

func (m *memory) find(key string) (int, bool) {
	return slices.BinarySearchFunc(m.kvs, key, func(kv state.KV, k string) int { return strings.Compare(kv.Key, k) })
}

func (m *memory) Get(ctx context.Context, key string) (state.KV, error) {
	if err := ctx.Err(); err != nil {
		return state.KV{}, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	i, ok := m.find(key)
	if !ok {
		return state.KV{}, state.ErrNotFound
	}
	return cloneKV(m.kvs[i]), nil
}

func (m *memory) Scan(ctx context.Context, from, end string, fn func(state.KV) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	m.mu.Lock()
	i, _ := m.find(from)
	j, _ := m.find(end)
	var kvs []state.KV
	if i < j {
		kvs = slices.Clone(m.kvs[i:j])
	}
	m.mu.Unlock()
	for _, kv := range kvs {
		if err := fn(cloneKV(kv)); err != nil {
			return err
		}
	}
	return nil
}

func (m *memory) Commit(ctx context.Context, conds []state.Cond, ops []state.Op) (int64, error) {
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range conds {
		var have int64
		if i, ok := m.find(c.Key()); ok {
			have = m.kvs[i].Version
		}
		if have != c.Version() {
			return 0, fmt.Errorf("%w on %s", state.ErrConflict, c.Key())
		}
	}
	m.rev++
	changes := make([]state.Change, 0, len(ops))
	for _, op := range ops {
		i, ok := m.find(op.Key())
		kv := state.KV{Key: op.Key(), Version: m.rev}
		switch {
		case op.Deletes() && !ok:
			continue
		case op.Deletes():
			m.kvs = slices.Delete(m.kvs, i, i+1)
			changes = append(changes, state.Change{KV: kv, Deleted: true})
			continue
		}
		kv.Value = bytes.Clone(op.Value())
		if ok {
			m.kvs[i] = kv
		} else {
			m.kvs = slices.Insert(m.kvs, i, kv)
		}
		changes = append(changes, state.Change{KV: kv})
	}
	m.feed.Publish(changes)
	return m.rev, nil
}

func (m *memory) Close() error { return nil }

func cloneKV(kv state.KV) state.KV {
	kv.Value = bytes.Clone(kv.Value)
	return kv
}
