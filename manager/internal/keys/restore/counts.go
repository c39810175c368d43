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
	if from, to := filepath.Join(dir, backupfile.TrafficFolder), filepath.Join(o.DataDir, "metrics", tally.StoreFolder); exists(from) {
		if exists(to) {
			log.Warn("kept the history of traffic that the data directory has, instead of the backup's", "dir", to)
		} else if err := damage.Move(from, to); err != nil {
			return err
		}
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
