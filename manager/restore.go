package manager

import (
	"context"
	"io"
	"log/slog"
	"path/filepath"

	"github.com/binnacle-project/binnacle/state"
	"github.com/binnacle-project/binnacle/state/etcd"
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
	if err := external.Validate(); err != nil {
		return state.Restored{}, err
	}
	return etcd.Restore(ctx, etcd.Options{Dir: filepath.Join(dataDir, "state"), External: external, Log: log}, from)
}
