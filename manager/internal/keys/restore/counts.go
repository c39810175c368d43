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
	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/manager/backup"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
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
	if !exists(from) {
		if b, ok := o.scheduledWith(consumers.Folder, taken); ok {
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

// scheduledWith returns the scheduled backup that is being restored if it has a folder, or else the newest of its
// cluster beside it that has. taken is the time of its snapshot.
func (o Options) scheduledWith(folder string, taken time.Time) (backup.Info, bool) {
	if o.KeysDir == "" {
		return backup.Info{}, false
	}
	own, _ := backup.Describe(o.KeysDir) // A folder without a manifest can have counts too.
	own.Path = o.KeysDir
	own.Taken = taken
	if own.Has(folder) {
		return own, true
	}
	beside, _ := backup.List(filepath.Dir(o.KeysDir)) // The caller warns if there is none.
	for _, other := range slices.Backward(beside) {
		if other.Cluster == own.Cluster && other.Has(folder) {
			return other, true
		}
	}
	return backup.Info{}, false
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// installTraffic moves the history of traffic into place, and says what it lacks.
func (o Options) installTraffic(dir string, taken time.Time, log *slog.Logger) error {
	from := filepath.Join(dir, backupfile.TrafficFolder)
	to := filepath.Join(o.DataDir, "metrics", tally.StoreFolder)
	scheduled, isScheduled := o.scheduledWith(backupfile.TrafficFolder, taken)
	switch {
	case exists(to) && (exists(from) || isScheduled):
		log.Warn("kept the history of traffic that the data directory has, instead of the backup's", "dir", to)
		return nil
	case exists(to):
		return nil
	case exists(from):
	case isScheduled:
		if err := damage.Copy(filepath.Join(scheduled.Path, backupfile.TrafficFolder), from); err != nil {
			return err
		}
		taken = cmp.Or(scheduled.Traffic.Taken, scheduled.Taken)
		warnOfThinTraffic(log, scheduled.Traffic)
	default:
		log.Warn("the backup has no history of traffic, so no earlier month has its availability; scheduled backups and those with --include-traffic have it")
		return writeTrafficGap(o.DataDir, time.Time{})
	}
	lacksFrom := taken.Add(-consumers.Silence) // Exports were under way.
	log.Warn("the restored traffic ends with its backup, and the time until the next start is marked as a gap", "since", lacksFrom.UTC())
	if err := writeTrafficGap(o.DataDir, lacksFrom); err != nil {
		return err
	}
	return damage.Move(from, to)
}

// warnOfThinTraffic says what the traffic of a scheduled backup lacks of its own time.
func warnOfThinTraffic(log *slog.Logger, t backup.Traffic) {
	log.Warn("the restored traffic has hours and days; a scheduled backup lacks older minutes, other metrics and traces")
	if !t.HoursSince.IsZero() {
		log.Warn("the backup had no room for the oldest hours of traffic, so that time has only days", "before", t.HoursSince)
	}
	if !t.DaysSince.IsZero() {
		log.Warn("the backup had no room for the oldest days of traffic, so that time has no counts", "before", t.DaysSince)
	}
}
