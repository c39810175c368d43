// Package atomicfile writes files atomically and durably. After a crash or a power
// cut, a file is either complete or absent. Versions, checksums and repair are left
// to the callers.
//
// An interrupted write leaves path.new behind, which the next write of that path
// removes.
package atomicfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// tempName returns the temporary name under which path is written.
func tempName(path string) string { return path + ".new" }

// Write atomically creates or replaces the file at path, with mode regardless of the
// umask. If two writers race for one path, one gets an error.
func Write(path string, b []byte, mode fs.FileMode) error {
	tmp := tempName(path)
	if err := os.Remove(tmp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("write %s: %w", path, err)
	}
	if err := create(tmp, b, mode); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	if err := Rename(tmp, path); err != nil {
		return fmt.Errorf("write %s: %w", path, errors.Join(err, os.Remove(tmp)))
	}
	return nil
}

// WriteNew is like Write, but returns fs.ErrExist if the file exists. Use it for
// keys, which a wrong argument must not overwrite.
func WriteNew(path string, b []byte, mode fs.FileMode) error {
	if err := create(path, b, mode); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return SyncDir(filepath.Dir(path))
}

// WriteFolder makes the folder dir, mode 0700, with the files given by name,
// mode 0600, all or nothing. A dir that exists must be empty.
func WriteFolder(dir string, files map[string][]byte) error {
	if err := os.MkdirAll(filepath.Dir(dir), 0o700); err != nil {
		return err
	}
	tmp := tempName(dir)
	if err := os.RemoveAll(tmp); err != nil {
		return fmt.Errorf("write %s: %w", dir, err)
	}
	if err := os.Mkdir(tmp, 0o700); err != nil {
		return err
	}
	defer os.RemoveAll(tmp) // nothing is left there once it was renamed
	for name, b := range files {
		if err := create(filepath.Join(tmp, name), b, 0o600); err != nil {
			return err
		}
	}
	if err := SyncDir(tmp); err != nil {
		return err
	}
	return Rename(tmp, dir)
}

// create writes and syncs a new file, but does not sync its folder. It removes the
// file on error.
func create(path string, b []byte, mode fs.FileMode) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	if err = errors.Join(err, f.Chmod(mode), f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

// WriteSynced writes and syncs path in place, with mode 0600 if it is new. A crash
// may leave part of it, so use it only before Rename or with a checksum.
func WriteSynced(path string, b []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	return errors.Join(err, f.Sync(), f.Close())
}

// Rename renames durably. Both paths must be in one folder.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(to))
}

// SyncDir makes names that were made, changed or removed in dir durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
