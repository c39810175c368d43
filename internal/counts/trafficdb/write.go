package trafficdb

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/prometheus/prometheus/storage"

	"github.com/binnacle-project/binnacle/internal/counts/sparse"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// A Writer stores one export.
type Writer struct {
	Export
	// Last, unless its time is 0, is the point from which Add counts a new stream.
	Last Inherited

	db    *DB
	batch batch
	p     *process
	err   error

	serial   uint32
	previous int64 // see process.arrive, also for missing
	missing  bool
	metrics  []*metric
	rows     []newRow
	settled  int   // rows that are in their steps
	from     int64 // since when the others count

	increases   []Increases // for the follower
	otherPoints PointCounts

	arena     arena
	diff      Value
	report    tally.Report
	exemplars exemplarList
	encoder   encoder
	blocks    freshBlocks
	scratch   output
}

type newRow struct {
	row
	family family
}

func (db *DB) newWriterLocked() *Writer {
	w := &db.writer
	w.Export, w.db, w.batch, w.p, w.err = Export{}, db, db.newBatch(), nil, nil
	w.metrics, w.rows, w.arena, w.settled, w.from = w.metrics[:0], w.rows[:0], w.arena[:0], 0, math.MaxInt64
	w.exemplars = exemplarList{output: w.exemplars.output[:0]}
	w.Last, w.previous, w.increases = Inherited{}, 0, w.increases[:0]
	w.beginNews()
	w.serial++
	return w
}

// Write stores the points that add gives it, all or none. An export that is written again counts
// once. When Write returns, they are readable and survive the end of the process.
//
// Only one add runs at a time, and it must not call db.
func (db *DB) Write(x Export, add func(*Writer)) error {
	if !x.Unstored && db.ahead.Load() {
		db.broken.Store(true)
		db.repair()
	}
	x.Budget = cmp.Or(x.Budget, Budget(unlimited{}))
	return db.change(func() error {
		switch {
		case db.volatile():
			x.Unstored = true
		case x.Unstored:
			if !db.ahead.Swap(true) {
				db.aheadSince = time.Now().UnixMilli() - step
			}
		case db.ahead.Load():
			return errUnavailable
		}
		w := db.newWriterLocked()
		w.Export = x
		if err := w.begin(); err != nil {
			return err
		}
		add(w)
		for _, m := range w.metrics {
			w.endMetric(m)
		}
		w.settle()
		db.chargeLocked(w.p)
		return w.commit()
	})
}

// begin finds the process, and places the export among its others.
func (w *Writer) begin() error {
	db, now := w.db, time.Now().UnixMilli()
	if w.Time <= db.meta.kept[stepsKept]+minute {
		return storage.ErrTooOldSample
	}
	w.scratch = w.identity(w.scratch[:0])
	p := db.senders[string(w.scratch)]
	if p != nil && p.live == nil {
		if err := db.restoreLocked(p); err != nil {
			return err
		}
	}
	old := p
	if p == nil || p.Group != w.Group || !w.Service && p.isService() { // Earlier counts stay in their group.
		if err := w.checkRoom(len(db.senders), "processes"); err != nil {
			return err
		}
		p = &process{Sender: w.Sender, cohort: db.cohortLocked(w.batch, w.Sender, w.Service), oldest: w.Time, first: w.Time}
		p.id = uint32(len(db.processes))
		db.addProcessLocked(p)
		db.wakeLocked(p)
		if old != nil && (!old.isService() || db.o.Inherit == nil) {
			p.inherited = old.points(db.shapes.byID)
		}
		if w.Service {
			p.sent = ofService
		}
	}
	if p.charged == 0 {
		p.budget = w.Budget
	}
	w.p, p.heard = p, now
	if p.newest > p.first+sparse.MaxAge.Milliseconds()+minute { // Each stream has been exported.
		p.inherited = nil
	} else if p.inherited == nil && db.o.Inherit != nil {
		p.inherited = db.o.Inherit(w.Labels, min(p.first, cmp.Or(db.meta.switched(), p.first)))
	}
	n := db.heardLocked(w.Node, w.Time)
	if p.newest == 0 {
		p.newest = cmp.Or(w.Continues, w.beginning(n))
	}
	if p.newest == 0 || p.newest < db.meta.forgotten {
		p.newest, p.doubt = 0, w.Time-sameExport
	}
	w.previous, w.missing = p.arrive(w.Time, now)
	if w.Unstored { // Gaps are only on disk, so nothing can wait in them.
		p.closeHoles()
	}
	return nil
}

