package etcd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/binnacle-project/binnacle/internal/storage/format"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// openAndSay opens the state in dir, as a process of its own, and says how it went.
func openAndSay(dir string) {
	s, err := Open(context.Background(), Options{Dir: dir, MinFreeBytes: 1})
	switch {
	case errors.Is(err, state.ErrDamaged):
		fmt.Println("damaged:", err)
	case err != nil:
		fmt.Println("other:", err)
	default:
		kvs, err := s.List(context.Background(), "k/")
		fmt.Println("opened:", len(kvs), err, s.Close())
	}
	os.Exit(0)
}

// TestNewerFormat wants state of a newer version to be called that.
func TestNewerFormat(t *testing.T) {
	dir := t.TempDir()
	if err := format.Write(dir, formatVersion+1); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(t.Context(), Options{Dir: dir, MinFreeBytes: 1}); !errors.Is(err, format.ErrNewer) || errors.Is(err, state.ErrDamaged) {
		t.Errorf("Open: %v; want ErrNewer", err)
	}
}
