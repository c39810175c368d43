// Package damage gives the manager's stores one way to handle unreadable files. The
// store quarantines the file, reads the rest, and sends a Report, which the manager
// records as an event. Each store detects its own damage.
package damage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path"
	"path/filepath"
	"syscall"

	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
)

// Report describes one damaged file of a store.
type Report struct {
	Store  string `json:"store"`             // its folder below the data directory
	File   string `json:"file,omitempty"`    // the damaged file, relative to the store; "" means the whole store
	KeptAt string `json:"kept_at,omitempty"` // its quarantine path; "" if nothing was left
	Lost   string `json:"lost"`              // the lost data, in one clause
	Err    error  `json:"-"`                 // how the damage showed
}

// Message is the report in one sentence for people.
func (r Report) Message() string {
	kept := "nothing could be recovered"
	if r.KeptAt != "" {
		kept = "it is kept at " + r.KeptAt
	}
	return fmt.Sprintf("%s is damaged: %s; %s. See \"A file is damaged\" in the playbooks", path.Join(r.Store, r.File), r.Lost, kept)
}

// Reporter receives a store's reports, and must not call the store. A nil Reporter
// only logs.
type Reporter func(Report)

// Report logs r and hands it on.
func (f Reporter) Report(log *slog.Logger, r Report) {
	log.Error("a stored file is damaged and was moved aside; using the remaining data", "store", r.Store, "file", r.File, "lost", r.Lost, "kept_at", r.KeptAt, "err", r.Err)
	if f != nil {
		f(r)
	}
}

// Environmental reports whether an I/O error comes from the machine rather than a
// file's contents. Such an error is no reason to quarantine a file.
func Environmental(err error) bool {
	for _, e := range []error{
		fs.ErrPermission, syscall.ENOSPC, syscall.EDQUOT, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.EROFS,
	} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// Keep copies a file or folder, using hard links if it can. Afterwards the original
// may be removed or replaced, but not modified.
func Keep(from, to string) error {
	return each(from, to, func(from, to string) error {
		if err := os.Link(from, to); err == nil || errors.Is(err, fs.ErrExist) {
			return nil
		}
		return copyFile(from, to)
	})
}

// Copy makes an independent copy of a file or folder.
func Copy(from, to string) error { return each(from, to, copyFile) }

// each calls do with the source and destination of every file below from.
func each(from, to string, do func(from, to string) error) error {
	err := filepath.WalkDir(from, func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(from, p)
		if err != nil {
			return err
		}
		target := filepath.Join(to, rel)
		if d.IsDir() {
			return os.MkdirAll(target, 0o700)
		}
		if err := os.MkdirAll(filepath.Dir(target), 0o700); err != nil {
			return err
		}
		return do(p, target)
	})
	if err != nil {
		return fmt.Errorf("copy %s to %s: %w", from, to, err)
	}
	return nil
}

func copyFile(from, to string) (err error) {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	if _, err := io.Copy(out, in); err != nil {
		return err
	}
	return out.Sync()
}

// Move renames a file or folder, creating the destination's parent if needed.
func Move(from, to string) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return fmt.Errorf("put %s aside: %w", from, err)
	}
	if err := os.Rename(from, to); err != nil {
		return fmt.Errorf("put %s aside: %w", from, err)
	}
	return errors.Join(atomicfile.SyncDir(filepath.Dir(to)), atomicfile.SyncDir(filepath.Dir(from)))
}
