package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
)

// Locate finds what to restore at path, which is a file, a scheduled backup, or a folder of
// scheduled backups. Of those it takes the newest intact one, and warns of newer ones. It returns the file to read,
// and the folder of the scheduled backup, if it is one.
func Locate(path string, log *slog.Logger) (file, folder string, err error) {
	entries, err := os.ReadDir(path)
	if errors.Is(err, fs.ErrPermission) {
		return "", "", err
	}
	if err != nil {
		return path, "", nil // Opening the file reports any fault.
	}
	b := Info{Path: filepath.Clean(path)}
	isOneBackup := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == fileSnapshot || e.Name() == fileManifest })
	if isOneBackup {
		return b.Snapshot(), b.Path, nil
	}
	if b, err = newestOfOneCluster(b.Path); err != nil {
		return "", "", err
	}
	warnOfNewer(b, log)
	return b.Snapshot(), b.Path, nil
}

// backupNames matches the names of the folders of backups.
const backupNames = "[0-9]*T*Z"

// warnOfNewer names the damaged backups that follow the one that is taken.
func warnOfNewer(taken Info, log *slog.Logger) {
	dir := filepath.Dir(taken.Path)
	names, _ := fs.Glob(os.DirFS(dir), backupNames) // The pattern is valid.
	for _, name := range names {
		if name <= filepath.Base(taken.Path) {
			continue
		}
		b, err := Describe(filepath.Join(dir, name))
		if err == nil {
			err = b.Verify()
		}
		if err != nil {
			log.Warn("took an older backup, because a newer one is damaged", "backup", taken.Path, "err", err)
		}
	}
}

// newestOfOneCluster is Newest, but does not guess. A manager that has lost its data founds a new
// cluster, whose backups are then newer than those that are wanted.
func newestOfOneCluster(dir string) (Info, error) {
	if err := checkPermissions(dir); err != nil {
		return Info{}, err
	}
	list, err := List(dir)
	if err != nil {
		return Info{}, err
	}
	if len(list) == 0 {
		return Info{}, fmt.Errorf("%s holds no backup: want %s, or folders with names such as %s", dir, fileSnapshot, nameForm)
	}
	newest := map[binnacle.ClusterID]string{}
	for _, b := range list {
		newest[b.Cluster] = b.Path
	}
	if len(newest) > 1 {
		return Info{}, fmt.Errorf("%s holds backups of %d clusters, as after a start without data: name the one from before the loss. The newest of each are %s",
			dir, len(newest), strings.Join(slices.Sorted(maps.Values(newest)), ", "))
	}
	return Newest(dir)
}

// checkPermissions fails for a backup in dir that this user may not read, which List would skip.
func checkPermissions(dir string) error {
	names, _ := fs.Glob(os.DirFS(dir), backupNames) // The pattern is valid.
	for _, name := range names {
		if _, err := Describe(filepath.Join(dir, name)); errors.Is(err, fs.ErrPermission) {
			return err
		}
	}
	return nil
}
