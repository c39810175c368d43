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
	"github.com/binnacle-project/binnacle/manager/internal/oncall/standby"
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
	// Confirm says that the original manager is gone, so that the restored one need not stay silent.
	Confirm bool
	// SkipDamaged allows a restore although parts of a scheduled backup are damaged. Lost counts become gaps.
	SkipDamaged bool
	// OnlyTraffic replaces the history of traffic in the data directory, and restores nothing else.
	OnlyTraffic bool
	// Log may be nil.
	Log *slog.Logger
}

// Done describes a restore.
type Done struct {
	state.Restored
	// IsNewCluster says that the manager will have another cluster key than the backup had.
	IsNewCluster bool
}

// Backup is Snapshot for any output of `binnacle backup`. It also restores the keys and
// the counts that the data directory lacks. It changes nothing if the backup is damaged, if the result
// would be another cluster, or if the cluster still has a quorum.
func Backup(ctx context.Context, from io.Reader, o Options) (Done, error) {
	return o.restore(ctx, from, adviceOfRestore)
}

// BackupAtStart is Backup for --restore-from. Its errors name the flags of the command run.
func BackupAtStart(ctx context.Context, from io.Reader, o Options) (Done, error) {
	return o.restore(ctx, from, adviceOfRun)
}

// advice has the parts of errors that depend on the command, because each has other flags.
type advice struct {
	identityFlag string
	// These say how to restore despite a refusal.
	newCluster, force, skipDamaged string
}

var (
	adviceOfRestore = advice{identityFlag: "--identity-file", newCluster: "add --new-cluster", force: "add --force", skipDamaged: "add --skip-damaged"}
	adviceOfRun     = advice{identityFlag: "--restore-identity-file", newCluster: useRestore, force: useRestore, skipDamaged: useRestore}
)

const useRestore = "use the command `binnacle-manager restore`, whose help says how"

func (o Options) restore(ctx context.Context, from io.Reader, advice advice) (done Done, _ error) {
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	if o.KeysDir != "" {
		if err := o.refuseDamage(o.described().Verify(), advice); err != nil {
			return done, err
		}
	}
	encrypted, from, err := backupfile.Split(from)
	if err != nil {
		return done, err
	}
	snapshot, err := unnamedFile(o.DataDir)
	if err != nil {
		return done, fmt.Errorf("--data-dir: %w", err)
	}
	defer snapshot.Close()
	counts := &counts{Options: o, advice: advice, dir: filepath.Join(o.DataDir, countsFolder)}
	if err := os.RemoveAll(counts.dir); err != nil {
		return done, err
	}
	defer os.RemoveAll(counts.dir)
	info, origin, err := unpack(from, snapshot, counts.dir)
	if err != nil {
		return done, err
	}
	if err := counts.gather(origin.Cluster, info.Taken); err != nil {
		return done, err
	}
	if o.OnlyTraffic {
		done.Snapshot = info
		return done, counts.replaceTraffic(origin.Cluster)
	}

	missing, err := o.missingKeys(encrypted)
	if err != nil {
		return done, err
	}
	undo, err := missing.Write(o.DataDir)
	if err == nil {
		done.IsNewCluster, err = o.check(ctx, origin, encrypted != nil, advice)
	}
	if err == nil {
		done.Restored, err = Snapshot(ctx, o.DataDir, o.State, snapshot, o.Log)
	}
	if err != nil {
		return done, errors.Join(err, undo())
	}
	err = standby.Prepare(o.DataDir, info.Taken, o.Confirm)
	if err := errors.Join(err, askForAdminToken(o.DataDir), counts.install()); err != nil {
		return done, fmt.Errorf("only the control state is restored; remove it and restore again: %w", err)
	}
	return done, nil
}

// unpack verifies a backup without its keys. It copies the snapshot into a file, ready to be read, and the counts into a folder.
func unpack(from io.Reader, snapshot *os.File, counts string) (_ state.SnapshotInfo, origin peering.Origin, _ error) {
	kept := &struct{ io.Writer }{snapshot}
	info, err := backupfile.Read(io.TeeReader(from, kept), func(kv state.KV) error {
		origin.Add(kv)
		if id, err := pki.ClusterOf(licensing.BoundFingerprint(kv)); err == nil {
			origin.Cluster = cmp.Or(origin.Cluster, id) // older snapshots name their cluster only here
		}
		return nil
	}, func(archive io.Reader) error {
		kept.Writer = io.Discard // The snapshot has passed.
		_, err := tardir.Extract(archive, counts)
		return err
	})
	if err == nil {
		_, err = snapshot.Seek(0, io.SeekStart)
	}
	return info.SnapshotInfo, origin, err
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
func (o Options) check(ctx context.Context, origin peering.Origin, backupHasKey bool, advice advice) (isNewCluster bool, _ error) {
	orNew := "To create a new cluster instead, which keeps the history but in which every node must enroll again, " + advice.newCluster
	dir := filepath.Join(o.DataDir, "ca")
	if _, err := os.Stat(pki.CertFile(dir)); errors.Is(err, fs.ErrNotExist) {
		switch {
		case o.NewCluster:
			return true, nil
		case backupHasKey:
			return false, fmt.Errorf("the cluster key in the backup is encrypted: name the age identity that decrypts it with %s. %s", advice.identityFlag, orNew)
		}
		return false, fmt.Errorf("the cluster key is neither in the backup nor in %s: copy the folder ca there, or restore a backup that has the key, such as a scheduled one. %s", dir, orNew)
	}
	authority, err := pki.OpenAuthority(dir)
	if err != nil {
		return false, err
	}
	isNewCluster = origin.Cluster != "" && origin.Cluster != authority.Cluster()
	if isNewCluster && !o.NewCluster {
		return false, fmt.Errorf("the backup belongs to cluster %s, but %s holds the key of cluster %s: restore into an empty --data-dir, with the backup's key. %s",
			origin.Cluster, dir, authority.Cluster(), orNew)
	}
	if origin.Key != "" && origin.Cluster == authority.Cluster() && !authority.Knows(origin.Key) {
		return false, fmt.Errorf("the cluster key was rotated before the backup was taken, and %s holds an earlier key: move that folder away, and restore with the backup's key", dir)
	}
	if o.Force {
		return isNewCluster, nil
	}
	addr, err := peering.FindQuorum(ctx, authority, o.DataDir, append(origin.Addrs, o.Join...))
	if addr != "" {
		return false, fmt.Errorf("the manager at %s has a quorum, and a restore would end its group and lose all changes since the backup: "+
			"start this manager with --join %[1]s instead. To restore anyway, %s", addr, advice.force)
	}
	return isNewCluster, err
}
