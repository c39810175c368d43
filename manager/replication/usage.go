package replication

import (
	"context"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/storage/diskqueue"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// Usage is the store of the count by consumer. It takes reports in any order, and more than once.
type Usage interface {
	Write(from binnacle.Origin, report []byte) error
	Sync() error
	Snapshot(dir string) error
}

type noUsage struct{}

func (noUsage) Write(binnacle.Origin, []byte) error { return nil }
func (noUsage) Sync() error                         { return nil }
func (noUsage) Snapshot(string) error               { return nil }

// peerPatience is how long a usage report waits for a peer to have it.
const peerPatience = time.Second

// WriteUsage counts a node's report. No later export makes up for a lost one. So it returns once
// the report is on disk, and a peer has it too or has had a second to fetch it.
func (r *Replicator) WriteUsage(ctx context.Context, o binnacle.Origin, report []byte) error {
	if err := r.stores.Usage.Write(o, report); err != nil {
		return err
	}
	if !r.own.on.Load() {
		return r.stores.Usage.Sync()
	}
	k := kindUsage
	if usage.OfObjectives(report) {
		k = kindVerdicts
	}
	_ = r.own.add(k, o, func(b []byte) ([]byte, error) { return append(b, report...), nil }, true) // peers see the gap
	end, _ := r.own.end()
	if err := r.stores.Usage.Sync(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, peerPatience)
	defer cancel()
	for r.awaitsPeer(end) && sleep.For(ctx, 5*time.Millisecond) == nil {
	}
	return nil
}

// awaitsPeer reports whether a peer is reachable, and none has applied the log up to end.
func (r *Replicator) awaitsPeer(end diskqueue.Position) (reachable bool) {
	for _, p := range r.o.Group.Peers() {
		if r.own.position(p.ID).Compare(end) >= 0 {
			return false
		}
		reachable = reachable || r.o.Group.Reachable(p.ID)
	}
	return reachable
}
