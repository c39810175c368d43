package access

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

const prefixAll = "access/"

// Run follows the tokens and sessions that other managers make and end, until ctx
// ends.
func (a *Access) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { a.retryDeletions(ctx) })
	a.follower.Run(ctx, func(ctx context.Context, batch []state.Change) (err error) {
		if batch[0].Resync {
			if batch, err = a.missedChanges(ctx); err != nil {
				return err
			}
		}
		for _, c := range batch {
			err = errors.Join(err, a.apply(c))
		}
		return err
	})
	return nil
}

// missedChanges returns changes that make memory equal to the store. They are in the
// order of their writing, but a session comes after all tokens.
func (a *Access) missedChanges(ctx context.Context) ([]state.Change, error) {
	gone := make(map[string]bool) // what is made during the read is not among them
	a.mu.Lock()
	for id, t := range a.tokens {
		if !t.Declared {
			gone[tokenPrefix+id] = true
		}
	}
	for hash := range a.sessions {
		gone[sessionPrefix+hash] = true
	}
	a.mu.Unlock()

	var changes []state.Change
	for _, prefix := range []string{tokenPrefix, sessionPrefix} {
		kvs, err := a.store.List(ctx, prefix)
		if err != nil {
			return nil, err
		}
		slices.SortFunc(kvs, func(x, y state.KV) int { return cmp.Compare(x.Version, y.Version) })
		for _, kv := range kvs {
			delete(gone, kv.Key)
			changes = append(changes, state.Change{KV: kv})
		}
	}
	for key := range gone {
		changes = append(changes, state.Change{KV: state.KV{Key: key}, Deleted: true})
	}
	return changes, nil
}

func (a *Access) apply(c state.Change) error {
	switch {
	case c.Deleted:
		a.applyDeletion(c.Key)
	case strings.HasPrefix(c.Key, tokenPrefix):
		var t token
		if err := json.Unmarshal(c.Value, &t); err != nil {
			return fmt.Errorf("decode %s: %w", c.Key, err)
		}
		a.mu.Lock()
		defer a.mu.Unlock()
		a.setTokenLocked(t)
	case strings.HasPrefix(c.Key, sessionPrefix):
		var s session
		if err := json.Unmarshal(c.Value, &s); err != nil {
			return fmt.Errorf("decode a session: %w", err)
		}
		if s.ID != "" { // those of the first format are adopted at the start, or not at all
			a.begin(a.shortened(s))
		}
	}
	return nil
}

// applyDeletion ends a token or a session, and the calls under way with it.
func (a *Access) applyDeletion(key string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.ended, key)
	if t, ok := a.tokens[strings.TrimPrefix(key, tokenPrefix)]; ok {
		delete(a.tokens, t.ID)
		t.end()
	}
	if s, ok := a.sessions[strings.TrimPrefix(key, sessionPrefix)]; ok {
		delete(a.sessions, s.Hash)
		s.end()
	}
}

// setTokenLocked adds or updates a stored token, unless it has been revoked since.
func (a *Access) setTokenLocked(t token) {
	if was, known := a.tokens[t.ID]; known {
		t.life, t.end = was.life, was.end
		a.tokens[t.ID] = t
	} else if !a.ended[tokenPrefix+t.ID] {
		a.tokens[t.ID] = t.live()
	}
}

// deleteSession deletes the key of an ended session, now or later. Other managers
// accept the session until then.
func (a *Access) deleteSession(ctx context.Context, key string) error {
	err := a.store.Delete(ctx, key)
	if err != nil {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.undeleted = append(a.undeleted, key)
	}
	return err
}

func (a *Access) retryDeletions(ctx context.Context) {
	for {
		if sleep.For(ctx, 5*time.Second) != nil {
			return
		}
		a.mu.Lock()
		keys := a.undeleted
		a.undeleted = nil
		a.mu.Unlock()
		for _, key := range keys {
			_ = a.deleteSession(ctx, key) // the first failure was reported
		}
	}
}
