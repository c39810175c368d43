// Package checksums lists the files of a folder with their SHA-256, so that a copy of the folder can be verified.
// The list is the file SHA256SUMS in that folder, which `sha256sum --check` reads too.
package checksums

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
)

// File is the name of the list.
const File = "SHA256SUMS"

// An entry is one line of the list. Its name has slashes.
type entry struct{ sum, name string }

// Write lists the files below dir, apart from those in the named folders.
func Write(dir string, without ...string) error {
	var list []entry
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case slices.Contains(without, name):
			return fs.SkipDir
		case d.IsDir() || name == File:
			return nil
		}
		sum, err := sumOf(dir, name)
		list = append(list, entry{sum, name})
		return err
	})
	if err != nil {
		return fmt.Errorf("list the files of %s: %w", dir, err)
	}
	return save(dir, list)
}

// Renew takes the present checksum of one listed file. It does nothing if dir has no list.
func Renew(dir, name string) error {
	if !Exist(dir) {
		return nil
	}
	list, err := load(dir)
	i := slices.IndexFunc(list, func(e entry) bool { return e.name == name })
	if i < 0 {
		return err
	}
	if list[i].sum, err = sumOf(dir, name); err != nil {
		return err
	}
	return save(dir, list)
}

// Exist reports whether dir has a list.
func Exist(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, File))
	return !errors.Is(err, fs.ErrNotExist)
}

// Verify returns an error that names the first listed file which is missing or has changed.
func Verify(dir string) error {
	list, err := load(dir)
	if err != nil {
		return err
	}
	for _, e := range list {
		sum, err := sumOf(dir, e.name)
		if err != nil {
			return err
		}
		if sum != e.sum {
			return fmt.Errorf("%s is cut or altered", filepath.Join(dir, e.name))
		}
	}
	return nil
}

func sumOf(dir, name string) (string, error) {
	f, err := os.Open(filepath.Join(dir, name))
	if err != nil {
		return "", err
	}
	defer f.Close()
	hash := sha256.New()
	_, err = io.Copy(hash, f)
	return hex.EncodeToString(hash.Sum(nil)), err
}

// trailer returns the last line of a list. It is a comment with the checksum of the others, and shows a cut list.
func trailer(lines []byte) string { return fmt.Sprintf("# %x\n", sha256.Sum256(lines)) }

func encode(list []entry) []byte {
	var lines []byte
	for _, e := range list {
		lines = fmt.Appendf(lines, "%s  %s\n", e.sum, e.name)
	}
	return append(lines, trailer(lines)...)
}

// decode reports false for a text that encode has not written.
func decode(text []byte) (list []entry, ok bool) {
	lines := text[:max(len(text)-len(trailer(nil)), 0)]
	for line := range strings.Lines(string(lines)) {
		sum, name, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "  ")
		if !filepath.IsLocal(name) {
			return nil, false
		}
		list = append(list, entry{sum, name})
	}
	return list, bytes.Equal(encode(list), text)
}

func save(dir string, list []entry) error {
	return atomicfile.Write(filepath.Join(dir, File), encode(list), 0o600)
}

func load(dir string) ([]entry, error) {
	path := filepath.Join(dir, File)
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	list, ok := decode(text)
	if !ok {
		return nil, fmt.Errorf("%s is cut or altered", path)
	}
	return list, nil
}
