package activity

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/binnacle-project/binnacle/state/damage"
)

// CheckpointTime returns the time of the newest checkpoint that this process wrote. It
// holds all that was written before that time.
func (a *Aggregator) CheckpointTime() time.Time { return time.Unix(0, a.checkpointed.Load()) }

// Snapshot makes dir a folder that Open restores, with all that was written before the
// call. It asks Run for a checkpoint, which comes at the next tick.
func (a *Aggregator) Snapshot(ctx context.Context, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	asked := time.Now()
	a.snapshots.Add(1)
	defer a.snapshots.Add(-1)
	for !a.CheckpointTime().After(asked) {
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("wait for a checkpoint of the activity: %w", ctx.Err())
		}
	}
	return damage.Keep(filepath.Join(a.o.Dir, checkpointFile), filepath.Join(dir, checkpointFile))
}
