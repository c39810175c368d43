package replication

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"path/filepath"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/storage/diskqueue"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

const (
	progressFile = "progress.json"
	// saveInterval is how often progress is saved. After a crash the stores get that
	// much a second time.
	saveInterval = 5 * time.Second
)

// progress says what the stores hold. It is saved beside them and copied with them.
type progress struct {
	Time    time.Time         `json:"time"`
	Cursors map[string]cursor `json:"cursors"` // by the ID of a log's manager
	Holes   holes             `json:"holes"`
}

// cursor is how far one log was read. Its times are by the clock of the log's manager.
type cursor struct {
	// Stored is the position up to which the stores have the log, and Synced the one up to which they have it on
	// disk. The log is kept from there on.
	Stored diskqueue.Position `json:"stored"`
	Synced diskqueue.Position `json:"counted"`
	reach
	// Known is the furthest that any peer has read.
	Known reach `json:"known"`

	current time.Time // Through by this manager's clock
}

// reach is the newest frame that was read, and the time up to which there is no other.
type reach struct {
	Frame   uint64    `json:"frame"`
	Through time.Time `json:"through"`
}

func (r *Replicator) cursor(id string) cursor {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.cursorLocked(id)
}

func (r *Replicator) cursorLocked(id string) cursor {
	c, ok := r.progress.Cursors[id]
	if !ok { // its manager has joined since
		c.Through = r.clockLocked()
		r.progress.Cursors[id] = c
	}
	return c
}

func (r *Replicator) updateCursor(id string, change func(*cursor)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.cursorLocked(id)
	change(&c)
	r.progress.Cursors[id] = c
}

// clockLocked returns the time at which the stores are.
func (r *Replicator) clockLocked() time.Time {
	if r.catchingUp.Load() {
		return r.replayed
	}
	return time.Now()
}

// currentProgress returns a copy of the progress. The stores have all of it, though
// not on disk yet. The log must be on.
func (r *Replicator) currentProgress() progress {
	if !r.catchingUp.Load() {
		end, frame := r.own.end()
		r.updateCursor(r.self, func(c *cursor) { c.Stored, c.reach = end, reach{frame, time.Now()} })
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return progress{r.clockLocked(), maps.Clone(r.progress.Cursors), r.retained(r.progress.Holes, r.countsRetention())}
}

// progressToSave returns the progress as it will be once the stores are on disk.
func (r *Replicator) progressToSave() progress {
	p := r.currentProgress()
	for id, c := range p.Cursors {
		c.Synced = c.Stored
		p.Cursors[id] = c
	}
	return p
}

func (r *Replicator) saveRegularly(ctx context.Context) {
	for sleep.For(ctx, saveInterval) == nil {
		if r.own.on.Load() {
			syncCtx, cancel := context.WithTimeout(ctx, saveInterval)
			r.save(syncCtx)
			cancel()
		}
	}
}

// save writes the progress once the stores have it on disk, and trims the log.
func (r *Replicator) save(ctx context.Context) {
	p := r.progressToSave()
	err := errors.Join(r.stores.Traces.Sync(ctx), r.stores.Metrics.Sync(), r.stores.Usage.Sync())
	if err == nil {
		err = writeProgress(r.dir, p)
	}
	if err == nil {
		for id, saved := range p.Cursors {
			r.updateCursor(id, func(c *cursor) { c.Synced = saved.Synced })
		}
	}
	err = errors.Join(err, r.own.trim(r.cursor(r.self).Synced, r.o.Group.Peers()))
	if err != nil && !errors.Is(err, context.Canceled) {
		r.log.Warn("could not save the replication progress; some data will be fetched again after a restart", "err", err)
	}
}

func writeProgress(dir string, p progress) error {
	b, err := json.Marshal(p)
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(dir, progressFile), b, 0o600)
}
