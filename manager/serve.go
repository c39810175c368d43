package manager

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"

	"github.com/binnacle-project/binnacle/manager/backup"
	"github.com/binnacle-project/binnacle/manager/internal/keys/restore"
	"github.com/binnacle-project/binnacle/manager/peering"
)

// Serve opens a manager and runs it until ctx ends. It calls opened before each run.
//
// Unlike Run, it carries a declared member of a group through the changes that need another
// control state: it joins again after a removal, and recovers when the group has shrunk.
func Serve(ctx context.Context, o Options, opened func(*Manager)) error {
	log := cmp.Or(o.Log, slog.New(slog.DiscardHandler)).With("component", "manager")
	for {
		m, err := Open(ctx, o)
		o.shrunk = false
		if err == nil {
			opened(m)
			err = m.Run(ctx)
		}
		switch {
		case ctx.Err() != nil && errors.Is(err, context.Canceled):
			return nil // stopped while it started
		case errors.Is(err, peering.ErrNoMember) && len(o.Join.Members) > 1 && slices.Contains(o.join().Members, o.declaredAddr()):
			kept, err := peering.SetAside(o.DataDir)
			if err != nil {
				return fmt.Errorf("set the old control state aside: %w", err)
			}
			log.Warn("this manager is among --members, but its group has continued without it; rejoining", "old_state", kept)
		case errors.Is(err, peering.ErrShrunk):
			kept, err := peering.Recover(ctx, o.DataDir, o.State, o.Log)
			if err != nil {
				return fmt.Errorf("shrink the group to --members: %w", err)
			}
			o.shrunk = true
			log.Warn("the managers that were removed from --members have left; continuing with this manager's copy of the control state", "old_state", kept)
		default:
			return err
		}
	}
}

// findCluster gives the data directory the cluster key, unless this manager founds a new cluster.
// It first does what --recover-once and --restore-from ask for.
func (m *Manager) findCluster(ctx context.Context) (err error) {
	o := &m.opts
	if o.RecoverOnce != "" {
		if err := peering.RecoverOnce(ctx, o.DataDir, o.RecoverOnce, o.State, o.Log); err != nil {
			return fmt.Errorf("--recover-once: %w", err)
		}
	}
	o.Join = o.join()
	empty := !peering.HasState(o.DataDir)
	if empty && len(o.Join.Members) > 0 {
		var ln net.Listener
		if ln, err = net.Listen("tcp", o.NodeAddr); err != nil {
			return listenError("--node-addr", o.NodeAddr, err)
		}
		o.Join, err = o.Join.AwaitGroup(ctx, o.DataDir, o.declaredAddr(), ln, m.log)
	} else {
		o.Join, err = o.Join.FetchKey(ctx, o.DataDir, m.log)
	}
	switch {
	case err != nil || o.RestoreFrom == "":
		return err
	case !empty || len(o.Join.Addrs) > 0:
		m.log.Info("--restore-from is ignored, because the cluster exists")
		return nil
	}
	if err := m.restoreFirst(ctx); err != nil {
		return fmt.Errorf("--restore-from: %w", err)
	}
	return nil
}

// restoreFirst founds the cluster from a backup.
func (m *Manager) restoreFirst(ctx context.Context) error {
	o := m.opts
	// All declared members are empty, so there is no group at their addresses that this could end.
	options := restore.Options{DataDir: o.DataDir, State: o.State, IdentityFile: o.RestoreIdentityFile, Force: len(o.Join.Members) > 0, Confirm: o.RestoreConfirm, Log: o.Log}
	from, folder, err := backup.Locate(o.RestoreFrom, m.log)
	if err != nil {
		return err
	}
	options.KeysDir = folder
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer f.Close()
	done, err := restore.BackupAtStart(ctx, f, options)
	if err == nil {
		m.log.Info("restored the cluster from a backup", "file", cmp.Or(folder, from), "taken", done.Snapshot.Taken, "entries", done.Snapshot.Keys)
	}
	return err
}
