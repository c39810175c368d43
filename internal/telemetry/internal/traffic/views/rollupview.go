package views

import (
	"cmp"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// This file reads the series of a roll-up from counted rows.

// longestPause is the longest time between two exports over which a series goes on.
const longestPause = increases.MaxInterval

// maxLead is more than a series can begin before its first row. See sampling.lead.
const maxLead = 2 * traffic.Minute

// A viewQuery says what is read of a roll-up.
type viewQuery struct {
	name       string
	matchers   []*labels.Matcher
	mint, maxt int64
	// buckets asks for the buckets of increases, and values for the buckets of the value at mint too.
	buckets, values bool
	// window is the range of a rate, or 0.
	window int64
	// grain, unless it is 0, is a length of time within which only the sum of the increases matters.
	grain int64
	// all includes the senders that have ended, and the steps that not all have reported.
	all bool
}

// A view holds the series of a viewQuery in one segment.
type view struct {
	viewQuery
	Rollup
	segment
	now     int64
	senders map[int32]*viewSender
	series  map[[2]int32]*viewSeries
	// byMinutesFrom is the time from which no rows of coarser tiers are read, unless grain allows them.
	byMinutesFrom int64
}

// A viewSender stands for the processes that have the same labels in a roll-up.
type viewSender struct {
	labels   labels.Labels
	active   []span // when they have exported, in order
	reported int64

	rows [stepsPerMinute]int64 // the newest of each part of the piece that is being read
}

// A span is the time (from, to].
type span struct{ from, to int64 }

// extend adds a later span to a list, and joins it with the last unless a longer pause lies between them.
func extend(list []span, s span, pause int64) []span {
	if n := len(list); n > 0 && s.from-list[n-1].to <= pause {
		list[n-1].to = max(list[n-1].to, s.to)
		return list
	}
	return append(list, s)
}

// A viewSeries is one series of a view.
type viewSeries struct {
	sender  *viewSender
	attrSet labels.Labels
	log     traffic.Encoder // its increases
	last    int64           // the end of its last increase

	parts *[stepsPerMinute]traffic.Accumulator[float64] // of the piece that is being read
}

const stepsPerMinute = traffic.Minute / traffic.Step

// A viewReader fills a view.
type viewReader struct {
	*view
	store     snapshot
	counter   *rowstore.Counter[string]
	labelsOf  labelsByKey
	ofAttrSet []*labels.Matcher
	room      *int

	filling []*viewSeries
	spare   []*[stepsPerMinute]traffic.Accumulator[float64]
	scratch traffic.Encoder
}

// eachView calls f with the views of q, and lowers room by their size.
func (r snapshot) eachView(q viewQuery, room *int, f func(*view) error) error {
	var ofLate []*labels.Matcher
	ofLate, q.matchers = splitMatchers(q.matchers, tally.LabelLate)
	if !q.all {
		q.mint = max(q.mint, r.DetailSince()+1, r.db.Oldest()-maxLead)
		q.maxt = min(q.maxt, time.Now().UnixMilli())
	}
	// A series begins a step and its lead before its first row, and a counter bridges one more step.
	r.dependence.noteLookahead(rollups[q.name].lead + 2*traffic.Step)
	r.dependence.noteProvisional(traffic.Floor(time.Now().UnixMilli(), traffic.Step))
	for e := range segmentsOf(r.Cutovers()) {
		if max(q.mint, e.from) > min(q.maxt, e.end()) || !matches(ofLate, e.labels()) || (q.all && e.late) {
			continue
		}
		v := &view{viewQuery: q, Rollup: *rollups[q.name], segment: e, now: time.Now().UnixMilli(), senders: map[int32]*viewSender{}, series: map[[2]int32]*viewSeries{}}
		if q.window >= CountedWindow {
			v.every = traffic.Step
		}
		if err := (&viewReader{view: v, store: r, room: room}).read(); err != nil {
			return err
		}
		if err := f(v); err != nil {
			return err
		}
	}
	return nil
}

func (v *viewReader) read() error {
	r := v.store
	start, end := v.maxt, v.maxt
	if !v.all { // Increases outside the range decide whether a series has samples within it.
		start = traffic.Floor(v.mint-counterTail-2*traffic.Step, traffic.Minute)
		end = traffic.Ceil(v.maxt+longestPause, traffic.Minute)
	}
	reported, earliest := v.reportedBy(r.db)
	if v.window > 0 {
		start = min(start, traffic.Floor(earliest-v.window, traffic.Minute))
	}
	start = max(start, v.from, r.DetailSince())
	end = min(end, v.to)
	base, err := v.checkpointBefore(min(start, v.maxt-1))
	if err != nil {
		return err
	}
	var g rowstore.Grouping[string]
	g, v.labelsOf = r.seriesGrouping(v.name, v.matchers, v.labelNames())
	_, v.ofAttrSet = splitMatchers(v.matchers, append([]string{rowstore.NameLabel, binnacle.LabelRevision}, rowstore.SenderLabels...)...)
	v.counter = rowstore.NewCounter(r.Reader, base-cutoverReach, end, g)

	// Most senders of a day have ended, and their series need not be added up.
	since := max(traffic.Floor(start-longestPause, rowstore.Lengths[rowstore.FiveMinutes]), base)
	if v.all {
		since = base
	}
	err = v.each(since, end, false, func(sender int32, _ *rowstore.Row) { v.sender(sender) })
	// Above minutes, a row has the newest time of its process, even if its revision has ended earlier.
	// That must not decide whether a pause is bridged, or a sample would depend on the start of the query.
	v.byMinutesFrom = start
	if !v.all && v.hasSeveralRevisions() {
		v.byMinutesFrom = min(max(since, r.DetailSince()), start)
	}
	if !v.late {
		err = cmp.Or(err, v.readCheckpoint(base, since))
	}
	for from := max(base, traffic.Floor(r.db.Oldest()-traffic.Step, traffic.Day)); from < end && err == nil && len(v.senders) > 0; {
		to, inSteps := v.piece(from, start, end)
		err = v.readPiece(from, to, inSteps, v.buckets && (v.values || from >= start))
		from = to
	}
	for _, s := range v.senders {
		s.reported = cmp.Or(reported[[2]string{s.labels.Get(binnacle.LabelGroup), s.labels.Get(binnacle.LabelInstance)}], traffic.Floor(v.now, traffic.Step))
		r.dependence.noteProvisional(s.reported)
		for _, active := range s.active {
			r.dependence.notePause(active.to)
		}
	}
	return err
}

// hasSeveralRevisions reports whether the senders of some group differ in their revisions.
func (v *view) hasSeveralRevisions() bool {
	revisions := map[string]string{}
	for _, s := range v.senders {
		group, revision := s.labels.Get(binnacle.LabelGroup), s.labels.Get(binnacle.LabelRevision)
		if other, known := revisions[group]; known && other != revision {
			return true
		}
		revisions[group] = revision
	}
	return false
}

// reportedBy returns up to when each group or node has reported, if more is expected of it, and the earliest of these times.
func (v *view) reportedBy(db *rowstore.DB) (all map[[2]string]int64, earliest int64) {
	all = map[[2]string]int64{}
	earliest = traffic.Floor(v.now, traffic.Step)
	byNode := v.has(byInstance)
	db.EachExpected(func(p rowstore.Progress) {
		key := [2]string{string(p.Group)}
		if byNode {
			key[1] = string(p.Node)
		} else if p.Service {
			return
		}
		all[key] = min(cmp.Or(all[key], traffic.Floor(v.now, traffic.Step)), p.Shown())
		earliest = min(earliest, p.Shown())
	})
	return all, earliest
}

// piece returns the end of the next time to read, and whether its steps are told apart.
func (v *view) piece(from, start, end int64) (to int64, inSteps bool) {
	if from < v.byMinutesFrom {
		return min(traffic.Floor(from, traffic.Day)+traffic.Day, v.byMinutesFrom), false
	}
	if from < start {
		return min(traffic.Floor(from, traffic.Minute)+traffic.Minute, start), false
	}
	if last := traffic.Floor(v.maxt-traffic.Minute, traffic.Minute); v.grain > 0 && from > v.mint+traffic.Minute && from < last {
		return min(traffic.Floor(from, v.grain)+v.grain, last, end), false
	}
	return min(traffic.Floor(from, traffic.Minute)+traffic.Minute, end), true
}

// each visits the rows of (from, to] that belong to the segment.
func (v *viewReader) each(from, to int64, buckets bool, visit func(sender int32, r *rowstore.Row)) error {
	v.counter.SetBuckets(buckets)
	if v.late {
		return v.counter.EachRowAfter(v.serial, from, to, visit)
	}
	if beginsAtCutover := from == v.from && from > 0; beginsAtCutover {
		if err := v.counter.EachRowAfter(v.serial, from-cutoverReach, from, visit); err != nil {
			return err
		}
	}
	return v.counter.EachRow(from, to, visit)
}

func (v *viewReader) sender(number int32) *viewSender {
	if v.senders[number] == nil {
		v.senders[number] = &viewSender{labels: v.labelsOf[v.counter.Key(number)]}
	}
	return v.senders[number]
}

// seriesOf finds or adds a series. It returns nil if the sender has ended.
func (v *viewReader) seriesOf(key [2]int32) *viewSeries {
	l := v.series[key]
	if l == nil && v.senders[key[0]] != nil {
		l = &viewSeries{sender: v.senders[key[0]], attrSet: v.labelsOf[v.counter.Key(key[1])]}
		v.series[key] = l
		*v.room -= rowstore.TrackBytes
	}
	return l
}

// readPiece adds the increases of (from, to] to the series.
func (v *viewReader) readPiece(from, to int64, inSteps, buckets bool) error {
	var key [2]int32
	var sender *viewSender
	var l *viewSeries
	err := v.each(from, to, buckets, func(number int32, r *rowstore.Row) {
		if number != key[0] {
			sender = v.senders[number]
			key = [2]int32{number}
		}
		if sender == nil {
			return
		}
		start := max(traffic.StartOf(r.At, traffic.Step), from)
		part := int64(0)
		if inSteps {
			part = (start - from) / traffic.Step
		}
		sender.rows[part] = max(sender.rows[part], start+traffic.Step)
		if r.IsHeartbeat() {
			return
		}
		if attrSet := v.counter.AttrSetNumber(r); attrSet != key[1] {
			key[1] = attrSet
			l = v.fill(key)
		}
		rowstore.AddDurations(&l.parts[part], &r.Packed, v.store.AttrSetOf(r))
	})
	v.endPiece(from)
	if *v.room < 0 {
		return rowstore.ErrTooLarge
	}
	return err
}

// fill returns a series that has memory for the steps of the piece that is being read.
func (v *viewReader) fill(key [2]int32) *viewSeries {
	l := v.seriesOf(key)
	if l.parts == nil {
		if len(v.spare) == len(v.filling) {
			v.spare = append(v.spare, new([stepsPerMinute]traffic.Accumulator[float64]))
		}
		l.parts, v.filling = v.spare[len(v.filling)], append(v.filling, l)
	}
	return l
}

func (v *viewReader) endPiece(from int64) {
	for _, l := range v.filling {
		had := len(l.log)
		for i := range l.parts {
			if c := &l.parts[i]; c.Count > 0 {
				l.add(span{from + int64(i)*traffic.Step, l.sender.rows[i]}, packFloats(c, &v.scratch))
			}
			l.parts[i].Reset()
		}
		l.parts = nil
		*v.room -= len(l.log) - had
	}
	v.filling = v.filling[:0]
	for _, s := range v.senders {
		for i, to := range s.rows {
			if to != 0 {
				s.active = extend(s.active, span{from + int64(i)*traffic.Step, to}, longestPause-traffic.Step)
				s.rows[i] = 0
			}
		}
	}
}

func (v *view) labelsOf(l *viewSeries, suffix string) labels.Labels {
	return join(l.sender.labels, l.attrSet, v.segment.labels(), labels.FromStrings(rowstore.NameLabel, v.name+suffix))
}
