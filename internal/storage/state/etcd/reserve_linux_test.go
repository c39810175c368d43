package etcd

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestUrgentWritesPassTheGuard(t *testing.T) {
	dir := t.TempDir()
	for _, minFree := range []uint64{1, 1 << 62} { // a new state must write its epoch
		s, err := Open(t.Context(), Options{Dir: dir, MinFreeBytes: minFree})
		if err != nil {
			t.Fatal(err)
		}
		_, usual := s.Put(t.Context(), "a", nil)
		_, urgent := s.Put(state.Urgent(t.Context()), "b", nil)
		if errors.Is(usual, state.ErrReadOnly) != (minFree > 1) || urgent != nil {
			t.Errorf("with a limit of %d bytes: a usual write got %v, and an urgent one %v", minFree, usual, urgent)
		}
		s.Close()
	}
}

func TestReserveOnAFullDisk(t *testing.T) {
	disk := t.TempDir()
	if err := syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=192m"); err != nil {
		t.Skipf("mounting a small disk needs root: %v", err)
	}
	t.Cleanup(func() { syscall.Unmount(disk, syscall.MNT_DETACH) })
	o := Options{Dir: filepath.Join(disk, "state")}
	s, members, err := OpenShared(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { s.Close() }()
	filler, err := os.Create(filepath.Join(disk, "filler"))
	if err != nil {
		t.Fatal(err)
	}
	defer filler.Close()
	fill := func() {
		for block := make([]byte, 1<<20); ; {
			if _, err := filler.Write(block); err != nil {
				return
			}
		}
	}
	// The disk fills up before etcd has flushed this to its database file.
	if _, err := s.Put(t.Context(), "last", make([]byte, 256<<10)); err != nil {
		t.Fatal(err)
	}
	fill()
	members.e.server.Server.Backend().ForceCommit()
	testkit.WaitFor(t, "the guard", func() bool { return errors.Is(s.Delete(t.Context(), "a"), state.ErrReadOnly) })

	// Urgent writes use the reserve up, and are then refused without harm.
	written := 0
	for ; err == nil; written++ {
		_, err = s.Put(state.Urgent(t.Context()), fmt.Sprint("k/", written), bytes.Repeat([]byte("x"), 256<<10))
	}
	if written--; !errors.Is(err, state.ErrReadOnly) || written < 20 {
		t.Fatalf("after %d urgent writes: %v; want at least 20, and then ErrReadOnly", written, err)
	}
	if err := errors.Join(s.Close(), filler.Truncate(0)); err != nil {
		t.Fatal(err)
	}
	if s, err = Open(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	if kvs, err := s.List(t.Context(), "k/"); err != nil || len(kvs) != written {
		t.Errorf("after a restart: %d keys, %v; want %d", len(kvs), err, written)
	}
}