// beginning returns the time from which the first export of a process counts, or 0 if its
// requests may be of any age.
func (w *Writer) beginning(n *node) (from int64) {
	watching := max(w.db.meta.switched(), w.db.meta.created)
	for _, p := range w.p.inherited {
		// Counters alone show that an earlier export had no traffic, if the store would have got that.
		if p.count > 0 || p.Time > watching && p.Time < w.Time-sameExport {
			from = max(from, p.Time)
		}
	}
	recent := 3 * minute
	if w.Managed {
		recent = outage
	}
	switch {
	case from != 0:
		return from
	case w.Start < w.Readmitted, w.Start < cmp.Or(w.db.meta.switched(), w.db.meta.created) && w.Time-w.Start > recent:
		return 0
	case w.Managed && w.Start >= w.db.opened && n.resumed < w.Start && n.idle > w.Time-outage:
		return max(w.Start, w.Time-step) // Nothing is missing, so it had no requests to export before.
	}
	return w.Start
}

// maxMetrics bounds those of a process that are remembered only because they were refused.
const maxMetrics = 256

// Intern returns the stored shape that equals s, and adds s if there is none.
func (w *Writer) Intern(s *Shape) (*Shape, error) {
	if known := w.db.shapes.find(s); known != nil {
		return known, nil
	}
	err := w.checkRoom(len(w.db.shapes.byIdentity), "sets of attributes")
	if err == nil && s.Signal == tally.NoSignal {
		err = w.Budget.Admit()
	}
	if err != nil {
		w.points(s).OverLimit++
		if len(w.p.metrics) < maxMetrics || s.Signal != tally.NoSignal {
			w.p.metric(familyOf(s.name())).refused = w.Time
		}
		return nil, err
	}
	return w.db.internLocked(s), nil
}

// Has reports whether a result of Intern is still valid.
func (w *Writer) Has(s *Shape) bool { return get(w.db.shapes.byID, s.id) == s }

// Add stores a point of an interned shape. It returns the time of the stream's point before this one.
func (w *Writer) Add(s *Shape, form Form, p *Point) (previous int64, err error) {
	w.points(s).All++
	m := w.beginMetric(s, form, p.Time)
	st := m.streams[s.id]
	if st == nil {
		if st, err = w.newStream(m, s, p); st == nil {
			return p.Time, err
		}
	}
	if st.export != w.serial {
		st.export = w.serial
		m.seen++
	} else if st.at == p.Time {
		return 0, ErrCollision
	}
	w.touch(s, p.Time)
	if st.unlisted {
		if err = w.list(m, st); err != nil {
			defer w.unlist(s, len(w.rows), p.Time)
		}
	}
	switch previous = st.at; {
	case p.Stale:
		w.sample(m, s, p.Time, absent, packed{})
		st.export, m.seen = 0, m.seen-1
	case form.Delta:
		w.addDelta(m, s, st, p)
	case form.ExactStart && p.Start != st.start && (st.start != 0 || w.p.shared):
		w.changeReplica(m, s, st, p)
	case p.Time < st.at:
		previous = w.addLate(m, s, p)
	case p.Time == st.at:
		w.points(s).Duplicates++
	case p.Start < st.start && p.Start != 0: // An older process has the same labels.
		w.points(s).Conflicts++
		w.sample(m, s, p.Time, 0, w.arena.pack(&p.Value))
	default:
		w.advance(m, s, st, p)
	}
	return previous, err
}

func (w *Writer) beginMetric(s *Shape, form Form, at int64) *metric {
	m := w.p.metric(s.family)
	if m.export != w.serial {
		m.export, m.Form, m.time, m.seen, m.timed = w.serial, form, at, 0, s.timed()
		w.metrics = append(w.metrics, m)
		if m.at == 0 {
			m.whole = w.previous
		}
		if s.Signal < tally.NumSignals {
			w.p.sent = w.p.sent.With(s.Signal)
		} else if s.Signal == tally.AllResponses && w.p.routed == nil {
			w.p.routed = map[tally.Key]uint64{}
		}
	}
	m.Hidden, w.p.sparse = form.Hidden, w.p.sparse || form.Sparse
	return m
}

