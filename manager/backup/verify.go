package backup

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/binnacle-project/binnacle/internal/storage/backupfile"
	"github.com/binnacle-project/binnacle/internal/storage/checksums"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// countFolders are the large parts of a backup. Each has its own checksums, because it is shared and deleted by itself.
var countFolders = []string{backupfile.UsageFolder, backupfile.TrafficFolder}

// writeChecksums lists all files of a backup. A shared copy of the traffic keeps the list from when it was made.
func writeChecksums(backup string) error {
	for _, folder := range countFolders {
		dir := filepath.Join(backup, folder)
		if !(Info{Path: backup}).Has(folder) || checksums.Exist(dir) {
			continue
		}
		if err := checksums.Write(dir); err != nil {
			return err
		}
	}
	return checksums.Write(backup, countFolders...)
}

// Verify checks all but the folders of counts.
func (i Info) Verify() error {
	if i.HasChecksums || checksums.Exist(i.Path) {
		return checksums.Verify(i.Path)
	}
	f, err := os.Open(i.Snapshot())
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := state.ReadSnapshot(f, func(state.KV) error { return nil }); err != nil {
		return fmt.Errorf("%s: %w", i.Snapshot(), err)
	}
	return nil
}

// VerifyCounts checks one folder of counts. Without checksums, only the size of the traffic is known.
func (i Info) VerifyCounts(folder string) error {
	dir := filepath.Join(i.Path, folder)
	if i.HasChecksums || checksums.Exist(dir) {
		return checksums.Verify(dir)
	}
	if folder != backupfile.TrafficFolder || i.Traffic.Bytes == 0 {
		return nil
	}
	size, err := sizeOf(dir)
	if err == nil && size < i.Traffic.Bytes {
		err = fmt.Errorf("%s is cut: it has %d of %d bytes", dir, size, i.Traffic.Bytes)
	}
	return err
}

// sizeOf returns the bytes of the files in a folder.
func sizeOf(dir string) (size int64, _ error) {
	files, err := os.ReadDir(dir)
	for _, f := range files {
		if info, err := f.Info(); err == nil {
			size += info.Size()
		}
	}
	return size, err
}
