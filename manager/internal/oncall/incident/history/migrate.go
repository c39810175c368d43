package history

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// migratedKey exists once the archive has the incidents that earlier versions kept only as events.
const migratedKey = "incidents/migrated"

// Migrate reads the incidents of the event log, until a leader has stored them. One that is
// interrupted begins again.
func (h *History) Migrate(ctx context.Context, leads bool) error {
	if h.migrated {
		return nil
	}
	_, err := h.store.Get(ctx, migratedKey)
	if errors.Is(err, state.ErrNotFound) {
		list, listErr := h.events.List(ctx, events.Filter{Kind: eventPrefix})
		records, timelines, replayErr := replay(list)
		if err = errors.Join(listErr, replayErr); err != nil || !leads {
			h.replace(records)
			return err
		}
		err = putAll(ctx, h.store, append(append(timelines, records...), state.KV{Key: migratedKey, Value: []byte("true")}))
	}
	if err == nil {
		err = h.load(ctx)
	}
	h.migrated = err == nil
	return err
}

// replay returns the keys that the archive would have written along with some events.
func replay(list []api.Event) (records, timelines []state.KV, err error) {
	type replayed struct {
		Stored
		timeline []api.TimelineEntry
	}
	var all []*replayed
	byKey := map[string]*replayed{}
	for _, e := range list {
		var r Record
		if json.Unmarshal(e.Data, &r) != nil || r.Key == "" || r.Since.IsZero() {
			continue
		}
		in := byKey[r.Key]
		var old *Record
		if in != nil {
			if !in.Until.IsZero() && !r.Until.IsZero() && r.Since.Before(in.Until) { // two leaders recorded the end
				continue
			}
			old = r.succeed(&in.Record)
		}
		if old == nil {
			in = &replayed{}
			r.ID = strconv.Itoa(len(all) + 1)
			all, byKey[r.Key] = append(all, in), in
		}
		in.timeline, _ = extend(in.timeline, observations(old, &r, e.Time)...) // The manager's entries always fit.
		in.Stored = Stored{Record: r, Written: e.Time}
	}
	encode := func(key string, v any) state.KV {
		value, failure := json.Marshal(v)
		err = errors.Join(err, failure)
		return state.KV{Key: key, Value: value}
	}
	for _, in := range all {
		records = append(records, encode(keyOf(recordsPrefix, in.ID), in.Stored))
		timelines = append(timelines, encode(keyOf(timelinesPrefix, in.ID), in.timeline))
	}
	return records, timelines, err
}

// putAll writes keys in order, in few transactions.
func putAll(ctx context.Context, store *state.Store, kvs []state.KV) error {
	var ops []state.Op
	bytes := 0
	for i, kv := range kvs {
		ops = append(ops, state.OpPut(kv.Key, kv.Value))
		bytes += len(kv.Value)
		if i+1 == len(kvs) || len(ops) == state.MaxTxnOps || bytes > state.MaxValueBytes/2 {
			if err := store.Txn(ctx, nil, ops); err != nil {
				return err
			}
			ops, bytes = nil, 0
		}
	}
	return nil
}
