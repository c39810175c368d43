package restore

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/storage/backupfile"
	"github.com/binnacle-project/binnacle/internal/storage/checksums"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/manager/backup"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
)

// countsFolder holds the counts of a backup in the data directory, until all of it is verified.
const countsFolder = "restoring"

// counts are the traffic and the usage on their way from a backup into the data directory.
type counts struct {
	Options
	advice advice
	dir    string
	// traffic describes that folder of dir, and usageTaken is the time of the other.
	traffic    backup.Traffic
	usageTaken time.Time
}

func (o Options) trafficDir() string { return filepath.Join(o.DataDir, "metrics", tally.StoreFolder) }

func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// gather copies the counts that the data directory lacks from the scheduled backups, if one of those is being
// restored. taken is the time of its snapshot.
func (c *counts) gather(cluster binnacle.ClusterID, taken time.Time) error {
	c.traffic.Taken = taken
	c.usageTaken = taken
	if c.KeysDir == "" {
		return nil
	}
	backups := c.scheduled(cluster, taken)
	if c.OnlyTraffic || !exists(c.trafficDir()) {
		b, err := c.copyWhole(backups, backupfile.TrafficFolder)
		if err != nil {
			return err
		}
		if b.Path != "" {
			c.traffic = b.Traffic
			c.traffic.Taken = cmp.Or(b.Traffic.Taken, b.Taken)
			c.warnOfScheduledTraffic(b, backups)
		}
	}
	if c.OnlyTraffic || consumers.Exists(c.DataDir) {
		return nil
	}
	b, err := c.copyWhole(backups, backupfile.UsageFolder)
	c.usageTaken = b.Taken
	return err
}

// scheduled returns the scheduled backup that is being restored, and then those of its cluster beside it, the newest first.
func (c *counts) scheduled(cluster binnacle.ClusterID, taken time.Time) []backup.Info {
	own := c.described()
	own.Taken = taken
	beside, _ := backup.List(filepath.Dir(own.Path)) // One that is alone needs no others.
	beside = slices.DeleteFunc(beside, func(b backup.Info) bool {
		return b.Cluster != cmp.Or(cluster, own.Cluster) || b.Path == own.Path
	})
	slices.Reverse(beside)
	return append([]backup.Info{own}, beside...)
}

// described returns the scheduled backup that is being restored. One without a manifest can have keys and counts too.
func (o Options) described() backup.Info {
	b, _ := backup.Describe(o.KeysDir)
	b.Path = filepath.Clean(o.KeysDir)
	return b
}

// copyWhole copies a folder from the first of some backups that has it whole, and returns that backup. It returns
// none if they never had the folder, or if damage is to be skipped.
func (c *counts) copyWhole(backups []backup.Info, folder string) (backup.Info, error) {
	own := backups[0]
	var faults []error
	for _, b := range backups {
		if !b.Has(folder) {
			continue
		}
		if err := b.VerifyCounts(folder); err != nil {
			faults = append(faults, err)
			continue
		}
		for _, err := range faults {
			c.Log.Warn("skipped a damaged copy of the counts", "err", err)
		}
		if b.Path != own.Path {
			c.Log.Warn("took counts from another backup, because this one has no whole copy", "from", filepath.Join(b.Path, folder))
		}
		to := filepath.Join(c.dir, folder)
		return b, errors.Join(damage.Copy(filepath.Join(b.Path, folder), to), os.RemoveAll(filepath.Join(to, checksums.File)))
	}
	hadTraffic := folder == backupfile.TrafficFolder && !own.Traffic.Taken.IsZero()
	if hadTraffic && !own.Has(folder) {
		faults = append(faults, fmt.Errorf("%s is missing; only the two newest backups keep that folder", filepath.Join(own.Path, folder)))
	}
	if len(faults) == 0 {
		return backup.Info{}, nil
	}
	return backup.Info{}, c.refuseDamage(fmt.Errorf("no backup has a whole copy of %s/: %w", folder, errors.Join(faults...)), c.advice)
}

// refuseDamage returns the error of a damaged part with advice, or logs it if damage is to be skipped.
func (o Options) refuseDamage(err error, advice advice) error {
	switch {
	case err == nil:
	case o.SkipDamaged:
		o.Log.Warn("the backup is damaged; restoring the rest", "err", err)
	default:
		return fmt.Errorf("%w. Nothing was restored. Copy the backups again; to restore the rest, %s", err, advice.skipDamaged)
	}
	return nil
}

// warnOfScheduledTraffic says what the traffic of a scheduled backup lacks of its own time.
func (c *counts) warnOfScheduledTraffic(b backup.Info, others []backup.Info) {
	c.Log.Warn("the restored traffic has hours and days; a scheduled backup lacks older minutes, other metrics and traces")
	if t := b.Traffic; !t.HoursSince.IsZero() {
		c.Log.Warn("the backup had no room for the oldest hours of traffic, so that time has only days", "before", t.HoursSince)
	}
	if t := b.Traffic; !t.DaysSince.IsZero() {
		c.Log.Warn("the backup had no room for the oldest days of traffic, so that time has no counts", "before", t.DaysSince)
	}
	for _, other := range others {
		if other.Has(backupfile.TrafficFolder) && other.HasMoreThan(b) {
			c.Log.Warn("the store of traffic had lost history before this backup; an earlier one has it, for `restore --only-traffic`", "backup", other.Path)
		}
	}
}

// install moves those counts into place that the data directory lacks.
func (c *counts) install() error {
	if err := c.installTraffic(); err != nil {
		return err
	}
	if consumers.Exists(c.DataDir) {
		c.Log.Warn("kept the usage and budgets that the data directory has, instead of the backup's")
		return nil
	}
	from := filepath.Join(c.dir, backupfile.UsageFolder)
	if !exists(from) {
		c.Log.Warn("the backup has no usage and no budgets, so all periods until now are marked as incomplete")
	}
	return consumers.Restore(from, c.usageTaken, c.DataDir)
}

// installTraffic moves the history of traffic into place, and says what it lacks.
func (c *counts) installTraffic() error {
	from, to := filepath.Join(c.dir, backupfile.TrafficFolder), c.trafficDir()
	switch {
	case exists(to):
		c.Log.Warn("kept the history of traffic that the data directory has; --only-traffic replaces it", "dir", to)
		return nil
	case !exists(from):
		c.Log.Warn("the backup has no history of traffic, so all time until the next start is marked as a gap")
		return writeTrafficGap(c.DataDir, time.Time{})
	}
	lacksFrom := c.traffic.Taken.Add(-consumers.Silence) // Exports were under way.
	c.Log.Warn("the restored traffic ends with its backup, and the time until the next start is marked as a gap", "since", lacksFrom.UTC())
	if err := writeTrafficGap(c.DataDir, lacksFrom); err != nil {
		return err
	}
	if err := damage.Move(from, to); err != nil {
		return err
	}
	return installNames(to)
}

// installNames moves the names of senders out of a restored store of traffic. Those of the data directory are newer.
func installNames(trafficDir string) error {
	from, to := filepath.Join(trafficDir, backupfile.NamesFile), filepath.Join(filepath.Dir(trafficDir), backupfile.NamesFile)
	switch {
	case !exists(from):
		return nil
	case exists(to):
		return os.Remove(from)
	}
	return damage.Move(from, to)
}
