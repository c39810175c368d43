package backup

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"
)

// Options of Regular.
type Options struct {
	Source
	// Every is the time between backups; 0 turns the schedule off. Keep is how many
	// are kept.
	Every time.Duration
	Keep  int
	// Dropped returns the time up to which admins have given up lost history. It may be nil.
	Dropped func() time.Time

	Log     *slog.Logger
	Metrics *metrics.Set
}

// Regular makes backups on a schedule. It is safe for concurrent use.
type Regular struct {
	o            Options
	log          *slog.Logger
	made, failed *metrics.Counter

	mu   sync.Mutex // one at a time
	last atomic.Pointer[Info]
	// copies has the backups with traffic, as of the last change.
	copies atomic.Pointer[[]Info]
}

// NewRegular reads the existing backups and returns a scheduler. Only one process
// may use the folder.
func NewRegular(o Options) *Regular {
	o.every = o.Every
	r := &Regular{
		o: o, log: o.Log.With("component", "backup"),
		made: o.Metrics.NewCounter("binnacle_backups_total"), failed: o.Metrics.NewCounter("binnacle_backups_failed_total"),
	}
	r.last.Store(&Info{})
	r.copies.Store(new(o.copies()))
	if left, err := filepath.Glob(filepath.Join(o.Dir, unfinished+"*")); err == nil {
		for _, dir := range left { // of a manager that was killed
			_ = os.RemoveAll(dir)
		}
	}
	if list, err := List(o.Dir); err != nil {
		r.log.Warn("could not list existing backups", "err", err)
	} else if len(list) > 0 {
		r.last.Store(&list[len(list)-1])
		r.warnOfOtherCluster(list)
	}
	o.Metrics.NewGauge("binnacle_backup_age_seconds", func() float64 { return ageOf(r.last.Load().Taken) })
	o.Metrics.NewGauge("binnacle_backup_traffic_age_seconds", func() float64 { return ageOf(r.last.Load().Traffic.Taken) })
	return r
}

// ageOf returns the seconds since a time, or -1 if it is zero.
func ageOf(t time.Time) float64 {
	if t.IsZero() {
		return -1
	}
	return time.Since(t).Seconds()
}

// warnOfOtherCluster tells an operator if all backups are of other clusters, as after a lost volume.
func (r *Regular) warnOfOtherCluster(list []Info) {
	if slices.ContainsFunc(list, func(b Info) bool { return b.Cluster == r.o.Cluster }) {
		return
	}
	r.log.Warn("the backups belong to another cluster, whose tokens this manager refuses; if it has lost its data, stop it, "+
		"empty its data directory, and run `binnacle-manager restore --from BACKUP`",
		"backup", list[len(list)-1].Path)
}

// Now makes a backup, and deletes those beyond Keep.
func (r *Regular) Now(ctx context.Context) (Info, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	b, err := Write(ctx, r.o.Source, time.Now())
	if err != nil {
		r.failed.Inc()
		return b, err
	}
	r.made.Inc()
	r.last.Store(&b)
	r.log.Info("backup created", "path", b.Path, "keys", b.Keys)
	switch {
	case b.trafficErr != nil:
		r.log.Error("the backup has no history of traffic, or only an earlier copy", "path", b.Path, "err", b.trafficErr)
	case !b.Traffic.DaysSince.IsZero():
		r.log.Warn("the backup lacks the oldest days of traffic, which exceed its limit; `binnacle backup` has all", "since", b.Traffic.DaysSince)
	}
	r.pruneLocked()
	return b, nil
}

// Prune deletes the backups beyond Keep, apart from the last one before each loss of history that was not dropped.
func (r *Regular) Prune() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pruneLocked()
}

func (r *Regular) pruneLocked() {
	if err := prune(r.o.Dir, r.o.Keep, r.beforeLosses(r.o.copies())); err != nil {
		r.log.Warn("could not delete old backups", "err", err)
	}
	r.copies.Store(new(r.o.copies()))
}

func (r *Regular) beforeLosses(copies []Info) []Kept {
	if r.o.Traffic == nil {
		return nil
	}
	var dropped time.Time
	if r.o.Dropped != nil {
		dropped = r.o.Dropped()
	}
	return beforeLosses(copies, r.o.Traffic.Losses(), dropped)
}

// Kept returns the backups that stay because the store lacks some of their history.
func (r *Regular) Kept() []Kept {
	return slices.DeleteFunc(r.beforeLosses(*r.copies.Load()), func(k Kept) bool {
		isBack := r.o.Traffic.Losses().after(k.Traffic).IsZero()
		return isBack
	})
}

// retryDelay is the pause after a backup that failed.
const retryDelay = 5 * time.Minute

// Run makes backups until ctx ends. It logs a failure and retries.
func (r *Regular) Run(ctx context.Context) error {
	if r.o.Every == 0 {
		return nil
	}
	wait := min(time.Until(r.last.Load().Taken.Add(r.o.Every)), r.o.Every) // The clock may have been set back.
	for {
		// Avoid the busy first seconds after a start.
		timer := time.NewTimer(max(wait, min(r.o.Every, 10*time.Second)))
		select {
		case <-ctx.Done():
			timer.Stop()
			return nil
		case <-timer.C:
		}
		wait = r.o.Every
		if _, err := r.Now(ctx); err != nil && ctx.Err() == nil {
			r.log.Error("the scheduled backup failed; will retry", "err", err)
			wait = min(wait, retryDelay)
		}
	}
}
