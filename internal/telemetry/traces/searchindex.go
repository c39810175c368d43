package traces

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/internal/block"
)

// reverseCursor reads keys that consist of a prefix and a block number, newest block
// first.
type reverseCursor struct {
	it     *pebble.Iterator
	prefix []byte
	begun  bool
	ok     bool // the iterator is positioned at a key
}

func newReverseCursor(db *pebble.DB, prefix []byte) (*reverseCursor, error) {
	upper := append([]byte(nil), prefix...)
	upper[len(upper)-1]++ // no prefix ends in 0xff
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: prefix, UpperBound: upper})
	if err != nil {
		return nil, err
	}
	return &reverseCursor{it: it, prefix: prefix}, nil
}

// at returns the value for block seq, valid until the next call, or false if there
// is none. seq must not rise from call to call.
func (d *reverseCursor) at(seq uint32) ([]byte, bool, error) {
	switch {
	case !d.begun:
		d.begun = true
		d.ok = d.it.SeekLT(d.key(seq + 1))
	case d.ok && d.seq() > seq:
		// It is usually the previous key. Otherwise seek.
		if d.ok = d.it.Prev(); d.ok && d.seq() > seq {
			d.ok = d.it.SeekLT(d.key(seq + 1))
		}
	}
	if !d.ok || d.seq() != seq {
		return nil, false, d.it.Error()
	}
	v, err := d.it.ValueAndErr()
	return v, err == nil, err
}

func (d *reverseCursor) key(seq uint32) []byte {
	return binary.BigEndian.AppendUint32(slices.Clip(d.prefix), seq)
}

// seq returns the block number of the current key, or 0 if the key is malformed.
func (d *reverseCursor) seq() uint32 {
	k := d.it.Key()
	if len(k) != len(d.prefix)+4 {
		return 0
	}
	return binary.BigEndian.Uint32(k[len(d.prefix):])
}

func (d *reverseCursor) close() error { return d.it.Close() }

// hourIndex reads the summaries and indexes of one partition for one search.
type hourIndex struct {
	s *Store
	p partition
	m *block.Matcher
	// cursors holds one cursor for each key prefix that the search has needed.
	cursors map[string]*reverseCursor
}

func (x *hourIndex) close() (err error) {
	for _, c := range x.cursors {
		err = errors.Join(err, c.close())
	}
	return err
}

// read returns the value that block seq has under a key prefix.
func (x *hourIndex) read(prefix []byte, seq uint32) (value []byte, ok bool, err error) {
	c := x.cursors[string(prefix)]
	if c == nil {
		if c, err = newReverseCursor(x.s.db, slices.Clone(prefix)); err != nil {
			return nil, false, err
		}
		x.cursors[string(prefix)] = c
	}
	return c.at(seq)
}

// candidates returns the rows of a block that may match. Call it for the newest
// block first. A summary or index that is missing or malformed rules out nothing.
func (x *hourIndex) candidates(seq uint32, summary []byte) (block.RowSet, error) {
	rows, err := x.m.Candidates(summary)
	if err != nil {
		x.s.meters.corrupt.Inc()
		return rows, nil
	}
	for _, term := range x.m.Terms() {
		if rows.Empty() {
			break
		}
		page, ok, err := x.read(indexPrefix(x.p, rows.PageNumber(term)), seq)
		if err != nil {
			return rows, err
		}
		if !ok {
			continue
		}
		if err := rows.FilterTerm(page, term); err != nil {
			x.s.meters.corrupt.Inc()
			x.s.log.Error("skipped an index page in a query", "block", seq, "hour", x.p.time(), "err", err)
		}
	}
	if rows.Empty() || !x.m.LimitsDuration() {
		return rows, nil
	}
	classes, ok, err := x.read(key(x.p, kindDurations), seq)
	if ok {
		rows.FilterDurations(classes, x.m)
	}
	return rows, err
}
