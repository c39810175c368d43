package peering

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/etcd"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// Recover makes the stopped manager of dataDir a group of one, from its own copy of
// the control state. The epoch rises, so nodes and former members know which state
// counts. It returns where the state of before is kept, or "" with an external etcd,
// where only the members change.
func Recover(ctx context.Context, dataDir string, external etcd.External, log *slog.Logger) (kept string, err error) {
	o := etcd.Options{Dir: filepath.Join(dataDir, stateFolder), External: external, Log: log}
	if _, err := os.Stat(pki.CertFile(filepath.Join(dataDir, caFolder))); err != nil || !external.Enabled() && !etcd.Exists(o.Dir) {
		return "", fmt.Errorf("%s has no control state or no cluster key: name the --data-dir of a surviving manager, or restore a backup", dataDir)
	}
	if err := etcd.Claim(o.Dir); err != nil {
		return "", err
	}
	id, err := openIdentity(dataDir)
	if err != nil {
		return "", err
	}
	o.Name = id.ID
	store, err := etcd.Open(ctx, o) // without a certificate, so raft reaches nobody
	if err != nil {
		return "", err
	}
	defer store.Close()
	members, err := readMembers(ctx, store)
	if err != nil {
		return "", err
	}
	if err := refuseIfLed(ctx, dataDir, id.ID, members, log); err != nil {
		return "", err
	}
	if !external.Enabled() {
		return rebuild(ctx, store, o)
	}
	for _, m := range members {
		if m.ID != id.ID {
			err = errors.Join(err, expel(ctx, store, m.ID))
		}
	}
	return "", err
}

var errHasQuorum = errors.New("has a quorum, so nothing needs to be recovered")

// refuseIfLed keeps a recovery from replacing a group that works.
func refuseIfLed(ctx context.Context, dataDir, id string, members []member, log *slog.Logger) error {
	authority, err := pki.OpenAuthority(filepath.Join(dataDir, caFolder))
	if err != nil {
		return err
	}
	t, err := newTransport(Options{DataDir: dataDir, Authority: authority, Log: log}, id)
	if err != nil {
		return err
	}
	defer t.Close()
	for _, m := range members {
		if h, err := t.fetchHeartbeat(ctx, m.Addr); err == nil && h.Quorum {
			return fmt.Errorf("manager %s at %s %w: start this manager as usual", m.Name, m.Addr, errHasQuorum)
		}
	}
	return nil
}

// rebuild replaces the state in o.Dir by a restored snapshot of it. etcd's own way to
// force a new cluster does not work on a learner.
func rebuild(ctx context.Context, store *state.Store, o etcd.Options) (kept string, err error) {
	var snapshot bytes.Buffer
	if err := errors.Join(store.Snapshot(ctx, &snapshot), store.Close()); err != nil {
		return "", err
	}
	stamp := time.Now().UTC().Format("20060102T150405Z")
	kept, fresh := o.Dir+".before-"+stamp, o.Dir+".recovered-"+stamp
	if _, err := etcd.Restore(ctx, etcd.Options{Dir: fresh, Log: o.Log}, &snapshot); err != nil {
		return "", err
	}
	if err := atomicfile.Rename(o.Dir, kept); err != nil {
		return "", err
	}
	return kept, atomicfile.Rename(fresh, o.Dir)
}
