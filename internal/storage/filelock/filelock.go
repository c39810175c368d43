// Package filelock keeps two processes from using one folder. The kernel releases a lock when its
// process ends, so a crash leaves nothing to clean up.
package filelock

import (
	"errors"
	"os"
)

// ErrLocked is returned while another holds the lock.
var ErrLocked = errors.New("the file is locked")

// Lock is an exclusive lock on a file. It also ends with the process, however that ends.
type Lock struct{ file *os.File }

// Try locks a file without waiting. It creates the file if necessary.
func Try(name string) (*Lock, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	if err := lock(f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &Lock{f}, nil
}

// Close releases the lock at once, even if a child process that is just starting shares the file.
func (l *Lock) Close() error { return errors.Join(unlock(l.file), l.file.Close()) }
