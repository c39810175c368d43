package rowstore

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// A sample is the value at the last checkpoint plus the rows since. So it costs at most the rows of
// a day, and the expiry of older rows does not change it. Streams and roll-ups both have checkpoints.

// checkpointKept is how long a silent process stays in the checkpoints. A process that returns later
// counts from its next export.
const checkpointKept = 2 * traffic.Day

// checkpointStreams adds the hours of a day to the checkpoint before it. It drops the streams that have
// been absent all day, and the streams of processes that have long been silent.
func (f *downsampler) checkpointStreams() error {
	if f.tier != days {
		return nil
	}
	before, err := f.checkpointBefore(f.start)
	old, oldErr := f.pieces(days, checkpoint, before.start, before.end())
	pieces, newErr := f.pieces(hours, full, f.start, f.end())
	if err := cmp.Or(err, oldErr, newErr); err != nil {
		return err
	}
	running := f.Senders(f.start-checkpointKept, math.MaxInt64)
	done := map[piece]bool{}
	for _, p := range append(pieces, old...) {
		if done[p] {
			continue
		}
		done[p] = true
		f.clear()
		if err := cmp.Or(f.gather(days, checkpoint, p, before.start, before.end()), f.gather(hours, full, p, f.start, f.end())); err != nil {
			return err
		}
		gone := map[[2]uint32]bool{}
		for _, r := range f.rows {
			absentAllDay := r.flags.has(absent) && traffic.StartOf(r.At, traffic.Day) < f.start
			gone[[2]uint32{r.process, r.attrSet}] = absentAllDay || running[r.process] == nil
		}
		rows := slices.DeleteFunc(f.rows, func(r Row) bool { return gone[[2]uint32{r.process, r.attrSet}] })
		if err := f.replace(checkpoint, p, condense(&f.condensed, rows, cumulative)); err != nil {
			return err
		}
	}
	return nil
}

// checkpointBefore returns the newest day with a checkpoint of streams that ends by t, and that no dirty
// day precedes. It returns the day before 1970 if there is none.
func (r *Reader) checkpointBefore(t int64) (period, error) {
	if len(r.dirty[days]) > 0 {
		t = min(t, r.dirty[days][0])
	}
	if r.it.SeekLTWithLimit(firstKey(days, checkpoint, traffic.Floor(t, traffic.Day)), firstKey(days, checkpoint, 0)) == pebble.IterValid {
		if k, valid := parseBlockKey(r.it.Key()); valid && k.kind == checkpoint {
			return k.period, nil
		}
	}
	return period{days, -traffic.Day}, r.it.Error()
}

// A RollupSource computes the checkpoints of the roll-ups. Package views has the one implementation.
type RollupSource interface {
	// Checkpoints returns the values of all roll-ups at a time.
	Checkpoints(db *DB, r *Reader, at int64) ([]RollupCheckpoint, error)
	// Written describes the roll-ups that an older version has written after a time, and returns
	// their last values. The cutover is zero if there are none.
	Written(after int64) (Cutover, []RollupCheckpoint)
}

// A RollupCheckpoint has the values of the series of one roll-up that share the labels of a sender.
type RollupCheckpoint struct {
	Rollup string
	Sender labels.Labels
	// Active is the time of the sender's last export.
	Active int64
	// Series is opaque to the store, which compresses it.
	Series traffic.Encoder
}

// rollupCheckpointKey returns the key before all checkpoints of a time.
func rollupCheckpointKey(at int64) []byte {
	return bigEndian.AppendUint64([]byte{keyRollupCheckpoint}, uint64(max(at, 0)))
}

func rollupCheckpointPrefix(at int64, name string) []byte {
	return bigEndian.AppendUint32(rollupCheckpointKey(at), uint32(familyOf(name)))
}

func (db *DB) storeRollupCheckpoints(b batch, at int64, all []RollupCheckpoint) {
	for _, c := range all {
		var head traffic.Encoder
		head.Labels(c.Sender)
		head.Int(c.Active / traffic.Step)
		key := bigEndian.AppendUint64(rollupCheckpointPrefix(at, c.Rollup), c.Sender.Hash())
		b.set(key, db.zstd.EncodeAll(c.Series, head))
	}
}

// decode reads a stored checkpoint into c, and reports whether wanted has selected it by its Sender
// and Active. Only then does it read the series.
func (c *RollupCheckpoint) decode(stored []byte, wanted func(*RollupCheckpoint) bool) (selected bool, err error) {
	in := traffic.NewDecoder(stored)
	c.Sender = in.Labels()
	c.Active = in.Int() * traffic.Step
	if in.Err() != nil || !wanted(c) {
		return false, in.Err()
	}
	if c.Series, err = decompressor.DecodeAll(in.Rest(), c.Series[:0]); err != nil {
		return false, fmt.Errorf("%w: %w", traffic.ErrMalformed, err)
	}
	return true, nil
}

// checkpointRollups ends a day with a checkpoint. It does the same for the hour of a cutover, whose
// minutes expire first.
func (f *downsampler) checkpointRollups() error {
	hasCutover := slices.ContainsFunc(f.cutovers, func(c Cutover) bool { return f.start <= c.At() && c.At() < f.end() })
	isDue := f.tier == days || (f.tier == hours && hasCutover)
	if !isDue || f.db.o.Rollups == nil {
		return nil
	}
	all, err := f.db.o.Rollups.Checkpoints(f.db, f.Reader, f.end())
	if err != nil {
		return err
	}
	b := f.db.newBatch()
	defer b.Close()
	b.deleteRange(rollupCheckpointKey(f.end()), rollupCheckpointKey(f.end()+1)) // Its senders may have been merged since.
	f.db.storeRollupCheckpoints(b, f.end(), all)
	return b.Commit(pebble.NoSync)
}

// RollupCheckpointIn returns the time of the newest checkpoint in (from, to] that lacks no row, or else from.
func (r *Reader) RollupCheckpointIn(from, to int64) (int64, error) {
	const timeBytes = 8
	for r.it.SeekLT(rollupCheckpointKey(to+1)) && len(r.it.Key()) > timeBytes {
		at := int64(bigEndian.Uint64(r.it.Key()[1:]))
		if at <= from {
			break
		}
		dirty := r.dirty[days]
		if at%traffic.Day != 0 {
			dirty = r.dirty[hours]
		}
		if len(dirty) == 0 || dirty[0] >= at {
			return at, nil
		}
		to = at - 1
	}
	return from, r.it.Error()
}

// EachRollupCheckpoint calls f with the checkpoints of a roll-up at a time that wanted selects by their
// Sender and Active. Their series are valid only during the call.
func (r *Reader) EachRollupCheckpoint(rollup string, at int64, wanted func(*RollupCheckpoint) bool, f func(*RollupCheckpoint) error) error {
	c := RollupCheckpoint{Rollup: rollup}
	prefix := rollupCheckpointPrefix(at, rollup)
	for ok := r.it.SeekGE(prefix); ok && bytes.HasPrefix(r.it.Key(), prefix); ok = r.it.Next() {
		stored, err := r.it.ValueAndErr()
		if err != nil {
			return err
		}
		selected, err := c.decode(stored, wanted)
		if selected {
			err = f(&c)
		}
		if err != nil {
			return err
		}
	}
	return r.it.Error()
}
