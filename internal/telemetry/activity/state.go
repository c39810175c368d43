package activity

import (
	"bytes"
	"cmp"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle"
)

// state is what the store of traffic keeps for an Aggregator, in the form of encoding/gob. Fields
// may be added, but keep their names. Times are in Unix ns.
type state struct {
	CountedSince, Upgraded int64
	// Flushed says that the writer has left nothing of the plain roll-ups for later.
	Flushed bool
	Senders []savedSender
	Totals  []savedTotal
}

type savedSender struct {
	Sender
	Managed bool
}

type savedTotal struct {
	Kind          kind
	Node          binnacle.NodeID
	Backend       binnacle.BackendID
	Group         binnacle.Group
	Method, Route string
	Revision      binnacle.Revision
	Total         uint64
	LastFed       int64
	// Began is tables.began of its scope. For older versions, CountedSince stands in.
	Began int64
}

// State implements rowstore.Follower.
func (in *ingest) State() []byte {
	in.mu.Lock()
	defer in.mu.Unlock()
	s := state{CountedSince: in.countedSince, Upgraded: in.upgraded, Flushed: in.writer != nil && in.writer.flushed, Totals: make([]savedTotal, 0, len(in.keys.byID))}
	for _, from := range in.senders {
		s.Senders = append(s.Senders, savedSender{in.describe(from), from.managed})
	}
	for id, k := range in.keys.byID {
		s.Totals = append(s.Totals, savedTotal{id.kind, id.node, id.backend, id.group, id.method, id.route, id.revision, k.total, k.lastFed, in.began[id.scope()]})
	}
	var b bytes.Buffer
	if err := gob.NewEncoder(&b).Encode(s); err != nil {
		panic(fmt.Sprint("BUG: the state of the activity cannot be encoded: ", err))
	}
	in.self.checkpoints.Inc()
	return b.Bytes()
}

func decodeState(b []byte) (s state, err error) {
	if len(b) > 0 {
		err = gob.NewDecoder(bytes.NewReader(b)).Decode(&s)
	}
	return s, err
}

func (t *tables) adopt(s *state) {
	t.countedSince, t.upgraded = cmp.Or(s.CountedSince, t.countedSince), s.Upgraded
	for _, from := range s.Senders {
		t.restoreSender(from)
	}
	for _, x := range s.Totals {
		if x.Kind >= numKinds {
			continue
		}
		if k := t.keyOf(keyID{x.Kind, x.Node, x.Backend, x.Group, x.Revision, x.Method, x.Route}); k != nil {
			k.total, k.lastFed = max(k.total, x.Total), max(k.lastFed, x.LastFed)
			t.began[k.id.scope()] = cmp.Or(x.Began, s.CountedSince)
		}
	}
}

// restore continues from the store, and from the checkpoint of an older version unless that is
// nil. written has the roll-ups that such a version has stored.
func (a *Aggregator) restore(ctx context.Context, old *checkpoint, written *tsdb) error {
	b, closed, readErr := a.db.State()
	saved, err := decodeState(b)
	if err = cmp.Or(readErr, err); err != nil {
		a.log.Error("could not read the totals of live activity; they begin at zero", "err", err)
	}
	a.adopt(&saved)
	in := &a.in
	a.restored, in.wall = closed*1e6, a.started.UnixNano()
	if old != nil {
		a.adopt(&old.state)
		a.restored = old.Upgraded
		if err := a.finishRollups(ctx, old, written); err != nil {
			return err
		}
	} else {
		readErr = a.db.RecallUnsaved(ctx, in.recount)
	}
	since := a.started.Add(-time.Hour - 5*time.Minute)
	in.writer.resume(saved.Flushed || old != nil)
	refillErr := a.refillFromSeries(ctx, since, old, written)
	recallErr := a.db.Recall(ctx, since.UnixMilli(), a.compactor.stepsSince/1e6, in.recall)
	if err := errors.Join(readErr, refillErr, recallErr); err != nil {
		a.log.Warn("could not restore live activity from the store; it will fill up as telemetry arrives", "err", err)
	}
	a.db.Follow(in, a.o.MaxStreams, a.o.MaxStreamsPerSender)
	a.save()
	if old == nil {
		return nil
	}
	return a.removeOldCheckpoint()
}

// save stores the state now. The store does so about once a minute while it gets exports.
func (a *Aggregator) save() {
	if err := a.db.SaveState(); err != nil {
		a.self.failed.Inc()
		a.log.Error("could not store the totals of live activity", "err", err)
	}
}