func (w *Writer) newStream(m *metric, s *Shape, p *Point) (*stream, error) {
	if p.Stale {
		return nil, nil
	}
	st := &stream{absent: true}
	if err := w.admit(m, s, st); err != nil {
		m.refused = w.Time
		w.points(s).OverLimit++
		return nil, err
	}
	m.streams[s.id] = st
	old := w.Last
	if len(w.p.inherited) > 0 {
		old = w.p.inherited[s.inheritanceKey()]
	}
	if old.Time != 0 {
		last := point{at: old.Time, packed: old.packed}
		n, _ := Units(old.Number, s.Micro)
		if s.Kind == Counter {
			last.count = n
		} else {
			last.sum = n
		}
		st.set(&last, &w.scratch)
		w.row(s, old.Time, chained|absolute|hidden, last.packed)
		m.setAbsent(st, false)
	}
	return st, nil
}

// endMetric adds the mark of m, and notes the streams that a whole export lacks.
func (w *Writer) endMetric(m *metric) {
	mark := Shape{id: markShape, family: m.family}
	w.row(&mark, m.time, counted|m.visibility(), packed{count: 1})
	if m.time <= m.at {
		return
	}
	m.at = m.time
	if m.Sparse {
		return
	}
	m.whole = m.time
	if m.seen >= m.present {
		return
	}
	for id, st := range m.streams {
		if st.export != w.serial && !st.absent {
			m.setAbsent(st, true)
			w.row(&Shape{id: id, family: m.family}, m.time, chained|absent, packed{})
		}
	}
}

func (w *Writer) row(s *Shape, at int64, f flags, v packed) {
	at = max(at, w.Time-totalsKept, w.db.meta.kept[stepsKept]+step)
	w.rows = append(w.rows, newRow{row{slot{at, w.Revision, w.p.id}, s.id, f, v}, s.family})
}

// maxKeptRows bounds the memory that one export leaves to the next.
const maxKeptRows = 1 << 15

// commit stores the rows in a fresh block for each minute and family.
func (w *Writer) commit() error {
	db := w.db
	if w.Unstored {
		w.tell()
		return w.batch.Close()
	}
	w.blocks = freshBlocks{list: w.blocks.list[:0]}
	for i := range w.rows {
		r := &w.rows[i]
		if r.flags&^hidden == 0 {
			continue
		}
		w.p.oldest = min(w.p.oldest, r.at)
		w.blocks.add(r)
	}
	for _, b := range w.blocks.list {
		db.meta.serial++
		key := blockKey{period{minutes, b.start}, fresh, piece{b.family, bandOf(w.p.id), commonShard}, db.meta.serial}
		w.batch.set(key.bytes(), w.encoder.encode(b.rows))
		for t := range numTiers {
			db.markDirtyLocked(w.batch, period{t, floor(b.start, lengths[t])})
		}
	}
	if cap(w.rows) > maxKeptRows {
		w.rows, w.arena, w.blocks = nil, nil, freshBlocks{}
	}
	w.exemplars.store(db, w.batch, w.p.id)
	w.scratch = w.p.encode(w.scratch[:0])
	w.batch.set(numberedKey(keyProcess, w.p.id), w.scratch)
	if w.err != nil {
		db.broken.Store(true) // Memory is ahead of the disk.
		return w.err
	}
	if err := db.commitLocked(w.batch); err != nil {
		return err
	}
	w.tell()
	return nil
}

// freshBlocks sorts rows into their blocks, and keeps their order.
type freshBlocks struct {
	list []freshBlock
	last int
}

type freshBlock struct {
	family family
	start  int64
	rows   []row
}

func (f *freshBlocks) add(r *newRow) {
	start := startOf(r.at, minute)
	for range f.list {
		if b := &f.list[f.last]; b.family == r.family && b.start == start {
			b.rows = append(b.rows, r.row)
			return
		}
		f.last = (f.last + 1) % len(f.list)
	}
	f.last, f.list = len(f.list), slices.Grow(f.list, 1)[:len(f.list)+1]
	b := &f.list[f.last]
	*b = freshBlock{r.family, start, append(b.rows[:0], r.row)}
}
