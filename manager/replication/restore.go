package replication

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/damage"
)

// restore fills empty stores from a peer and loads the progress. Where it is unknown
// what the stores hold, all of the past is a hole.
func (r *Replicator) restore(ctx context.Context) error {
	if err := errors.Join(os.RemoveAll(filepath.Join(r.dir, scratchDir)), r.removeFormerLogs(), r.installCopy()); err != nil {
		return err
	}
	unknown := false
	if len(r.o.Group.Peers()) > 0 && !slices.ContainsFunc(storeDirs, func(name string) bool { return exists(filepath.Join(r.o.DataDir, name)) }) {
		err := r.copyFromAnyPeer(ctx)
		if ctx.Err() != nil {
			return ctx.Err()
		} else if err != nil {
			unknown = true
			r.log.Error("could not copy the telemetry of any other manager: this one starts empty and forwards queries for older data. To try "+
				"again, stop it and remove metrics/, traces/, activity/ and consumers/ from its data folder", "err", err)
		} else if err := r.installCopy(); err != nil {
			return err
		}
	}

	now, path := time.Now(), filepath.Join(r.dir, progressFile)
	r.progress = progress{Time: now}
	if b, err := os.ReadFile(path); errors.Is(err, fs.ErrNotExist) {
		unknown = unknown || r.o.Group.Joined()
	} else if err != nil {
		return fmt.Errorf("read the progress of replication: %w", err)
	} else if err := json.Unmarshal(b, &r.progress); err != nil {
		if err := damage.Move(path, path+".damaged"); err != nil {
			return err
		}
		r.o.Damaged.Report(r.log, damage.Report{
			Store: "replication", File: progressFile, KeptAt: path + ".damaged", Err: err, Lost: "queries for older data are forwarded to another manager",
		})
		r.progress, unknown = progress{Time: now}, true
	}
	if r.progress.Cursors == nil {
		r.progress.Cursors = map[string]cursor{}
	}
	if !unknown {
		return nil
	}
	r.progress.Holes = holes{withHole(nil, now.Add(-r.countsRetention()), now), withHole(nil, now.Add(-r.o.TracesRetention), now)}
	if err := os.MkdirAll(r.dir, 0o700); err != nil {
		return err
	}
	return writeProgress(r.dir, r.progress)
}

// removeFormerLogs is for a manager that has a new ID, because its control state was
// emptied or restored. Peers would take its old log for new, and for late.
func (r *Replicator) removeFormerLogs() (err error) {
	logs, _ := os.ReadDir(filepath.Join(r.dir, logDir)) // a single manager has none
	for _, l := range logs {
		if l.Name() != r.self {
			err = errors.Join(err, os.RemoveAll(filepath.Join(r.dir, logDir, l.Name())))
		}
	}
	return err
}

// installCopy moves a complete copy into place. After a crash it goes on.
func (r *Replicator) installCopy() error {
	from := filepath.Join(r.dir, copyDir)
	move := func(name, to string) error {
		if !exists(filepath.Join(from, name)) {
			return nil
		}
		return damage.Move(filepath.Join(from, name), filepath.Join(to, name))
	}
	err := move(progressFile, r.dir)
	for _, name := range storeDirs {
		err = errors.Join(err, move(name, r.o.DataDir))
	}
	if !exists(filepath.Join(r.o.DataDir, usageDir)) { // This manager's own may be all that has older usage.
		err = errors.Join(err, move(usageDir, r.o.DataDir))
	}
	if err != nil {
		return fmt.Errorf("install the copied telemetry: %w", err)
	}
	return os.RemoveAll(from)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}
