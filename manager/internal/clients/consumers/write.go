package consumers

import (
	"encoding/binary"
	"errors"
	"io"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

const (
	// maxAhead is how far a node's clock may be ahead. Later reports count when they arrive.
	maxAhead = time.Minute
	// patience is how long a store that cannot write asks for retries. A node's other telemetry
	// waits behind a report, so further ones are refused, and show as gaps.
	patience = time.Minute
)

// Write counts an encoded report of a node, unless it has been counted. All of it counts or
// nothing does, and Sync makes that durable. An error may wrap usage.ErrReport, or have the
// method RetryAfter.
func (s *Store) Write(from binnacle.Origin, report []byte) error {
	if s.o.Retention == 0 && !usage.OfObjectives(report) {
		return nil
	}
	if s.full() {
		return errFull // The other stores wait too.
	}
	err := s.write(from, report)
	s.mu.Lock()
	defer s.mu.Unlock()
	if why, failed := errors.AsType[unavailable](err); !failed || why == errClosed {
		s.failingSince = time.Time{}
	} else if s.failingSince = timerange.EarlierSet(s.failingSince, time.Now()); time.Since(s.failingSince) > patience {
		return errors.New(string(why))
	}
	return err
}

func (s *Store) write(from binnacle.Origin, report []byte) error {
	return s.use(true, func(db *pebble.DB) error {
		s.writing.Lock()
		defer s.writing.Unlock()
		var r usage.Report
		if err := r.Decode(report); err != nil {
			return err
		}
		now, kind, add := time.Now(), byte(kindProcess), addReport
		if r.Objectives {
			kind, add = kindVerdictProcess, s.addVerdicts
		}
		if r.Time.After(now.Add(maxAhead)) {
			r.Time = now
		} else if r.Time.Before(now.Add(-s.retention(kind))) {
			return nil
		}
		key := processKey(kind, r.Process, from.Node)
		p, err := readProcess(db, key, r.Started)
		p.group = from.Group
		if err != nil || !p.add(r.Sequence, r.Time) {
			return err
		}
		p.learn(Tail{Sequence: r.Sequence, Time: r.Time, State: r.State})
		if p.NodeName == "" {
			p.NodeName, _ = s.o.Node(from.Node)
		}
		s.Heard(from.Node, r.Time)
		if s.o.Observe != nil && len(r.Endpoints) > 0 {
			s.o.Observe(from, &r)
		}
		if err := s.number(r.Consumers, r.Time); err != nil {
			return unavailable("store the names of consumers: " + err.Error())
		}
		b := db.NewBatch()
		defer b.Close()
		if err := errors.Join(s.addToJournal(b, key, from.Group, &r, now), addSeen(b, from.Group, &r), add(b, from, &r, now)); err != nil {
			return err
		}
		return s.commit(b, key, p)
	})
}

// addSeen notes that the consumers of a report, which are numbers, have called.
func addSeen(b *pebble.Batch, group binnacle.Group, r *usage.Report) (err error) {
	var key []byte
	value := sum{first: r.Time, last: r.Time}.append(nil)
	for _, id := range r.Consumers {
		key = usage.AppendString(append(append(key[:0], kindSeen), id...), string(group))
		err = errors.Join(err, b.Merge(key, value, nil))
	}
	return err
}

// addReport writes a report, whose consumers are numbers, to all tiers.
func addReport(b *pebble.Batch, from binnacle.Origin, r *usage.Report, now time.Time) (err error) {
	group := usage.AppendString(nil, string(from.Group))
	if tiers[0].has(r.Time, now) && len(r.Rows) > 0 {
		key := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(tiers[0].key(r.Time), r.Process), r.Sequence)
		err = b.Set(key, r.Append(usage.AppendString(group[:len(group):len(group)], string(from.Node))), nil)
	}
	var starts [][]byte
	for _, t := range tiers[1:] {
		starts = append(starts, t.key(r.Time.Truncate(t.step)))
	}
	if slice, ok := sliceAt(r.Time); ok {
		starts = append(starts, slice.key(slice.from))
	}
	var key, value []byte
	for _, start := range starts {
		for _, row := range r.Rows {
			e := r.Endpoints[row.Endpoint]
			key = append(append(append(key[:0], start...), r.Consumers[row.Consumer]...), group...)
			key, value = usage.AppendString(usage.AppendString(key, e.Method), e.Route), sum{r.Time, r.Time, row.Counts}.append(value[:0])
			err = errors.Join(err, b.Merge(key, value, nil))
		}
	}
	return err
}

// sum is some requests, with the times of the first and the last.
type sum struct {
	first, last time.Time
	usage.Counts
}

func (s sum) append(b []byte) []byte {
	return s.Append(usage.AppendNumbers(b, uint64(s.last.UnixMilli()), uint64(s.last.Sub(s.first).Milliseconds())))
}

func (s *sum) cover(first, last time.Time) {
	s.first, s.last = timerange.EarlierSet(s.first, first), timerange.Later(s.last, last)
}

// sums lets a write add to a sum without reading it.
var sums = &pebble.Merger{Name: "binnacle.usage", Merge: func(_, value []byte) (pebble.ValueMerger, error) {
	s := new(sum)
	return s, s.MergeNewer(value)
}}

// MergeNewer adds an encoded sum.
func (s *sum) MergeNewer(value []byte) error {
	d := usage.NewDecoder(value)
	last := d.Time()
	s.cover(last.Add(-time.Duration(d.Uvarint())*time.Millisecond), last)
	d.AddTo(&s.Counts)
	return d.Check()
}

// MergeOlder implements pebble.ValueMerger.
func (s *sum) MergeOlder(value []byte) error { return s.MergeNewer(value) }

// Finish implements pebble.ValueMerger.
func (s *sum) Finish(bool) ([]byte, io.Closer, error) { return s.append(nil), nil, nil }

// eachSeen calls f with the first and last request of each consumer to each group.
func eachSeen(db *pebble.DB, f func(key []byte, id consumerID, group string, seen sum)) error {
	return each(db, kindSeen, func(key, value []byte) error {
		var seen sum
		err := seen.MergeNewer(value)
		d := usage.NewDecoder(key[1+idBytes:])
		f(key, idOf(key[1:]), string(d.Bytes()), seen)
		return err
	})
}
