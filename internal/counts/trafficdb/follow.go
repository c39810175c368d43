package trafficdb

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// A Follower keeps figures of its own from what the store counts. Its methods are called with the
// DB locked, so they must not call it.
type Follower interface {
	// Count gets each increase once, and must keep nothing of x but shapes.
	Count(x *Increases)
	// State returns what it needs after a restart, beside the counts.
	State() []byte
}

// Increases is what one export adds, or what a hole has left.
type Increases struct {
	Sender
	Revision binnacle.Revision
	// The requests are of (From, Time]. Start is that of the Export, and Previous the time of the one before, or 0.
	Start, Previous, From, Time int64
	// List has requests and calls, and their explanations.
	List []Increase
	// Undated has those that a process had served before the store knew it. They are in no step.
	Undated []Increase
	// Suspects is tally.Report.Suspects.
	Suspects []tally.Count
	// Waits says that a hole holds back some requests.
	Waits  bool
	Points PointCounts

	metrics []*metric
	shapes  []*Shape
}

// PointCounts says what has become of the points that have a signal.
type PointCounts struct {
	All, Resets, Duplicates, OutOfOrder, Conflicts, OverLimit, Malformed int
}

// An Increase is that of one shape.
type Increase struct {
	Shape *Shape
	packed
}

// Count returns the number of requests or calls.
func (inc *Increase) Count() uint64 { return inc.count }

// Sum returns their durations in the unit of the shape.
func (inc *Increase) Sum() float64 { return float64(int64(inc.sum)) / inc.Shape.perUnit() }

// Scale returns that of exponential buckets.
func (inc *Increase) Scale() int { return int(inc.scale) }

// Buckets yields the index and the count of each bucket that is filled.
func (inc *Increase) Buckets(yield func(int32, uint64) bool) { inc.each(yield) }

// Shapes yields the requests and calls that the export reports, whether or not they have increased.
func (x *Increases) Shapes(yield func(*Shape) bool) {
	for _, m := range x.metrics {
		if !m.timed {
			continue
		}
		for id, st := range m.streams {
			if s := get(x.shapes, id); s != nil && !st.absent && !yield(s) {
				return
			}
		}
	}
}

// timed reports whether s has the durations of requests or calls.
func (s *Shape) timed() bool { return s.Signal <= tally.Calls || s.Signal == tally.ServiceResponses }

func (s *Shape) explains() bool {
	return s.Signal == tally.ExplainedResponses || s.Signal == tally.ExplainedCalls
}

// news returns the Increases that w is filling.
func (w *Writer) news() *Increases { return &w.increases[len(w.increases)-1] }

func (w *Writer) beginNews() {
	w.increases = slices.Grow(w.increases, 1)[:len(w.increases)+1]
	x := w.news()
	*x = Increases{List: x.List[:0], Suspects: x.Suspects[:0]}
}

func (w *Writer) endNews() {
	x := w.news()
	x.Sender, x.Revision, x.Start, x.Previous, x.From, x.Time = w.p.Sender, w.Revision, w.Start, w.previous, w.from, w.Time
	if x.From > x.Time {
		x.From = cmp.Or(x.Previous, x.Time)
	}
	x.Suspects, x.metrics, x.shapes = append(x.Suspects, w.report.Suspects()...), w.metrics, w.db.shapes.byID
	w.beginNews()
}

// points returns where those of s are counted.
func (w *Writer) points(s *Shape) *PointCounts {
	if s.Signal == tally.NoSignal {
		return &w.otherPoints
	}
	return &w.news().Points
}

// Malformed notes a point with a signal that could not be read.
func (w *Writer) Malformed() { w.news().Points.Malformed++ }

// tell gives the follower what w has counted. An export that was not stored comes again, and is then left out.
func (w *Writer) tell() {
	db := w.db
	if db.follower == nil {
		return
	}
	id := w.p.Labels.Hash()
	for i := range w.increases {
		x := &w.increases[i]
		if x.From < db.told[id]-sameExport {
			x.List, x.Undated, x.Suspects, x.Waits = x.List[:0], nil, x.Suspects[:0], true
		}
		if x.Points != (PointCounts{}) || len(x.List) > 0 {
			db.follower.Count(x)
		}
	}
	if db.ahead.Load() {
		db.told[id] = max(db.told[id], w.Time)
	}
}

// Follow sets the follower. The store refuses hidden streams beyond the limits, for all processes and for each.
func (db *DB) Follow(f Follower, maxHidden, maxHiddenEach int) {
	db.mu.Lock()
	defer db.mu.Unlock()
	db.follower, db.maxHidden, db.maxHiddenEach = f, maxHidden, maxHiddenEach
}

// SaveState stores the state of the follower. The store does so before each fold, so the exports
// that the state lacks are always among those that wait for one.
func (db *DB) SaveState() error {
	return db.change(func() error {
		if db.follower == nil || db.volatile() || db.ahead.Load() || db.o.Full() {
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
	if db.volatile() {
		return nil, 0, nil
	}
	err := db.change(func() error {
		return eachKey(db.pebble, []byte{keyFollower}, []byte{keyFollower + 1}, func(_, stored []byte) (err error) {
			in := input{b: stored}
			db.saved = in.uint()
			state, err = decompressor.DecodeAll(stored[in.i:], nil)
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
