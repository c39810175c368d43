// Package released gives tests the record of the releases: the documented names of the last one, the
// data that each one stored, and what its API returned for these data. README.md describes the files.
// Only tests import the package.
package released

import (
	"archive/tar"
	"bytes"
	"embed"
	"errors"
	"io"
	"maps"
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

// Last is the release whose programs and names this version works with.
var Last = Commits[len(Commits)-1]

//go:embed withdrawn.txt
var withdrawnList string

// Withdrawn has the entries of the last release's lists that this version has removed on purpose.
var Withdrawn = strings.FieldsFunc(withdrawnList, func(r rune) bool { return r == '\n' })

// Newest is a time shortly after the last data were recorded.
var Newest = time.Date(2027, 1, 9, 13, 55, 0, 0, time.UTC)

//go:embed testdata
var files embed.FS

// An Archive holds what the programs of a release have stored.
type Archive struct {
	// Commit is that of the release, and Name that of the file without its extension.
	Commit, Name string
}

func (a Archive) String() string { return a.Commit + "-" + a.Name }

// Archives returns the archives of all releases that have responses for a part, such as "manager", oldest first.
func Archives(t testing.TB, part string) (list []Archive) {
	t.Helper()
	for _, commit := range Commits {
		for _, section := range slices.Sorted(maps.Keys(sectionsOf(t, commit))) {
			name, hasPart := strings.CutSuffix(section, " "+part)
			if hasPart {
				list = append(list, Archive{commit, name})
			}
		}
	}
	if len(list) == 0 {
		t.Fatalf("no archive has the part %q", part)
	}
	return list
}

func read(t testing.TB, folder, name string) []byte {
	t.Helper()
	b, err := files.ReadFile(path.Join("testdata", folder, name))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// List returns the entries of a list of the last release's names, such as "routes".
func List(t testing.TB, name string) []string {
	t.Helper()
	text := string(read(t, "names", name+".txt"))
	return strings.Split(strings.TrimSpace(text), "\n")
}

// Require fails the test for each entry of a list that is neither present nor withdrawn.
func Require(t testing.TB, list string, present func(entry string) bool) {
	t.Helper()
	for _, entry := range List(t, list) {
		if !present(entry) && !slices.Contains(Withdrawn, entry) {
			t.Errorf("%s: %q was released, and is missing or has changed; CONTRIBUTING.md says when it may", list, entry)
		}
	}
}

// Unpack extracts the archive into a temporary folder.
func (a Archive) Unpack(t testing.TB) (dir string) {
	t.Helper()
	dir = t.TempDir()
	z, err := zstd.NewReader(bytes.NewReader(read(t, a.Commit, a.Name+".tar.zst")))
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
			t.Fatalf("unpack %s: %v", a, err)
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
