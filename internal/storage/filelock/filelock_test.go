//go:build unix

package filelock

import (
	"errors"
	"path/filepath"
	"testing"
)

func TestOneHolderAtATime(t *testing.T) {
	name := filepath.Join(t.TempDir(), "lock")
	for range 2 {
		l, err := Try(name)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := Try(name); !errors.Is(err, ErrLocked) {
			t.Errorf("a second holder got %v; want ErrLocked", err)
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
