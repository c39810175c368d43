package restore

import (
	"cmp"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/storage/backupfile"
	"github.com/binnacle-project/binnacle/manager/backup"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
	"github.com/binnacle-project/binnacle/state/damage"
)

// countsFolder holds the counts of a backup in the data directory, until all of it is verified.
const countsFolder = "restoring"

// installCounts moves those counts from dir into place that the data directory lacks.
func (o Options) installCounts(dir string, taken time.Time) error {
	log := cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	if err := o.installTraffic(dir, taken, log); err != nil {
		return err
	}
	from := filepath.Join(dir, backupfile.UsageFolder)
	if consumers.Exists(o.DataDir) {
		log.Warn("kept the usage and budgets that the data directory has, instead of the backup's")
		return nil
	}
	if o.KeysDir != "" && !exists(from) {
		if b, ok := withUsage(backup.Info{Path: o.KeysDir, Taken: taken}); ok {
			if err := damage.Copy(filepath.Join(b.Path, consumers.Folder), from); err != nil {
				return err
			}
			taken = b.Taken
		}
	}
	if !exists(from) {
		log.Warn("the backup has no usage and no budgets, so all periods until now are marked as incomplete")
	}
	return consumers.Restore(from, taken, o.DataDir)
}

// withUsage returns a scheduled backup if it has the usage, or else the newest of its cluster beside it that has.
func withUsage(b backup.Info) (backup.Info, bool) {
	if exists(filepath.Join(b.Path, consumers.Folder)) {
		return b, true
	}
	beside, _ := backup.List(filepath.Dir(b.Path)) // The caller warns if there is none.
	own := slices.IndexFunc(beside, func(other backup.Info) bool { return other.Path == b.Path })
	for _, other := range slices.Backward(beside) {
		if own >= 0 && other.Cluster == beside[own].Cluster && exists(filepath.Join(other.Path, consumers.Folder)) {
			return other, true
		}
	}
	return b, false
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// installTraffic moves the history of traffic into place, and notes which time it lacks.
func (o Options) installTraffic(dir string, taken time.Time, log *slog.Logger) error {
	from := filepath.Join(dir, backupfile.TrafficFolder)
	to := filepath.Join(o.DataDir, "metrics", tally.StoreFolder)
	switch {
	case exists(to) && exists(from):
		log.Warn("kept the history of traffic that the data directory has, instead of the backup's", "dir", to)
		return nil
	case exists(to):
		return nil
	case !exists(from):
		return writeTrafficGap(o.DataDir, time.Time{})
	}
	if err := writeTrafficGap(o.DataDir, taken.Add(-consumers.Silence)); err != nil { // Exports were under way.
		return err
	}
	return damage.Move(from, to)
}
