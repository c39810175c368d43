package metrics

import (
	"errors"
	"io/fs"
	"os"
	"testing"

	"github.com/binnacle-project/binnacle/internal/storage/filelock"
)

func filesOf(t *testing.T, dir string) (files []string) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(dir), ".", func(p string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && d.Name() != "lock" {
			files = append(files, p)
		}
		return err
	})
	if err != nil || len(files) < 5 {
		t.Fatalf("%d files, error %v", len(files), err)
	}
	return files
}

func TestLocked(t *testing.T) {
	s := openStore(t)
	if _, err := Open(Options{Dir: s.opts.Dir}); !errors.Is(err, filelock.ErrLocked) {
		t.Errorf("a second store on one directory: %v; want a refusal", err)
	}
}
