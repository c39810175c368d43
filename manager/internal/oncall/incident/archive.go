package incident

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/state"
)

// Each incident has up to three keys in the control state, which end in its id.
const (
	recordsPrefix   = "incidents/records/"
	timelinesPrefix = "incidents/timelines/"
	evidencePrefix  = "incidents/evidence/"
)

const (
	keepMonths = 13
	// maxKept bounds the incidents of each class, so that noise displaces no outage. See expired.
	maxKept = 3000
)

func keyOf(prefix, id string) string { return fmt.Sprintf("%s%010s", prefix, id) }

// stored is a record as the control state has it.
type stored struct {
	record
	Written time.Time `json:"written"`
	// HasEvidence says that the evidence of its latest end is saved.
	HasEvidence bool `json:"has_evidence,omitempty"`

	serial  int   // its id
	version int64 // of its key; 0 if that is still to be written
}

// An archive keeps the records in the control state, with a copy in memory. It is safe for concurrent use.
type archive struct {
	store    *state.Store
	follower *state.Follower
	log      *slog.Logger

	// writing is held from the read of a record or a timeline to its write.
	writing sync.Mutex

	mu    sync.Mutex         // guards what follows; the records do not change
	byID  map[string]*stored // all
	byKey map[string]*stored // the latest of each key
	last  int                // the highest id
}

// apply takes changes of the control state.
func (a *archive) apply(ctx context.Context, changes []state.Change) error {
	if changes[0].Resync {
		return a.load(ctx)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, c := range changes {
		a.applyLocked(c)
	}
	return nil
}

func (a *archive) load(ctx context.Context) error {
	all, err := a.store.List(ctx, recordsPrefix)
	if err == nil {
		a.replace(all)
	}
	return err
}

// replace sets the copy in memory.
func (a *archive) replace(all []state.KV) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.byID = map[string]*stored{}
	a.byKey = map[string]*stored{}
	a.last = 0
	for _, kv := range all {
		a.applyLocked(state.Change{KV: kv})
	}
}

// applyLocked skips a malformed record, because the history must not keep a manager from starting.
func (a *archive) applyLocked(c state.Change) {
	serial, err := strconv.Atoi(strings.TrimPrefix(c.Key, recordsPrefix))
	id := strconv.Itoa(serial)
	a.last = max(a.last, serial)
	old := a.byID[id]
	if old != nil && c.Deleted {
		delete(a.byID, id)
		if a.byKey[old.Key] == old {
			delete(a.byKey, old.Key)
		}
	}
	if c.Deleted || (old != nil && old.version >= c.Version) {
		return
	}
	s := &stored{serial: serial, version: c.Version}
	if err = errors.Join(err, json.Unmarshal(c.Value, s)); err != nil {
		a.log.Warn("skipped an incident that could not be decoded", "key", c.Key, "err", err)
		return
	}
	s.ID, a.byID[id] = id, s
	if other := a.byKey[s.Key]; other == nil || other.serial <= serial {
		a.byKey[s.Key] = s
	}
}

// get returns the incident with an id, or nil.
func (a *archive) get(id string) *stored {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.byID[id]
}

// latest returns the latest incident with a key, or nil.
func (a *archive) latest(key string) *stored {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.byKey[key]
}

// all returns the incidents, the highest id first.
func (a *archive) all() []*stored {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.SortedFunc(maps.Values(a.byID), func(x, y *stored) int { return y.serial - x.serial })
}

// open returns the incidents that last, by key.
func (a *archive) open() map[string]stored {
	a.mu.Lock()
	defer a.mu.Unlock()
	open := map[string]stored{}
	for key, s := range a.byKey {
		if s.Until.IsZero() {
			open[key] = *s
		}
	}
	return open
}

func (a *archive) nextID() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return strconv.Itoa(a.last + 1)
}

// put writes a record together with its timeline or its evidence, as prefix says. It fails if another
// leader has written that id in the meantime.
func (a *archive) put(ctx context.Context, s stored, prefix string, part any) error {
	value, err := json.Marshal(s)
	partValue, partErr := json.Marshal(part)
	if err = errors.Join(err, partErr); err != nil {
		return fmt.Errorf("encode incident %s: %w", s.ID, err)
	}
	key := keyOf(recordsPrefix, s.ID)
	version, err := a.store.TxnVersion(ctx, []state.Cond{state.IfVersion(key, s.version)},
		[]state.Op{state.OpPut(key, value), state.OpPut(keyOf(prefix, s.ID), partValue)})
	if err != nil {
		return err
	}
	return a.apply(ctx, []state.Change{{KV: state.KV{Key: key, Value: value, Version: version}}})
}

// expired returns the ids of the incidents that are too old or too many. Critical incidents of the
// traffic, its other ones, and lines and alerts are counted apart. all has the highest id first. That
// incident stays, so that no id is given twice.
func expired(all []*stored, now time.Time) (ids []string) {
	type class struct{ traffic, outage bool }
	count := map[class]int{}
	oldest := now.AddDate(0, -keepMonths, 0)
	for i, s := range all {
		c := class{s.ofTraffic(), s.ofTraffic() && s.Severity == api.Critical}
		if count[c]++; i > 0 && !s.Until.IsZero() && (s.Until.Before(oldest) || count[c] > maxKept) {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

func (a *archive) expire(ctx context.Context, now time.Time) error {
	// Deleting an incident takes up to this many operations of a transaction.
	const opsPerIncident = 3

	a.writing.Lock()
	defer a.writing.Unlock()
	for ids := range slices.Chunk(expired(a.all(), now), state.MaxTxnOps/opsPerIncident) {
		var ops []state.Op
		for _, id := range ids {
			ops = append(ops, state.OpDelete(keyOf(recordsPrefix, id)), state.OpDelete(keyOf(timelinesPrefix, id)), state.OpDelete(keyOf(evidencePrefix, id)))
		}
		if err := a.store.Txn(ctx, nil, ops); err != nil {
			return err
		}
	}
	return nil
}
