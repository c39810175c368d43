package manager

import (
	"context"
	"io"
	"log/slog"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/etcd"
	"github.com/binnacle-project/binnacle/manager/internal/keys/restore"
)

// Restore makes the control state of a manager that does not run from a
// snapshot. The folder state below dataDir must be empty or missing. The new
// state has a higher epoch, so that nodes take its plans although they are older
// than what they hold.
func Restore(ctx context.Context, dataDir string, from io.Reader, log *slog.Logger) (state.Restored, error) {
	return RestoreInto(ctx, dataDir, etcd.External{}, from, log)
}

// RestoreInto is Restore for a state that may be in an external etcd, whose prefix must
// then be empty too.
func RestoreInto(ctx context.Context, dataDir string, external etcd.External, from io.Reader, log *slog.Logger) (state.Restored, error) {
	return restore.Snapshot(ctx, dataDir, external, from, log)
}

// RestoreOptions say how RestoreBackup restores.
type RestoreOptions restore.Options

// RestoreBackup is RestoreInto for any output of `binnacle backup`. It also restores the keys
// that the data directory lacks. It changes nothing if the backup is damaged, if the result
// would be another cluster, or if the cluster still has a quorum.
func RestoreBackup(ctx context.Context, from io.Reader, o RestoreOptions) (state.Restored, error) {
	o.Join = slices.Clone(o.Join)
	for i, addr := range o.Join {
		o.Join[i] = withPort(addr, binnacle.PortNode)
	}
	return restore.Backup(ctx, from, restore.Options(o))
}
