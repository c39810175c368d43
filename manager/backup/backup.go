// Package backup copies a running manager's irreplaceable data: the control state,
// the cluster key, the local issuer's key and the page's certificate authority.
//
// A backup is a folder that appears atomically:
//
//	20261128T175500Z/
//	    backup.json      what it holds: cluster, version, time, epoch
//	    state.snapshot   control state, compressed, for binnacle-manager restore --from
//	    ca/ license/ tls/ revocations/
//	    consumers/       the usage of consumers, in the two newest backups
//	    traffic/         the days and hours of traffic, in the two newest backups
//	    SHA256SUMS       checksums; consumers/ and traffic/ have their own
//
// It is as secret as the data directory. It leaves out other telemetry, which is too
// large, and the token files, which can be replaced. The package does not interpret
// the snapshot or the keys. The manager imports it.
package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/storage/fileowner"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

const (
	fileManifest = "backup.json"
	fileSnapshot = "state.snapshot"
	// nameForm is the form of a backup's name, in UTC: names sort by age.
	nameForm   = "20060102T150405Z"
	unfinished = "unfinished-"
	// maxKeyFile bounds the small files that are copied along.
	maxKeyFile = 1 << 20
)

// keyFolders are the folders of small files in the data directory that belong to
// control state.
var keyFolders = []string{"ca", "license", "tls", "revocations"}

// Info is backup.json.
type Info struct {
	Cluster binnacle.ClusterID `json:"cluster"`
	Version string             `json:"version"` // of the manager
	Taken   time.Time          `json:"taken"`
	// Epoch is the control state's epoch, and Keys its number of keys.
	Epoch uint64 `json:"epoch"`
	Keys  int    `json:"keys"`
	// Path is where the backup is now.
	Path string `json:"-"`
	// Traffic is zero if the backup never had the history of traffic.
	Traffic Traffic `json:"traffic,omitzero"`
	// HasChecksums is false for the backups of versions up to 0.9.
	HasChecksums bool `json:"checksums,omitempty"`

	// trafficErr says why Write could not add the traffic that was due.
	trafficErr error
}

// Source says what to back up, and where to.
type Source struct {
	Store   *state.Store
	Cluster binnacle.ClusterID
	// DataDir is the manager's; Dir is where backups go.
	DataDir, Dir string
	// Usage puts the folder consumers into the folder of a backup. It may be nil.
	Usage interface{ AddTo(backup string) }
	// Traffic may be nil. The control state is worth having without it, so Write does not fail if it does.
	Traffic TrafficSource

	// every is the time until the next backup.
	every time.Duration
}

// Write makes a backup without blocking writers. It is complete and on disk when
// Write returns.
func Write(ctx context.Context, s Source, now time.Time) (Info, error) {
	b, err := write(ctx, s, now.UTC().Truncate(time.Second))
	if err != nil {
		return b, fmt.Errorf("create a backup in %s: %w", s.Dir, fileowner.Explain(err))
	}
	return b, nil
}

func write(ctx context.Context, s Source, now time.Time) (Info, error) {
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		return Info{}, err
	}
	work, err := os.MkdirTemp(s.Dir, unfinished)
	if err != nil {
		return Info{}, err
	}
	defer os.RemoveAll(work)

	b := Info{Version: binnacle.Version, Cluster: s.Cluster, Taken: now, Path: filepath.Join(s.Dir, now.Format(nameForm)), HasChecksums: true}
	snapshot, err := writeSnapshot(ctx, s.Store, filepath.Join(work, fileSnapshot))
	if err != nil {
		return Info{}, err
	}
	b.Epoch, b.Keys = snapshot.Epoch, snapshot.Keys
	for _, folder := range keyFolders {
		if err := copyFolder(s.DataDir, work, folder); err != nil {
			return Info{}, err
		}
	}
	if err := copyLists(s.DataDir, work); err != nil {
		return Info{}, err
	}
	if s.Usage != nil {
		s.Usage.AddTo(work)
	}
	if s.Traffic != nil {
		b.Traffic, b.trafficErr = s.addTraffic(ctx, work, now)
	}
	if err := ctx.Err(); err != nil {
		return Info{}, err
	}
	text, err := json.MarshalIndent(b, "", "  ")
	if err != nil {
		return Info{}, err
	}
	if err := atomicfile.WriteNew(filepath.Join(work, fileManifest), append(text, '\n'), 0o600); err != nil {
		return Info{}, err
	}
	if err := writeChecksums(work); err != nil {
		return Info{}, err
	}
	if there, err := Describe(b.Path); err == nil {
		return there, nil // a backup from the same second will do
	}
	return b, atomicfile.Rename(work, b.Path)
}

