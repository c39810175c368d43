package trafficdb

import (
	"cmp"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// This file reads the series of a roll-up from counted rows.

// longestPause is the longest time between two exports over which a series goes on.
const longestPause = 5 * minute

// A viewQuery says what is read of a roll-up.
type viewQuery struct {
	name       string
	matchers   []*labels.Matcher
	mint, maxt int64
	// buckets asks for those of increases, and values for those of the value at mint too.
	buckets, values bool
	// window is that of a rate, or 0.
	window int64
	// grain, unless it is 0, is a length of time within which only the sum of the increases matters.
	grain int64
	// all includes the senders that have ended, and the steps that not all have reported.
	all bool
}

// A view holds the series of a viewQuery in one era.
type view struct {
	viewQuery
	rollup
	era
	now     int64
	senders map[int32]*viewSender
	lines   map[[2]int32]*line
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

// A line is one series of a view.
type line struct {
	sender *viewSender
	shape  labels.Labels
	log    output // its rises
	last   int64  // the end of the last

	parts *[stepsPerMinute]cell[float64] // of the piece that is being read
}

const stepsPerMinute = minute / step

// A viewReader fills a view.
type viewReader struct {
	*view
	counter  *counter[string]
	labelsOf map[string]labels.Labels
	ofShape  []*labels.Matcher
	room     *int

	filling []*line
	spare   []*[stepsPerMinute]cell[float64]
	scratch output
}

// eachView calls f with the views of q, and lowers room by their size.
func (r *reader) eachView(q viewQuery, room *int, f func(*view) error) error {
	var ofLate []*labels.Matcher
	ofLate, q.matchers = splitMatchers(q.matchers, tally.LabelLate)
	if !q.all {
		q.mint, q.maxt = max(q.mint, r.meta.kept[detailKept]+1, r.db.oldest()-2*minute), min(q.maxt, time.Now().UnixMilli())
	}
	for e := range r.seams.eras {
		if max(q.mint, e.from) > min(q.maxt, e.end()) || !matches(ofLate, e.labels()) || q.all && e.late {
			continue
		}
		v := &view{q, rollups[q.name], e, time.Now().UnixMilli(), map[int32]*viewSender{}, map[[2]int32]*line{}}
		if q.window >= countedWindow {
			v.every = step
		}
		if err := (&viewReader{view: v, room: room}).read(r); err != nil {
			return err
		}
		if err := f(v); err != nil {
			return err
		}
	}
	return nil
}

func (v *viewReader) read(r *reader) error {
	start, end := v.maxt, v.maxt
	if !v.all { // Increases outside the range decide whether a series has samples within it.
		start, end = floor(v.mint-counterTail-2*step, minute), ceil(v.maxt+longestPause, minute)
	}
	reported, earliest := v.reportedBy(r.db)
	if v.window > 0 {
		start = min(start, floor(earliest-v.window, minute))
	}
	start, end = max(start, v.from, r.meta.kept[detailKept]), min(end, v.to)
	base, err := r.rollupTotalsBefore(v.era, min(start, v.maxt-1))
	if err != nil {
		return err
	}
	var g grouping[string]
	g, v.labelsOf = r.seriesGrouping(v.name, v.matchers, append([]string{binnacle.LabelGroup}, v.rollup.labels...))
	_, v.ofShape = splitMatchers(v.matchers, append([]string{nameLabel, binnacle.LabelRevision}, senderLabels...)...)
	v.counter = newCounter(r, base-seamReach, end, g)

	// Most senders of a day have ended, and their series need not be added up.
	since := max(floor(start-longestPause, 5*minute), base)
	if v.all {
		since = base
	}
	err = v.each(since, end, false, func(sender int32, _ *row) { v.sender(sender) })
	if !v.late {
		err = cmp.Or(err, v.readTotals(base, since))
	}
	for from := max(base, floor(r.db.oldest()-step, day)); from < end && err == nil && len(v.senders) > 0; {
		to, inSteps := v.piece(from, start, end)
		err, from = v.readPiece(from, to, inSteps, v.buckets && (v.values || from >= start)), to
	}
	for _, s := range v.senders {
		s.reported = cmp.Or(reported[[2]string{s.labels.Get(binnacle.LabelGroup), s.labels.Get(binnacle.LabelInstance)}], floor(v.now, step))
	}
	return err
}

// reportedBy returns up to when each group or node has reported, if more is expected of it, and the earliest of these times.
func (v *view) reportedBy(db *DB) (all map[[2]string]int64, earliest int64) {
	all, earliest = map[[2]string]int64{}, floor(v.now, step)
	byNode := slices.Contains(v.rollup.labels, binnacle.LabelInstance)
	db.eachExpected(func(p *process, reported int64) {
		key := [2]string{string(p.Group)}
		if byNode {
			key[1] = string(p.Node)
		} else if p.isService() {
			return
		}
		all[key], earliest = min(cmp.Or(all[key], floor(v.now, step)), reported), min(earliest, reported)
	})
	return all, earliest
}

// piece returns the end of the next time to read, and whether its steps are told apart.
func (v *view) piece(from, start, end int64) (to int64, inSteps bool) {
	if from < start {
		return min(floor(from, day)+day, start), false
	}
	if last := floor(v.maxt-minute, minute); v.grain > 0 && from > v.mint+minute && from < last {
		return min(floor(from, v.grain)+v.grain, last, end), false
	}
	return min(floor(from, minute)+minute, end), true
}

// each visits the rows of (from, to] that belong to the era.
func (v *viewReader) each(from, to int64, buckets bool, visit func(sender int32, r *row)) error {
	c := v.counter
	for i := range c.selections {
		c.selections[i].buckets = buckets
	}
	unwritten := func(from, to int64) error {
		c.firstSerial = v.serial + 1
		defer func() { c.firstSerial = 0 }()
		return c.each(minutes, from, to, visit)
	}
	if v.late {
		return unwritten(from, to)
	}
	if from == v.from && from > 0 {
		if err := unwritten(from-seamReach, from); err != nil {
			return err
		}
	}
	return c.each(days, from, to, visit)
}

func (v *viewReader) sender(number int32) *viewSender {
	if v.senders[number] == nil {
		v.senders[number] = &viewSender{labels: v.labelsOf[v.counter.keys[number]]}
	}
	return v.senders[number]
}

// line returns a series, or nil if its sender has ended.
func (v *viewReader) line(key [2]int32) *line {
	l := v.lines[key]
	if l == nil && v.senders[key[0]] != nil {
		l = &line{sender: v.senders[key[0]], shape: v.labelsOf[v.counter.keys[key[1]]]}
		v.lines[key] = l
		*v.room -= trackBytes
	}
	return l
}

// readPiece adds the rises of (from, to] to the lines.
func (v *viewReader) readPiece(from, to int64, inSteps, buckets bool) error {
	var key [2]int32
	var sender *viewSender
	var l *line
	err := v.each(from, to, buckets, func(number int32, r *row) {
		if number != key[0] {
			sender, key = v.senders[number], [2]int32{number}
		}
		if sender == nil {
			return
		}
		start, part := max(startOf(r.at, step), from), int64(0)
		if inSteps {
			part = (start - from) / step
		}
		sender.rows[part] = max(sender.rows[part], start+step)
		if r.shape == markShape {
			return
		}
		if shape := v.counter.ofShape[r.shape]; shape != key[1] {
			key[1] = shape
			l = v.fill(key)
		}
		addDurations(&l.parts[part], &r.packed, v.counter.shapes[r.shape])
	})
	v.endPiece(from)
	if *v.room < 0 {
		return errTooLarge
	}
	return err
}

// fill returns a line that has parts.
func (v *viewReader) fill(key [2]int32) *line {
	l := v.line(key)
	if l.parts == nil {
		if len(v.spare) == len(v.filling) {
			v.spare = append(v.spare, new([stepsPerMinute]cell[float64]))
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
				l.add(span{from + int64(i)*step, l.sender.rows[i]}, amountOf(c, &v.scratch))
			}
			l.parts[i].reset()
		}
		l.parts = nil
		*v.room -= len(l.log) - had
	}
	v.filling = v.filling[:0]
	for _, s := range v.senders {
		for i, to := range s.rows {
			if to != 0 {
				s.active, s.rows[i] = extend(s.active, span{from + int64(i)*step, to}, longestPause-step), 0
			}
		}
	}
}

func (v *view) labelsOf(l *line, suffix string) labels.Labels {
	return join(l.sender.labels, l.shape, v.era.labels(), labels.FromStrings(nameLabel, v.name+suffix))
}
