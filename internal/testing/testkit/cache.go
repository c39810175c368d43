package testkit

import (
	"io/fs"
	"path/filepath"
	"slices"
	"testing"
)

// DependOn makes Go discard the cached result of a test after any change below dir. Go notes the
// folders that a test lists, but not what its child processes read.
func DependOn(t testing.TB, dir string) {
	t.Helper()
	dir, err := filepath.Abs(dir) // Go does not notice a change of directory in TestMain.
	if err != nil {
		t.Fatal(err)
	}
	err = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && slices.Contains([]string{".git", "bin", "demo-data", "node_modules"}, d.Name()) {
			return fs.SkipDir
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