// writeSnapshot writes the control state to path and verifies it by reading it back.
func writeSnapshot(ctx context.Context, store *state.Store, path string) (state.SnapshotInfo, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return state.SnapshotInfo{}, err
	}
	defer f.Close()
	if err := store.CompressedSnapshot(ctx, f); err != nil {
		return state.SnapshotInfo{}, err
	}
	if err := f.Sync(); err != nil {
		return state.SnapshotInfo{}, err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return state.SnapshotInfo{}, err
	}
	return state.ReadSnapshot(f, func(state.KV) error { return nil })
}

// copyFolder copies the files of one folder. A missing folder is not an error.
func copyFolder(from, to, folder string) error {
	files, err := readFolder(from, folder)
	if err != nil {
		return err
	}
	if len(files) == 0 {
		return nil
	}
	if err := os.Mkdir(filepath.Join(to, folder), 0o700); err != nil {
		return err
	}
	for path, b := range files {
		if err := atomicfile.WriteNew(filepath.Join(to, path), b, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// copyLists copies the credential lists and the erasures, which are larger than key files. A list may be appended
// to meanwhile, and its reader skips a torn last line.
func copyLists(from, to string) error {
	paths, _ := fs.Glob(os.DirFS(from), "revocations/groups/*.log") // the pattern is valid
	erasures, _ := fs.Glob(os.DirFS(from), "revocations/consumers/*.json")
	for _, path := range append(paths, erasures...) {
		b, err := os.ReadFile(filepath.Join(from, path))
		if err == nil {
			err = os.MkdirAll(filepath.Dir(filepath.Join(to, path)), 0o700)
		}
		if err == nil {
			err = atomicfile.WriteNew(filepath.Join(to, path), b, 0o600)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readFolder reads the files of root/folder, by their path below root.
func readFolder(root, folder string) (map[string][]byte, error) {
	entries, err := os.ReadDir(filepath.Join(root, folder))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	files := map[string][]byte{}
	for _, e := range entries {
		path := filepath.Join(folder, e.Name())
		// Stat follows links, which the files of a mounted Kubernetes Secret are.
		info, err := os.Stat(filepath.Join(root, path))
		if errors.Is(err, fs.ErrNotExist) || err == nil && !info.Mode().IsRegular() || strings.HasSuffix(path, ".new") {
			continue
		}
		if files[path], err = readSmall(filepath.Join(root, path)); err != nil {
			return nil, err
		}
	}
	return files, nil
}

func readSmall(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxKeyFile+1))
	if err == nil && len(b) > maxKeyFile {
		err = fmt.Errorf("%s is larger than %d bytes, which is too large for a key file", path, maxKeyFile)
	}
	return b, err
}

// List returns the complete backups in dir, oldest first. A missing dir has none.
func List(dir string) ([]Info, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list backups: %w", err)
	}
	list := []Info{}
	for _, e := range entries {
		if _, err := time.Parse(nameForm, e.Name()); err != nil || !e.IsDir() {
			continue
		}
		if b, err := Describe(filepath.Join(dir, e.Name())); err == nil {
			list = append(list, b)
		}
	}
	slices.SortFunc(list, func(a, b Info) int { return strings.Compare(a.Path, b.Path) })
	// Backups from the future were made with a wrong date. They count as the oldest, or they would displace all later ones.
	limit := time.Now().Add(time.Hour)
	if i := slices.IndexFunc(list, func(b Info) bool { return b.Taken.After(limit) }); i > 0 {
		list = slices.Concat(list[i:], list[:i])
	}
	return list, nil
}

// Snapshot is the file of control state in the backup.
func (i Info) Snapshot() string { return filepath.Join(i.Path, fileSnapshot) }

// Newest returns the newest backup in dir that passes Verify.
func Newest(dir string) (Info, error) {
	list, err := List(dir)
	if err != nil {
		return Info{}, err
	}
	errs := []error{errors.New("no backup is whole")}
	for _, b := range slices.Backward(list) {
		err := b.Verify()
		if err == nil {
			return b, nil
		}
		errs = append(errs, err)
	}
	return Info{}, errors.Join(errs...)
}

// Describe reads the Info of the backup in a folder.
func Describe(path string) (Info, error) {
	var i Info
	b, err := readSmall(filepath.Join(path, fileManifest))
	if err == nil {
		err = json.Unmarshal(b, &i)
	}
	if err != nil {
		return i, fmt.Errorf("%s is not a backup: %w", path, err)
	}
	i.Path = path
	return i, nil
}
