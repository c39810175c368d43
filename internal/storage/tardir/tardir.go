// Package tardir streams a folder as a tar archive, for the copies between managers and for
// backups. The last entry is an empty file, so an archive that was cut between two files is noticed.
package tardir

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
)

const endOfCopy = "complete"

// Write adds the content of dir to an archive, and closes that.
func Write(archive *tar.Writer, dir string) error {
	if err := archive.AddFS(os.DirFS(dir)); err != nil {
		return err
	}
	return errors.Join(archive.WriteHeader(&tar.Header{Name: endOfCopy}), archive.Close())
}

// Sizes reads an archive, and returns the bytes in each of its top folders.
func Sizes(from io.Reader) (map[string]int64, error) {
	sizes := map[string]int64{}
	return sizes, walk(from, func(h *tar.Header, _ io.Reader) error {
		top, _, _ := strings.Cut(h.Name, "/")
		sizes[top] += h.Size
		return nil
	})
}

// Extract writes an archive into dir, durably, and returns the size of its files.
func Extract(from io.Reader, dir string) (size int64, err error) {
	err = walk(from, func(h *tar.Header, content io.Reader) (err error) {
		path := filepath.Join(dir, h.Name)
		if h.Typeflag == tar.TypeDir {
			err = os.MkdirAll(path, 0o700)
		} else {
			err = extractFile(content, path)
			size += h.Size
		}
		if err != nil {
			return err
		}
		return atomicfile.SyncDir(filepath.Dir(path))
	})
	return size, err
}

func walk(from io.Reader, f func(*tar.Header, io.Reader) error) error {
	for archive := tar.NewReader(from); ; {
		h, err := archive.Next()
		switch {
		case err != nil:
			return fmt.Errorf("the copy is incomplete: %w", err)
		case h.Name == endOfCopy:
			return nil
		case !filepath.IsLocal(h.Name):
			return fmt.Errorf("%q is outside the copied directory", h.Name)
		case h.Typeflag != tar.TypeDir && h.Typeflag != tar.TypeReg:
			return fmt.Errorf("%q is neither a file nor a folder", h.Name)
		}
		if err := f(h, archive); err != nil {
			return err
		}
	}
}

func extractFile(from io.Reader, path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, from)
	return errors.Join(err, f.Sync(), f.Close())
}
