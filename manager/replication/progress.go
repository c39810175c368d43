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
	// maxMarks bounds how far logs are kept for an activity that writes no checkpoints.
	maxMarks = 120
)

// progress says what the stores hold. It is saved beside them and copied with them.
type progress struct {
	Time    time.Time         `json:"time"`
	Cursors map[string]cursor `json:"cursors"` // by the ID of a log's manager
	Holes   holes             `json:"holes"`
}

// cursor is how far one log was read. Its times are by the clock of the log's manager.
type cursor struct {
	// Stored is the position up to which the stores have the log, and Counted the one
	// up to which the checkpoint of the activity has it.
	Stored  diskqueue.Position `json:"stored"`
	Counted diskqueue.Position `json:"counted"`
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

// mark remembers the cursors of a moment until the activity has a later checkpoint.
type mark struct {
	time    time.Time
	cursors map[string]cursor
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
	p := r.currentProgress()
	if counted := r.countedCursors(p); counted != nil {
		for id, c := range p.Cursors {
			c.Counted = counted[id].Stored
			p.Cursors[id] = c
		}
	}
	err := errors.Join(r.stores.Traces.Sync(ctx), r.stores.Metrics.Sync(), r.stores.Usage.Sync())
	if err == nil {
		err = writeProgress(r.dir, p)
	}
	if err == nil {
		for id, saved := range p.Cursors {
			r.updateCursor(id, func(c *cursor) { c.Counted = saved.Counted })
		}
	}
	err = errors.Join(err, r.own.trim(r.cursor(r.self).Counted, r.o.Group.Peers()))
	if err != nil && !errors.Is(err, context.Canceled) {
		r.log.Warn("could not save the replication progress; some data will be fetched again after a restart", "err", err)
	}
}

// countedCursors marks p, and returns the newest marked cursors that the checkpoint
// of the activity covers, or nil.
func (r *Replicator) countedCursors(p progress) (counted map[string]cursor) {
	checkpoint := r.stores.Activity.CheckpointTime()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.marks = append(r.marks, mark{p.Time, p.Cursors})
	for len(r.marks) > maxMarks || len(r.marks) > 0 && r.marks[0].time.Before(checkpoint) {
		counted, r.marks = r.marks[0].cursors, r.marks[1:]
	}
	return counted
}

func writeProgress(dir string, p progress) error {
	b, err := json.Marshal(p)
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(dir, progressFile), b, 0o600)
}
