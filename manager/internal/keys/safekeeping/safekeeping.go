// Package safekeeping records what admins have done with backups: that one was downloaded, and that the copies from
// before a loss of history may go. It names those copies in the status. Package backup makes and deletes them.
package safekeeping

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/mirror"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/backup"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// The keys in the control state are prefix and the kind of an act.
const (
	prefix   = "backup-acts/"
	download = "download"
	drop     = "drop"
)

// An act is the last of its kind.
type act struct {
	Time time.Time `json:"time"`
}

// A Keeper has the records. It is safe for concurrent use.
type Keeper struct {
	acts    *mirror.Map[act]
	backups *backup.Regular
	dataDir string
	log     *slog.Logger
}

// Open reads the records, and returns them with the scheduler of backups that follows them.
func Open(ctx context.Context, o backup.Options) (*Keeper, *backup.Regular, error) {
	// Any manager of a group serves downloads.
	acts, err := mirror.Open[act](ctx, o.Store.Unfenced(), prefix, o.Log)
	if err != nil {
		return nil, nil, fmt.Errorf("read what was done with backups: %w", err)
	}
	o.Dropped = func() time.Time { return acts.All()[drop].Time }
	k := &Keeper{acts: acts, backups: backup.NewRegular(o), dataDir: o.DataDir, log: o.Log}
	return k, k.backups, nil
}

// Feature declares the route, the loop and the warnings.
func (k *Keeper) Feature() feature.Feature {
	return feature.Feature{Name: "kept backups", Run: k.run, Attention: k.attention, Routes: []feature.Route{{
		Pattern: "DELETE /v1/backups/kept", Role: access.Admin, Urgent: true,
		ID: "dropKeptBackups", Tag: "managers", Summary: "Give up the backups from before a loss of history", Command: "backups drop-kept",
		Handler: feature.Done(func(r *http.Request) error { return k.record(r.Context(), drop) }),
	}}}
}

func (k *Keeper) record(ctx context.Context, kind string) error {
	return k.acts.Write(ctx, map[string]*act{kind: {time.Now().UTC()}})
}

// NoteDownload records that a backup has left the manager.
func (k *Keeper) NoteDownload(ctx context.Context) {
	// A group without a quorum must not hold up the end of the download.
	const timeout = 2 * time.Second

	if k.WasDownloaded() {
		return
	}
	ctx, cancel := context.WithTimeout(state.Urgent(context.WithoutCancel(ctx)), timeout)
	defer cancel()
	if err := k.record(ctx, download); err != nil {
		k.log.Warn("could not record the download of a backup", "err", err)
	}
}

// WasDownloaded reports whether a backup has ever left a manager of the group.
func (k *Keeper) WasDownloaded() bool { return !k.acts.All()[download].Time.IsZero() }

// run deletes the dropped copies on each manager.
func (k *Keeper) run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	dropped := k.acts.All()[drop]
	wg.Go(func() { k.acts.Run(ctx) })
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-k.acts.Changed():
		}
		if last := k.acts.All()[drop]; last != dropped {
			dropped = last
			k.backups.Prune()
		}
	}
}

func (k *Keeper) attention([]api.Node) (lines []api.Trouble) {
	const minute = "2006-01-02 15:04 MST"

	for _, b := range k.backups.Kept() {
		lines = append(lines, api.Trouble{
			Key: "backup/" + b.Taken.Format(time.RFC3339) + "/kept", Severity: api.Warning, Since: b.Lost, Link: "/managers",
			Subject: "The store of traffic",
			Text: fmt.Sprintf("has lost history, which a backup of %s still has. To get it back in place of the traffic since then, stop the manager "+
				"and run `binnacle-manager restore --only-traffic --data-dir %s --from %s`. To give it up, run `binnacle backups drop-kept`. "+
				"That backup has been kept",
				b.Traffic.Taken.Format(minute), k.dataDir, b.Path),
		})
	}
	return lines
}
