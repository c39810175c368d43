// Package restore brings back what package backup has copied: the control state and keys of a
// stopped manager, and damaged keys at a start. It also does what the first start after a restore
// needs.
package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/binnacle-project/binnacle/internal/storage/backupfile"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/etcd"
	"github.com/binnacle-project/binnacle/internal/storage/tardir"
	"github.com/binnacle-project/binnacle/licensing"
	"github.com/binnacle-project/binnacle/manager/internal/keys/keyset"
	"github.com/binnacle-project/binnacle/manager/peering"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// Snapshot makes the control state of a stopped manager from a snapshot.
func Snapshot(ctx context.Context, dataDir string, external etcd.External, from io.Reader, log *slog.Logger) (state.Restored, error) {
	if err := external.Validate(); err != nil {
		return state.Restored{}, err
	}
	return etcd.Restore(ctx, etcd.Options{Dir: filepath.Join(dataDir, "state"), External: external, Log: log}, from)
}

// Options say how Backup restores.
type Options struct {
	// DataDir and State are those of the manager that will run on the restored state.
	DataDir string
	State   etcd.External
	// IdentityFile holds the age identity that decrypts the keys in the backup.
	IdentityFile string
	// KeysDir is the folder of a scheduled backup. Its keys are used if the backup has none, and its
	// usage of consumers and its traffic if the data directory has none.
	KeysDir string
	// Join lists node ports at which other managers of the cluster may be running.
	Join []string
	// NewCluster allows a restore without the backup's cluster key. Every node must then
	// enroll again.
	NewCluster bool
	// Force allows a restore while a manager of the cluster has a quorum. That manager and its
	// group stop when they meet the restored one.
	Force bool
	// Log may be nil.
	Log *slog.Logger
}

// Backup is Snapshot for any output of `binnacle backup`. It also restores the keys and
// the counts that the data directory lacks. It changes nothing if the backup is damaged, if the result
// would be another cluster, or if the cluster still has a quorum.
func Backup(ctx context.Context, from io.Reader, o Options) (state.Restored, error) {
	return o.restore(ctx, from, adviceOfRestore)
}

// BackupAtStart is Backup for --restore-from. Its errors name the flags of the command run.
func BackupAtStart(ctx context.Context, from io.Reader, o Options) (state.Restored, error) {
	return o.restore(ctx, from, adviceOfRun)
}

// advice has the parts of errors that depend on the command, because each has other flags.
type advice struct {
	identityFlag string
	// newCluster and force say how to restore despite a refusal.
	newCluster, force string
}

var (
	adviceOfRestore = advice{identityFlag: "--identity-file", newCluster: "add --new-cluster", force: "add --force"}
	adviceOfRun     = advice{identityFlag: "--restore-identity-file", newCluster: useRestore, force: useRestore}
)

const useRestore = "use the command `binnacle-manager restore`, whose help says how"

func (o Options) restore(ctx context.Context, from io.Reader, advice advice) (state.Restored, error) {
	encrypted, from, err := backupfile.Split(from)
	if err != nil {
		return state.Restored{}, err
	}
	snapshot, err := unnamedFile(o.DataDir)
	if err != nil {
		return state.Restored{}, fmt.Errorf("--data-dir: %w", err)
	}
	defer snapshot.Close()
	var origin peering.Origin
	counts := filepath.Join(o.DataDir, countsFolder)
	if err := os.RemoveAll(counts); err != nil {
		return state.Restored{}, err
	}
	defer os.RemoveAll(counts)
	kept := &struct{ io.Writer }{snapshot}
	if _, err := backupfile.Read(io.TeeReader(from, kept), func(kv state.KV) error {
		origin.Add(kv)
		if id, err := pki.ClusterOf(licensing.BoundFingerprint(kv)); err == nil {
			origin.Cluster = cmp.Or(origin.Cluster, id) // older snapshots name their cluster only here
		}
		return nil
	}, func(archive io.Reader) error {
		kept.Writer = io.Discard // The snapshot has passed.
		_, err := tardir.Extract(archive, counts)
		return err
	}); err != nil {
		return state.Restored{}, err
	}
	if _, err := snapshot.Seek(0, io.SeekStart); err != nil {
		return state.Restored{}, err
	}

	missing, err := o.missingKeys(encrypted)
	if err != nil {
		return state.Restored{}, err
	}
	undo, err := missing.Write(o.DataDir)
	if err == nil {
		err = o.check(ctx, origin, encrypted != nil, advice)
	}
	var done state.Restored
	if err == nil {
		done, err = Snapshot(ctx, o.DataDir, o.State, snapshot, o.Log)
	}
	if err != nil {
		return done, errors.Join(err, undo())
	}
	if err := o.installCounts(counts, done.Snapshot.Taken); err != nil {
		return done, fmt.Errorf("the control state is restored, but not the counts; remove the state and restore again: %w", err)
	}
	if o.NewCluster {
		return done, nil
	}
	return done, noteRestoreWithKey(o.DataDir)
}

// unnamedFile returns a file in dir that disappears when it is closed. A container may have
// no other writable folder.
func unnamedFile(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	f, err := os.CreateTemp(dir, "restore-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// missingKeys returns the folders of keys that the backup has and the data directory lacks.
func (o Options) missingKeys(encrypted []byte) (keys keyset.Set, err error) {
	if encrypted != nil && o.IdentityFile != "" {
		keys, err = keyset.Decrypt(encrypted, o.IdentityFile)
	} else if o.KeysDir != "" {
		keys, err = keyset.Read(o.KeysDir)
	}
	if err != nil {
		return nil, err
	}
	have, err := keyset.Read(o.DataDir)
	for folder := range have {
		delete(keys, folder)
	}
	return keys, err
}

// check refuses a restore that would found another cluster or end a working group. The keys
// are already in the data directory.
func (o Options) check(ctx context.Context, origin peering.Origin, backupHasKey bool, advice advice) error {
	orNew := "To create a new cluster instead, in which every node must enroll again, " + advice.newCluster
	dir := filepath.Join(o.DataDir, "ca")
	if _, err := os.Stat(pki.CertFile(dir)); errors.Is(err, fs.ErrNotExist) {
		switch {
		case o.NewCluster:
			return nil
		case backupHasKey:
			return fmt.Errorf("the cluster key in the backup is encrypted: name the age identity that decrypts it with %s. %s", advice.identityFlag, orNew)
		}
		return fmt.Errorf("the cluster key is neither in the backup nor in %s: copy the folder ca there, or restore a backup that has the key, such as a scheduled one. %s", dir, orNew)
	}
	authority, err := pki.OpenAuthority(dir)
	if err != nil {
		return err
	}
	if origin.Cluster != "" && origin.Cluster != authority.Cluster() && !o.NewCluster {
		return fmt.Errorf("the backup belongs to cluster %s, but %s holds the key of cluster %s: restore into an empty --data-dir, with the backup's key. %s",
			origin.Cluster, dir, authority.Cluster(), orNew)
	}
	if origin.Key != "" && origin.Cluster == authority.Cluster() && !authority.Knows(origin.Key) {
		return fmt.Errorf("the cluster key was rotated before the backup was taken, and %s holds an earlier key: move that folder away, and restore with the backup's key", dir)
	}
	if o.Force {
		return nil
	}
	addr, err := peering.FindQuorum(ctx, authority, o.DataDir, append(origin.Addrs, o.Join...))
	if addr != "" {
		return fmt.Errorf("the manager at %s has a quorum, and a restore would end its group and lose all changes since the backup: "+
			"start this manager with --join %[1]s instead. To restore anyway, %s", addr, advice.force)
	}
	return err
}
