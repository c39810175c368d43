package manager

import (
	"context"
	"io"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/manager/internal/keys/restore"
)

// RestoreOptions say how RestoreBackup restores.
type RestoreOptions restore.Options

// Restored describes what RestoreBackup has done.
type Restored = restore.Done

// RestoreBackup makes the control state of a stopped manager from any output of `binnacle backup`. The new state
// has a higher epoch, so that nodes take its plans although they are older than what they hold. It also restores
// the keys that the data directory lacks. It changes nothing if the backup is damaged, if the result
// would be another cluster, or if the cluster still has a quorum.
func RestoreBackup(ctx context.Context, from io.Reader, o RestoreOptions) (Restored, error) {
	o.Join = slices.Clone(o.Join)
	for i, addr := range o.Join {
		o.Join[i] = withPort(addr, binnacle.PortNode)
	}
	return restore.Backup(ctx, from, restore.Options(o))
}
