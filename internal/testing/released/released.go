// Package released gives tests the record of each release: lists of its public names,
// data that it stored, and what its API returned for these data. README.md describes
// the files. Only tests import the package.
package released

import (
	"archive/tar"
	"bytes"
	"embed"
	"errors"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
)

//go:embed commits.txt
var commitList string

// Commits are the releases, oldest first.
var Commits = strings.Fields(commitList)

// Newest is a time shortly after the last data were recorded.
var Newest = time.Date(2026, 12, 31, 21, 0, 0, 0, time.UTC)

//go:embed testdata
var files embed.FS

// withoutData are the releases that raised no format version, and so have only their lists.
var withoutData = []string{"275c3f23", "02899b12", "fd222f53", "eb6c9972"}

// WithData returns the releases whose stored data are recorded, oldest first.
func WithData() []string {
	return slices.DeleteFunc(slices.Clone(Commits), func(commit string) bool { return slices.Contains(withoutData, commit) })
}

func read(t testing.TB, commit, name string) []byte {
	t.Helper()
	b, err := files.ReadFile(path.Join("testdata", commit, name))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// List returns the entries of a list, such as "routes", of all releases.
func List(t testing.TB, name string) (entries []string) {
	t.Helper()
	for _, commit := range Commits {
		for line := range strings.Lines(string(read(t, commit, name+".txt"))) {
			entries = append(entries, strings.TrimSpace(line))
		}
	}
	return entries
}

// Require fails the test for each entry of a list that is not present.
func Require(t testing.TB, list string, present func(entry string) bool) {
	t.Helper()
	for _, entry := range List(t, list) {
		if !present(entry) {
			t.Errorf("%s: %q was released, and is missing or has changed; restore it and add the new form beside it", list, entry)
		}
	}
}

// Unpack extracts the archive "data" or "group" of a release into a temporary folder.
func Unpack(t testing.TB, commit, archive string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	z, err := zstd.NewReader(bytes.NewReader(read(t, commit, archive+".tar.zst")))
	if err != nil {
		t.Fatal(err)
	}
	defer z.Close()
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		if err == nil {
			err = extract(filepath.Join(dir, h.Name), h.FileInfo().Mode(), r)
		}
		if err != nil {
			t.Fatalf("unpack %s of %s: %v", archive, commit, err)
		}
	}
}

func extract(name string, mode os.FileMode, content io.Reader) error {
	if mode.IsDir() {
		return os.MkdirAll(name, mode.Perm())
	}
	f, err := os.OpenFile(name, os.O_CREATE|os.O_WRONLY, mode.Perm())
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Close())
}
