package activity

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/binnacle-project/binnacle/state/atomicfile"
	"github.com/binnacle-project/binnacle/state/damage"
	"github.com/binnacle-project/binnacle/state/format"
)

// The checkpoint holds, of one moment, the totals, the last point of each
// stream and the value of each roll-up. Because OTLP points are cumulative, the
// next point of a stream tells all that happened since, however long the
// manager was away: totals are exact even if the checkpoint is not the newest.
//
// The file is written beside and renamed, so that it is whole or the one
// before:
//
//	"binnacle-activity-3\n" (in 2, senders have no lag and roll-ups nothing that
//	waits to be shown; in 1, roll-ups do not say how coarse they are)
//	varint   time, Unix ns
//	layouts  uvarint count, then each: uvarint n, n float64
//	senders  uvarint count, then each with its processes and streams
//	keys     uvarint count, then each: id, total, last fed
//	roll-ups uvarint count, then each: id, value, when written
//	crc32c   of all before, 4 bytes little-endian; every version ends with it
//
// Two fields can be negative, which has no effect on the first readers of version 3. A process
// whose streams were freed has that time, negated, in place of its oldest gap. A cumulative
// stream that its process has left out has leftOutMark in place of the time of a delta point.
const (
	checkpointFile   = "activity.checkpoint"
	checkpointMagic  = "binnacle-activity-3\n"
	checkpointMagic2 = "binnacle-activity-2\n" // of the same length, as is
	checkpointMagic1 = "binnacle-activity-1\n"
	leftOutMark      = -1
	// maxCheckpoint bounds what is read back: a million streams are some 150 MB.
	maxCheckpoint = 1 << 30
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// errCheckpoint is wrapped by whatever is wrong with a checkpoint.
var errCheckpoint = errors.New("the checkpoint is damaged")

// checkpoint is the decoded file.
type checkpoint struct {
	at      int64
	senders []*sender
	keys    []*key
	rollups []*rollup
}

// restore reads the checkpoint, if there is one.
func (a *Aggregator) restore() error {
	// A checkpoint names its own version; without a number beside it, that counts.
	if err := format.Check("activity", a.o.Dir, 3); err != nil {
		return err
	}
	path := filepath.Join(a.o.Dir, checkpointFile)
	c, err := readCheckpoint(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil && !errors.Is(err, errCheckpoint) {
		return fmt.Errorf("restore the activity from %s: %w", path, err)
	}
	if err != nil {
		aside := path + ".damaged-" + a.started.UTC().Format("20060102T150405Z")
		if rerr := os.Rename(path, aside); rerr != nil {
			return fmt.Errorf("move the damaged activity checkpoint aside: %w", rerr)
		}
		a.o.Damaged.Report(a.log, damage.Report{
			Store: "activity", File: checkpointFile, KeptAt: aside, Lost: "requests_total restarts from the values that nodes report now", Err: err,
		})
		return nil
	}
	a.adopt(c)
	a.restorePairs()
	a.rollups.countPairsLocked(time.Unix(0, c.at))
	a.rollups.holdCharts()
	a.log.Info("activity restored", "time", time.Unix(0, c.at).UTC(), "senders", len(a.senders), "streams", a.streams)
	return nil
}

// readCheckpoint reads a file. If it is damaged, the error wraps errCheckpoint.
func readCheckpoint(path string) (*checkpoint, error) {
	if info, err := os.Stat(path); err == nil && info.Size() > maxCheckpoint {
		return nil, fmt.Errorf("%w: it has %d bytes, which is too large for a checkpoint", errCheckpoint, info.Size())
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return decodeCheckpoint(b)
}

func (a *Aggregator) adopt(c *checkpoint) {
	a.restored = c.at
	for _, s := range c.senders {
		a.senders[s.id] = s
		a.streams += len(s.streams)
		for _, st := range s.streams {
			if st.bounds != nil { // share them with what comes in
				st.bounds, _ = a.layouts.of(st.bounds.upper)
			}
		}
	}
	for _, k := range c.keys {
		k2 := a.keys.make(k.id)
		k2.total, k2.lastFed = k.total, k.lastFed
	}
	for _, r := range c.rollups {
		if a.rollups.get(r.id) == nil {
			a.rollups.add(r)
		}
	}
}

// save replaces a checkpoint by b, durably.
func (a *Aggregator) save(name string, b []byte) error {
	if err := atomicfile.Write(filepath.Join(a.o.Dir, name), b, 0o600); err != nil {
		return fmt.Errorf("write the activity checkpoint: %w", err)
	}
	return nil
}
