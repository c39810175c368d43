package history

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
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/storage/state"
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

// Stored is a record as the control state has it.
type Stored struct {
	Record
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
	byID  map[string]*Stored // all
	byKey map[string]*Stored // the latest of each key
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
	a.byID = map[string]*Stored{}
	a.byKey = map[string]*Stored{}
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
	s := &Stored{serial: serial, version: c.Version}
	if err = errors.Join(err, json.Unmarshal(c.Value, s)); err != nil {
		a.log.Warn("skipped an incident that could not be decoded", "key", c.Key, "err", err)
		return
	}
	s.ID, a.byID[id] = id, s
	if other := a.byKey[s.Key]; other == nil || other.serial <= serial {
		a.byKey[s.Key] = s
	}
}

// Get returns the incident with an id, or nil.
func (a *archive) Get(id string) *Stored {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.byID[id]
}

// Latest returns the latest incident with a key, or nil.
func (a *archive) Latest(key string) *Stored {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.byKey[key]
}

// All returns the incidents, the highest id first.
func (a *archive) All() []*Stored {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.SortedFunc(maps.Values(a.byID), func(x, y *Stored) int { return y.serial - x.serial })
}

// Since returns the incidents that last, or have ended since some time, in no order.
func (a *archive) Since(t time.Time) (list []*Stored) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, s := range a.byID {
		if s.Until.IsZero() || !s.Until.Before(t) {
			list = append(list, s)
		}
	}
	return list
}

// Open returns the incidents that last, by key.
func (a *archive) Open() map[string]Stored {
	a.mu.Lock()
	defer a.mu.Unlock()
	open := map[string]Stored{}
	for key, s := range a.byKey {
		if s.Until.IsZero() {
			open[key] = *s
		}
	}
	return open
}

// LatestOfEach returns the latest incident of each key, the oldest first.
func (a *archive) LatestOfEach() []*Stored {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.SortedFunc(maps.Values(a.byKey), func(x, y *Stored) int { return x.serial - y.serial })
}

func (a *archive) nextID() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return strconv.Itoa(a.last + 1)
}

// put writes a record together with its timeline or its evidence, as prefix says. It fails if another
// leader has written that id in the meantime.
func (a *archive) put(ctx context.Context, s Stored, prefix string, part any) error {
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
func expired(all []*Stored, now time.Time) (ids []string) {
	type class struct{ traffic, outage bool }
	count := map[class]int{}
	oldest := now.AddDate(0, -keepMonths, 0)
	for i, s := range all {
		c := class{s.OfTraffic(), s.OfTraffic() && s.wasCritical()}
		if count[c]++; i > 0 && !s.Until.IsZero() && (s.Until.Before(oldest) || count[c] > maxKept) {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// Expire deletes the incidents that are too old or too many.
func (a *archive) Expire(ctx context.Context, now time.Time) error {
	// Deleting an incident takes up to this many operations of a transaction.
	const opsPerIncident = 3

	a.writing.Lock()
	defer a.writing.Unlock()
	for ids := range slices.Chunk(expired(a.All(), now), state.MaxTxnOps/opsPerIncident) {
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

// IsWritten reports whether the control state has a record. Others are known only from the event log.
func (s *Stored) IsWritten() bool { return s.version != 0 }

// SavedEvidence returns the evidence of an incident that has some.
func (a *archive) SavedEvidence(ctx context.Context, id string) (api.IncidentEvidence, error) {
	e, _, err := state.GetJSON[api.IncidentEvidence](ctx, a.store, keyOf(evidencePrefix, id))
	for i := range e.ExampleRequests { // Earlier versions have masked less.
		r := &e.ExampleRequests[i]
		r.Error = redact.Masker{}.Text(r.Error)
	}
	return e, err
}

// SaveEvidence stores the evidence of an incident's latest end.
func (a *archive) SaveEvidence(ctx context.Context, s Stored, e api.IncidentEvidence) error {
	s.HasEvidence = true
	a.writing.Lock()
	defer a.writing.Unlock()
	return a.put(ctx, s, evidencePrefix, e)
}
