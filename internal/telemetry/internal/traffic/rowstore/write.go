package rowstore

import (
	"cmp"
	"math"
	"time"

	"github.com/prometheus/prometheus/storage"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// A Writer stores one export. The DB has one Writer, whose memory all exports use in turn.
type Writer struct {
	Export
	// Last, unless its time is 0, is the point from which Add counts a new stream.
	Last Inherited

	db    *DB
	batch batch
	p     *process
	err   error
	// hasIncreased says that the export adds requests or calls.
	hasIncreased bool
	restart      restart
	// formerInterval is the interval of the process before this export.
	formerInterval int64
	// awaitsSpool says that the follower gets an unstored export only when it comes again. withheld has the
	// streams of which that is so.
	awaitsSpool bool
	withheld    []*AttrSet

	serial  uint32           // numbers the exports, so that metrics and streams can tell whether this one has them
	state   increases.Stream // of the point that is being added
	metrics []*metric
	debuts  []debut
	rows    []newRow
	settled int   // how many rows settle has put into their steps
	from    int64 // the time from which the other rows count

	updates     []Update // for the follower
	otherPoints PointCounts

	arena     traffic.Arena
	diff      traffic.Value
	spreader  increases.Spreader
	report    tally.Report
	layers    krakend.Counts
	exemplars exemplarList
	encoder   blockEncoder
	blocks    freshBlocks
	scratch   traffic.Encoder
}

type newRow struct {
	Row
	family family
}

func (db *DB) newWriterLocked() *Writer {
	w := &db.writer
	w.Export = Export{}
	w.db = db
	w.batch = db.newBatch()
	w.p = nil
	w.err = nil
	w.hasIncreased = false
	w.restart = restart{}
	w.awaitsSpool = false
	w.withheld = nil
	w.metrics = w.metrics[:0]
	w.debuts = nil
	w.rows = w.rows[:0]
	w.arena = w.arena[:0]
	w.settled = 0
	w.from = math.MaxInt64
	w.exemplars = exemplarList{Encoder: w.exemplars.Encoder[:0]}
	w.Last = Inherited{}
	w.state = increases.Stream{}
	w.updates = w.updates[:0]
	w.beginUpdate()
	w.serial++
	return w
}

// Write stores the points that add gives it, all or none. An export that is written again counts
// once. When Write returns, they are readable, and the next Sync brings them to disk.
//
// Only one add runs at a time, and it must not call db.
func (db *DB) Write(x Export, add func(*Writer)) error {
	if !x.Unstored && db.ahead.Load() {
		db.broken.Store(true)
		db.repair()
	}
	x.Budget = cmp.Or(x.Budget, Budget(unlimited{}))
	return db.change(func() error {
		now := time.Now().UnixMilli()
		db.noticePauseLocked(now)
		switch {
		case x.Unstored:
			db.lastUnstored = now
			if !db.ahead.Swap(true) {
				db.aheadSince = db.storedUntilLocked()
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
		w.addDebuts()
		if w.state.Arrival.IsFurtherPart && w.hasIncreased { // A repeated export adds nothing.
			w.p.sent |= inParts
		}
		w.update().AwaitsParts = w.p.AwaitsParts()
		w.findRestart()
		w.noteStop()
		for _, m := range w.metrics {
			w.endMetric(m)
		}
		hasRequests := w.update().Points.All > 0
		w.settle()
		db.chargeLocked(w.p)
		if err := w.commit(); err != nil {
			return err
		}
		n := db.nodes[x.Node]
		n.followInterval(&w.p.Timeline)
		w.noteRun(n)
		db.exportedLocked(n, x, hasRequests)
		return nil
	})
}

// begin finds the process of the export, and places the export among the others of that process.
func (w *Writer) begin() error {
	db := w.db
	if w.Time <= db.meta.kept[stepsKept]+traffic.Minute {
		return storage.ErrTooOldSample
	}
	p, err := w.findProcess()
	if err != nil {
		return err
	}
	w.p = p
	now := time.Now().UnixMilli()
	if !w.Service && !p.isExpected(now) {
		db.unexpected++
	}
	p.heard = now
	p.addressKey = w.AddressKey
	if w.IsKrakenD {
		p.sent |= ofKrakenD
	}
	p.followShift(w.Shift, w.Time)
	if p.charged == 0 {
		p.budget = w.Budget
	}

	if err := db.inheritLocked(p); err != nil {
		return err
	}
	arrive := p.Arrive
	if p.Newest == 0 && db.wasCutOffLocked(w.Node, w.Start) {
		arrive = p.ArriveAfterOutage
	}
	n := db.heardLocked(&w.Export)
	if p.Newest == 0 {
		p.Newest = cmp.Or(w.Continues, w.beginning(n))
		w.doubtBeginning(n)
		if w.Unstored {
			p.unstoredSince = cmp.Or(p.Newest, w.Time)
		} else {
			db.noteBeginningLocked(p, p.Newest)
		}
	}
	n.counted = max(n.counted, w.Time)
	if p.Newest == 0 || p.Newest < db.meta.forgotten { // This export only sets the baselines.
		p.Newest = 0
		p.Doubt = w.Time - increases.ExportSkew
	}

	w.correctBeginning()
	waited := p.Waits()
	w.formerInterval = p.expectedInterval()
	if p.HasInterval() && p.Newest < db.opened && w.Time >= db.opened {
		p.Resumed = w.Time
	}
	arrival := arrive(w.Time)
	if w.Managed && arrival.SpreadUntil != 0 { // A node's steps are otherwise exact.
		db.losses.add(loss{arrival.Previous, arrival.SpreadUntil, api.GapEstimated, p.Group, p.Node})
	}
	if w.Managed && p.WasSkipped(w.Time) && traffic.StartOf(w.Time, traffic.Step) != traffic.StartOf(p.Newest, traffic.Step) {
		db.losses.add(loss{p.Before, p.Newest, api.GapEstimated, p.Group, p.Node})
	}
	// The reason of a failure follows from its call, which can be in another part.
	if p.splits() && !arrival.IsFurtherPart && w.Time == p.Newest && p.Before != 0 {
		p.AwaitParts()
	}
	if !waited || arrival.FillsGap {
		p.waiting = p.heard
	}
	if w.Unstored {
		w.beginUnstored(arrival)
	}
	w.state = increases.Stream{Process: &p.Timeline, Arrival: arrival, Damaged: db.meta.damaged, Readmitted: w.Readmitted}
	return nil
}

// findProcess returns the process of the export with its streams in memory, and adds it if it is new.
func (w *Writer) findProcess() (*process, error) {
	db := w.db
	w.scratch = w.identity(w.scratch[:0])
	known := db.senders[string(w.scratch)]
	if known != nil {
		if known.live == nil {
			if err := db.restoreLocked(known); err != nil {
				return nil, err
			}
		}
		// A sender whose role or name changes gets another process, so that its earlier counts stay where they are.
		becomesGateway := known.isService() && !w.Service
		isInPlace := known.Group == w.Group && known.Node == w.Node
		if isInPlace && !becomesGateway && !w.setsClockBack(known) {
			return known, nil
		}
	}

	if err := w.checkRoom(len(db.senders), "processes"); err != nil {
		if !w.Service {
			db.losses.add(loss{w.Time - increases.ExportSkew - traffic.Step, w.Time, api.GapRefused, w.Group, w.Node})
		}
		return nil, err
	}
	p := &process{Sender: w.Sender, Timeline: increases.Timeline{First: w.Time, OfNode: w.Managed}, oldest: w.Time}
	p.aggregate = db.aggregateLocked(w.batch, w.Sender, w.Service)
	p.id = uint32(len(db.processes))
	db.addProcessLocked(p)
	db.wakeLocked(p)
	if err := db.inheritLocked(p); err != nil { // The streams of known are still in memory.
		return nil, err
	}
	if known != nil && !known.Waits() {
		db.releaseLocked(known)
	}
	if w.Service {
		p.sent = ofService
	}
	return p, nil
}

// maxFirstInterval is how long after its start a sender makes its first export at the latest. It is
// three default intervals of the SDKs, as outage is three intervals of a node.
const maxFirstInterval = 3 * traffic.Minute

// beginning returns the time from which the first export of a process counts, or 0 if its
// requests may be of any age, or may have been counted under another name.
func (w *Writer) beginning(n *node) (from int64) {
	m := &w.db.meta
	for _, p := range w.p.inherited {
		// Counters alone show that an earlier export had no traffic, if the store would have got that traffic.
		showsIdleExport := p.Time > max(m.switched(), m.created) && p.Time < w.Time-increases.ExportSkew
		if p.Count > 0 || showsIdleExport {
			from = max(from, p.Time)
		}
	}
	switch {
	case from != 0:
		return from
	case w.hasUnknownStart():
		return 0
	case w.Managed:
		return w.beginningOfWorker(n)
	}

	wasIdle := n.idle > w.Start && n.idle < w.Time-increases.ExportSkew && w.Time-n.idle <= increases.MaxInterval
	isYoung := w.Time-w.Start <= maxFirstInterval || w.beganInAbsence()
	// An empty export before the first of this process was that of a replica which intake cannot tell from it.
	hasExportedBefore := n.interval != 0 && w.Time-w.Start > n.interval*3/2
	switch {
	case wasIdle && w.Start != 0 && (hasExportedBefore || !isYoung):
		return n.idle
	case isYoung:
		return w.Start
	}
	return 0
}

// hasUnknownStart reports whether no point of the export says since when it has counted. See increases.Point.HasStart.
func (w *Writer) hasUnknownStart() bool { return w.Start >= w.Time }

// beginningOfWorker is beginning for a process of a node, which has only one name.
func (w *Writer) beginningOfWorker(n *node) int64 {
	m := &w.db.meta
	predatesStore := w.Start < cmp.Or(m.switched(), m.created) && w.Time-w.Start > outage
	// No export of such a node is missing, and its last one had no requests.
	wasIdle := w.Start >= w.db.opened && n.gapEnd < w.Start && n.idle > w.Time-outage
	// A worker that was busy before the outage would be known, so its start is that of a wrong clock.
	beganInOutage := n.counted != 0 && n.gapEnd > n.counted && w.Readmitted == 0
	switch {
	case predatesStore && beganInOutage:
		return n.counted
	case w.Start < w.Readmitted, predatesStore:
		return 0
	case wasIdle:
		return max(w.Start, w.Time-traffic.Step)
	}
	return w.Start
}

// Intern returns the stored attribute set that equals s, and adds s if there is none. At the limit, it
// may return a set whose points Add counts only among the others.
func (w *Writer) Intern(s *AttrSet) (*AttrSet, error) {
	if known := w.db.attrSets.find(s); known != nil {
		return known, nil
	}
	err := w.checkRoom(len(w.db.attrSets.byIdentity), "sets of attributes")
	if err == nil && s.Signal == tally.NoSignal {
		err = w.Budget.Admit()
	}
	switch {
	case err == nil:
		return w.db.internLocked(s), nil
	case w.overflows(s, err):
		return s, nil
	}
	w.refuse(s)
	return nil, err
}

// Has reports whether a result of Intern is still valid.
func (w *Writer) Has(s *AttrSet) bool { return s.overflow == nil && get(w.db.attrSets.byID, s.id) == s }

func (w *Writer) beginMetric(s *AttrSet, form increases.Form, at int64) *metric {
	m := w.p.metric(s.family)
	if m.export != w.serial {
		m.export = w.serial
		m.Form = form
		m.time = at
		m.seen = 0
		m.timed = s.timed()
		w.metrics = append(w.metrics, m)
		if m.Newest == 0 {
			m.Whole = w.state.Arrival.Previous
		}
		m.noteCounted(s, at)
		if s.Signal < tally.NumSignals {
			w.p.sent = w.p.sent.With(s.Signal)
		}
	}
	m.Hidden = form.Hidden
	w.p.Sparse = w.p.Sparse || form.Sparse
	return m
}

// endMetric adds the heartbeat of m, and notes the streams that a whole export lacks.
func (w *Writer) endMetric(m *metric) {
	heartbeat := AttrSet{id: heartbeatID, family: m.family}
	w.row(&heartbeat, m.time, counted|m.visibility(), traffic.Packed{Count: 1})
	if m.time <= m.Newest {
		return
	}
	m.Newest = m.time
	if m.Sparse {
		return
	}
	m.Whole = m.time
	w.endEarlierRun(m)
	if m.seen >= m.present {
		return
	}
	for id, st := range m.streams {
		if st.export != w.serial && !st.absent {
			m.setAbsent(st, true)
			w.row(&AttrSet{id: id, family: m.family}, m.time, cumulative|absent, traffic.Packed{})
		}
	}
}

func (w *Writer) row(s *AttrSet, at int64, f flags, v traffic.Packed) {
	w.rowAt(s, max(at, w.Time-checkpointKept, w.db.meta.kept[stepsKept]+traffic.Step), f, v)
}

// rowAt is row for a time of any age. Only a row that is merely counted may be older than the steps.
func (w *Writer) rowAt(s *AttrSet, at int64, f flags, v traffic.Packed) {
	w.rows = append(w.rows, newRow{Row{Slot{at, w.Revision, w.p.id}, s.id, f, v}, s.family})
}
