package activity

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/storage/format"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// Older versions have kept their totals, the last point of each stream and the value of each
// roll-up in a checkpoint. It is read once, and then removed:
//
//	"binnacle-activity-4\n"
//	varint   time, Unix ns
//	layouts  uvarint count, then each: uvarint n, n float64
//	senders  uvarint count, then each with its processes and streams
//	keys     uvarint count, then each: id, total, last fed
//	roll-ups uvarint count, then each: id, value, when written
//	progress since when reasons are counted, the lanes, and the deliveries
//	crc32c   of all before, 4 bytes little-endian; every version ends with it
//
// Version 3 has no progress, gaps, counters or lanes. In 2, senders have no lag and roll-ups
// nothing that waits to be shown. In 1, roll-ups do not say how coarse they are. These three are
// in oldCheckpointFile.
const (
	checkpointFile    = "live.checkpoint"
	oldCheckpointFile = "activity.checkpoint"
	// oldPairsFile has the even roll-ups of pairs in version 3.
	oldPairsFile      = "pairs.checkpoint"
	checkpointVersion = 4
	checkpointMagic   = "binnacle-activity-4\n"
	// maxCheckpoint bounds what is read back: a million streams are some 150 MB.
	maxCheckpoint = 1 << 30
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// errCheckpoint is wrapped by whatever is wrong with a checkpoint.
var errCheckpoint = errors.New("the checkpoint is damaged")

// checkpoint is what is needed of the file. Upgraded is its time.
type checkpoint struct {
	state
	version int
	streams map[binnacle.NodeID]oldSender
	waiting []*waitingSeries
	gaps    map[binnacle.Origin][]gap
}

// A waitingSeries has parts that were not written. all is its value with them.
type waitingSeries struct {
	series
	id  rollupID
	all cumulative
}

// A gap has the requests of a stream that waited for a spool.
type gap struct {
	attrSet rowstore.AttrSet
	point   increases.Point
}

// readOldCheckpoint returns nil if there is none. One that is damaged is put aside, and costs the totals.
func (a *Aggregator) readOldCheckpoint() (*checkpoint, error) {
	if a.o.Dir == "" {
		return nil, nil
	}
	if err := os.MkdirAll(a.o.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("create the activity directory: %w", err)
	}
	// A checkpoint names its own version; without a number beside it, that counts.
	if err := format.Check("activity", a.o.Dir, checkpointVersion); err != nil {
		return nil, err
	}
	name := oldCheckpointFile // It is the newer one, because each version removes it.
	if _, err := os.Stat(filepath.Join(a.o.Dir, name)); err != nil {
		name = checkpointFile
	}
	path := filepath.Join(a.o.Dir, name)
	c, err := readCheckpoint(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case errors.Is(err, errCheckpoint):
		aside := path + ".damaged-" + a.started.UTC().Format("20060102T150405Z")
		if err := os.Rename(path, aside); err != nil {
			return nil, fmt.Errorf("move the damaged activity checkpoint aside: %w", err)
		}
		a.o.Damaged.Report(a.log, damage.Report{Store: "activity", File: name, KeptAt: aside, Lost: "requests_total restarts from zero", Err: err})
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("restore the activity from %s: %w", path, err)
	}
	// Without it, these series lack their last seconds.
	if pairs, err := readCheckpoint(filepath.Join(a.o.Dir, oldPairsFile)); err == nil && pairs.Upgraded == c.Upgraded {
		c.waiting = append(c.waiting, pairs.waiting...)
	}
	// By then each node has sent its counters once, and later points give increases.
	c.CountedSince = cmp.Or(c.CountedSince, a.countedSince+int64(tally.LateAfter(tally.Step, true))+int64(rollupStep))
	return c, nil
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

// removeOldCheckpoint does so if the store has the state on disk.
func (a *Aggregator) removeOldCheckpoint() error {
	if saved, _, err := a.db.State(); saved == nil || err != nil || a.db.Sync() != nil {
		return nil
	}
	for _, name := range []string{checkpointFile, oldCheckpointFile, oldPairsFile} {
		if err := os.Remove(filepath.Join(a.o.Dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("remove the previous activity checkpoint: %w", err)
		}
	}
	return nil
}
