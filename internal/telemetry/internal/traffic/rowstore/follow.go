package rowstore

import (
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// A Follower keeps figures of its own from what the store counts. Its methods are called with the
// DB locked, so they must not call it.
type Follower interface {
	// Count gets each increase once, and must keep nothing of x but attribute sets.
	Count(x *Update)
	// Hear follows Count for each export, and is also called for one without requests.
	Hear(x Export, hasRequests bool)
	// State returns what it needs after a restart, beside the counts.
	State() []byte
}

// An Update is what one export adds to the count, or what is left of a gap that closes.
type Update struct {
	Sender
	Revision binnacle.Revision
	// Start is Export.Start, and Previous the time of the export before, or 0.
	Start, Previous int64
	// The requests have ended in (From, Time].
	From, Time int64
	// LateAfter is the age from which an export of the sender is late. InBacklog says that this one is, or
	// that it has come with late ones.
	LateAfter int64
	InBacklog bool
	// List has requests and calls, and the reasons of those that have failed.
	List []Increase
	// Shares has the same increases as the store has divided them among its steps. It is empty if
	// each increase of List lies within one step.
	Shares []Increase
	// Undated has the requests that a process had served before the store knew it. They are in no step.
	Undated []Increase
	// Suspects is tally.Report.Suspects.
	Suspects []tally.Count
	// Waits says that some requests of the export are pending.
	Waits bool
	// AwaitsParts says that the export is split. An Update with EndsParts follows, and has the increases of
	// the cumulative points of all its parts.
	AwaitsParts, EndsParts bool
	Points                 PointCounts

	metrics  []*metric
	attrSets []*AttrSet
}

// PointCounts says what has become of the points that have a signal.
type PointCounts struct {
	All, Resets, Duplicates, OutOfOrder, Conflicts, OverLimit, Malformed int
}

// An Increase is some requests or calls with one attribute set.
type Increase struct {
	AttrSet *AttrSet
	at      int64
	value   traffic.Packed
}

// StepEnd returns the end of the step in which the increase counts.
func (inc *Increase) StepEnd() int64 { return traffic.StartOf(inc.at, traffic.Step) + traffic.Step }

// Count returns the number of requests or calls.
func (inc *Increase) Count() uint64 { return inc.value.Count }

// Sum returns the sum of the durations, in the unit of the attribute set.
func (inc *Increase) Sum() float64 { return float64(int64(inc.value.Sum)) / inc.AttrSet.PerUnit() }

// Scale returns the scale of exponential buckets.
func (inc *Increase) Scale() int { return int(inc.value.Scale) }

// Buckets yields the index and the count of each bucket that is filled.
func (inc *Increase) Buckets(yield func(int32, uint64) bool) { inc.value.Each(yield) }

// AttrSets yields the requests and calls that the export reports, whether or not they have increased.
func (x *Update) AttrSets(yield func(*AttrSet) bool) {
	for _, m := range x.metrics {
		if !m.timed {
			continue
		}
		for id, st := range m.streams {
			if s := get(x.attrSets, id); s != nil && !st.absent && !yield(s) {
				return
			}
		}
	}
}

// timed reports whether s has the durations of requests or calls.
func (s *AttrSet) timed() bool { return s.Signal <= tally.Calls || s.Signal == tally.ServiceResponses }

// isFollowed reports whether a Follower gets the increases of s.
func (s *AttrSet) isFollowed() bool {
	return s.timed() || s.Signal == tally.ExplainedResponses || s.Signal == tally.ExplainedCalls
}

// update returns the Update that w is filling.
func (w *Writer) update() *Update { return &w.updates[len(w.updates)-1] }

func (w *Writer) beginUpdate() {
	w.updates = slices.Grow(w.updates, 1)[:len(w.updates)+1]
	x := w.update()
	*x = Update{List: x.List[:0], Shares: x.Shares[:0], Suspects: x.Suspects[:0]}
}

func (w *Writer) endUpdate() {
	x := w.update()
	x.Sender = w.p.Sender
	x.Revision = w.Revision
	x.Start = w.Start
	x.Previous = w.state.Arrival.Previous
	x.From = w.from
	x.Time = w.Time
	if x.From > x.Time {
		x.From = cmp.Or(x.Previous, x.Time)
	}
	n := cmp.Or(w.db.nodes[w.p.Node], &node{managed: w.p.Managed})
	x.LateAfter = n.lateAfter()
	x.InBacklog = n.isInBacklog(x.Time, time.Now().UnixMilli())
	x.Suspects = append(x.Suspects, w.report.Suspects()...)
	x.metrics = w.metrics
	x.attrSets = w.db.attrSets.byID
	w.beginUpdate()
}

// points returns the ingest statistics to update for a point of s.
func (w *Writer) points(s *AttrSet) *PointCounts {
	if s.Signal == tally.NoSignal {
		return &w.otherPoints
	}
	return &w.update().Points
}

// Malformed notes a point with a signal that could not be read.
func (w *Writer) Malformed(signal tally.Signal) {
	w.update().Points.Malformed++
	if !w.Service {
		w.lose(&AttrSet{Meaning: Meaning{Signal: signal}}, api.GapRefused, w.state.Arrival.Previous)
	}
}

// notifyFollower gives the follower what w has counted, apart from what it has got on a full disk.
func (w *Writer) notifyFollower() {
	db := w.db
	if db.follower == nil {
		return
	}
	notified := db.notified[w.p.Labels.Hash()]
	for i := range w.updates {
		x := &w.updates[i]
		switch {
		case w.awaitsSpool:
			x.keepOnly(func(*AttrSet) bool { return false })
		case notified.overlaps(x):
			x.keepOnly(func(s *AttrSet) bool { return notified.withheld[pointOf(s, x.Time)] })
			w.withheld = nil
		}
		if x.Points != (PointCounts{}) || len(x.List) > 0 || x.EndsParts {
			db.follower.Count(x)
		}
	}
	if db.ahead.Load() && !w.awaitsSpool {
		w.noteUnstored()
	}
}

// keepOnly removes the increases of other streams from x, which then no longer stands for its export.
func (x *Update) keepOnly(keeps func(*AttrSet) bool) {
	isOther := func(inc Increase) bool { return !keeps(inc.AttrSet) }
	x.List = slices.DeleteFunc(x.List, isOther)
	x.Shares = slices.DeleteFunc(x.Shares, isOther)
	x.Undated = nil
	x.Suspects = x.Suspects[:0]
	x.Waits = true
}

// Follow sets the follower. The store refuses hidden streams beyond the limits, for all processes and for each.
func (db *DB) Follow(f Follower, maxHidden, maxHiddenEach int) {
	db.mu.Lock()
	defer db.mu.Unlock()
	db.follower = f
	db.maxHidden = maxHidden
	db.maxHiddenEach = maxHiddenEach
}

// SaveState stores the state of the follower. The store does so before it compacts a minute, so the
// exports that the state lacks are always in fresh blocks.
func (db *DB) SaveState() error {
	return db.change(func() error {
		if db.follower == nil || db.ahead.Load() || db.o.Full() {
			return nil
		}
		b := db.newBatch()
		b.set([]byte{keyFollower}, db.zstd.EncodeAll(db.follower.State(), binary.AppendUvarint(nil, db.meta.serial)))
		db.saved = db.meta.serial
		return db.commitLocked(b)
	})
}

// State returns the last state that was saved, or nil. It also returns when the store was last open, or 0.
func (db *DB) State() (state []byte, closed int64, _ error) {
	err := db.change(func() error {
		return eachKey(db.pebble, []byte{keyFollower}, []byte{keyFollower + 1}, func(_, stored []byte) (err error) {
			in := traffic.NewDecoder(stored)
			db.saved = in.Uint()
			state, err = decompressor.DecodeAll(in.Rest(), nil)
			return err
		})
	})
	return state, db.closed, err
}

// CountStreams returns the streams in memory, and how many of each node are hidden.
func (db *DB) CountStreams() (all int, hidden map[binnacle.NodeID]int) {
	db.mu.Lock()
	defer db.mu.Unlock()
	hidden = map[binnacle.NodeID]int{}
	for p := range db.awake {
		all += p.charged + p.hidden
		if p.hidden > 0 {
			hidden[p.Node] += p.hidden
		}
	}
	return all, hidden
}
