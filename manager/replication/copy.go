package replication

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/storage/tardir"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/peering"
)

// A copy is a tar archive of the stores' folders and the progress file. While its
// sender makes snapshots, it repeats the entry of the top folder as a sign of life.
const (
	// scratchDir holds copies that are being sent or received, copyDir a complete one.
	scratchDir = "scratch"
	copyDir    = "copy"
	// copyPatience is how long a manager looks for a peer to copy, and how long that peer
	// may be silent.
	copyPatience = 15 * time.Second
)

// The folders of the stores in a data directory.
const metricsDir, tracesDir, activityDir, usageDir = "metrics", "traces", "activity", "consumers"

var storeDirs = []string{metricsDir, tracesDir, activityDir}

func (r *Replicator) makeScratch() (string, error) {
	dir := filepath.Join(r.dir, scratchDir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	return os.MkdirTemp(dir, "")
}

func (r *Replicator) serveCopy(w http.ResponseWriter, req *http.Request) error {
	if r.catchingUp.Load() {
		return httpkit.Fail(http.StatusServiceUnavailable, "this manager is still catching up")
	}
	if !r.own.turnOn() {
		return errNoLog
	}
	dir, err := r.makeScratch()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	w.Header().Set("Content-Type", "application/x-tar")
	archive := tar.NewWriter(w)

	ctx, made := context.WithCancel(req.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for sleep.For(ctx, time.Second) == nil && archive.WriteHeader(&tar.Header{Name: "./", Typeflag: tar.TypeDir}) == nil {
			_ = http.NewResponseController(w).Flush() // the next write fails too
		}
	})
	err = r.snapshot(ctx, dir)
	made()
	wg.Wait()
	if err == nil {
		err = tardir.Write(archive, dir)
	}
	if err != nil {
		r.log.Error("could not send a copy of the telemetry to another manager", "err", err) // which misses its end
	}
	return nil
}

// snapshot fills dir as a crash would leave it: the progress is older than the stores. Catching up mends it.
func (r *Replicator) snapshot(ctx context.Context, dir string) error {
	p := r.progressToSave()
	// The folder of the activity is empty, and replaces any checkpoint of an older version.
	if err := errors.Join(r.stores.Activity.SaveState(), os.MkdirAll(filepath.Join(dir, activityDir), 0o700)); err != nil {
		return err
	}
	if err := r.stores.Traces.Snapshot(ctx, filepath.Join(dir, tracesDir)); err != nil {
		return err
	}
	if err := r.stores.Metrics.Snapshot(ctx, filepath.Join(dir, metricsDir)); err != nil {
		return err
	}
	if err := r.stores.Usage.Snapshot(filepath.Join(dir, usageDir)); err != nil {
		return err
	}
	for _, name := range r.stores.Files {
		if err := damage.Copy(filepath.Join(r.o.DataDir, name), filepath.Join(dir, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return writeProgress(dir, p)
}

// copyFromAnyPeer fills copyDir.
func (r *Replicator) copyFromAnyPeer(ctx context.Context) error {
	err := errors.New("no manager responds")
	for began := time.Now(); ; {
		for _, p := range r.peersToCopy(ctx) {
			if err = r.copyFrom(ctx, p); err == nil {
				return nil
			}
			r.log.Warn("could not copy the telemetry of another manager", "peer", p.Name, "err", err)
		}
		if time.Since(began) > copyPatience || sleep.For(ctx, time.Second) != nil {
			return err
		}
	}
}

// peersToCopy returns the peers that answer, the most complete one first.
func (r *Replicator) peersToCopy(ctx context.Context) (peers []peering.Peer) {
	lacks := map[string]time.Duration{}
	for _, p := range r.o.Group.Peers() {
		if s, err := r.fetchStatus(ctx, p); err == nil && !s.CatchingUp {
			peers, lacks[p.ID] = append(peers, p), s.Holes[Metrics].Length()+s.Holes[Traces].Length()+s.Lag
		}
	}
	slices.SortFunc(peers, func(a, b peering.Peer) int { return cmp.Compare(lacks[a.ID], lacks[b.ID]) })
	return peers
}

func (r *Replicator) copyFrom(ctx context.Context, p peering.Peer) error {
	dir, err := r.makeScratch()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	r.log.Info("copying the telemetry of another manager; this manager will start afterwards", "peer", p.Name)
	began := time.Now()
	var size int64
	if err := r.call(ctx, p, http.MethodGet, copyPath, nil, copyPatience, func(answer io.Reader) (err error) {
		size, err = tardir.Extract(answer, dir)
		return err
	}); err != nil {
		return err
	}
	r.log.Info("copied the telemetry of another manager", "peer", p.Name, "bytes", size, "took", time.Since(began).Round(time.Millisecond))
	return atomicfile.Rename(dir, filepath.Join(r.dir, copyDir))
}
