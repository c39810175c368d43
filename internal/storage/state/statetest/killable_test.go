package statetest_test

import (
	"errors"
	"testing"

	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
)

func TestKillAfter(t *testing.T) {
	for _, kept := range []bool{false, true} {
		ctx, s := t.Context(), statetest.NewKillable(t)
		put := func(key string) error { return s.Txn(ctx, nil, []state.Op{state.OpPut(key, nil)}) }
		s.KillAfter(2, kept)
		if first, fatal := put("first"), put("fatal"); first != nil || !errors.Is(fatal, state.ErrClosed) {
			t.Fatalf("kept=%v: writes got %v and %v; want nil and ErrClosed", kept, first, fatal)
		}
		if _, err := s.Get(ctx, "first"); !errors.Is(err, state.ErrClosed) {
			t.Errorf("kept=%v: a read after the kill got %v; want ErrClosed", kept, err)
		}
		again := s.Reopen(t)
		for key, want := range map[string]bool{"first": true, "fatal": kept} {
			if _, err := again.Get(ctx, key); (err == nil) != want {
				t.Errorf("kept=%v: Get(%s) after the restart: got %v; want it stored: %v", kept, key, err, want)
			}
		}
	}
}
