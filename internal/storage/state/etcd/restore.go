package etcd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// Restore makes new state in o.Dir from a snapshot. The directory must be empty
// or missing; it appears only when all of the snapshot was read and checked.
// The epoch of the new state is above that of the snapshot and of every earlier
// restore of it.
func Restore(ctx context.Context, o Options, r io.Reader) (state.Restored, error) {
	if entries, _ := os.ReadDir(o.Dir); len(entries) == 1 && entries[0].Name() == lockFile && Claim(o.Dir) == nil {
		_ = os.Remove(filepath.Join(o.Dir, lockFile)) // Claim has left it; a failure is reported next
	}
	if entries, err := os.ReadDir(o.Dir); err == nil && len(entries) > 0 {
		return state.Restored{}, fmt.Errorf("restore control state: %s is not empty: move it away first, and keep it", o.Dir)
	} else if err != nil && !errors.Is(err, os.ErrNotExist) {
		return state.Restored{}, fmt.Errorf("restore control state: %w", err)
	}
	final := filepath.Clean(o.Dir)
	if err := os.MkdirAll(filepath.Dir(final), 0o700); err != nil {
		return state.Restored{}, fmt.Errorf("restore control state: %w", err)
	}
	work, err := os.MkdirTemp(filepath.Dir(final), filepath.Base(final)+".restore-")
	if err != nil {
		return state.Restored{}, fmt.Errorf("restore control state: %w", err)
	}
	defer os.RemoveAll(work)
	o.Dir, o.Metrics = work, nil // nobody scrapes this one
	out, err := fill(ctx, o, r)
	if err == nil {
		err = os.Remove(final) // empty, or missing
		if errors.Is(err, os.ErrNotExist) {
			err = nil
		}
	}
	if err == nil {
		err = atomicfile.Rename(work, final)
	}
	if err != nil {
		return out, fmt.Errorf("restore control state into %s: %w", final, err)
	}
	return out, nil
}

func fill(ctx context.Context, o Options, r io.Reader) (out state.Restored, err error) {
	s, err := Open(ctx, o)
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	if o.External.Enabled() {
		return fillExternal(ctx, s, r)
	}
	return s.LoadSnapshot(ctx, r)
}

// fillExternal restores into an external etcd. It validates first, because the writes
// cannot be undone.
func fillExternal(ctx context.Context, s *state.Store, r io.Reader) (state.Restored, error) {
	if kvs, err := s.List(ctx, ""); err != nil {
		return state.Restored{}, err
	} else if len(kvs) > 0 {
		return state.Restored{}, errors.New("the external etcd has keys below --state-prefix: choose another prefix, or delete them")
	}
	var whole bytes.Buffer
	if _, err := state.ReadSnapshot(io.TeeReader(io.LimitReader(r, defaultQuotaBytes), &whole), func(state.KV) error { return nil }); err != nil {
		return state.Restored{}, err
	}
	return s.LoadSnapshot(ctx, &whole)
}
