package credentiallists

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

const (
	// maxFields bounds the different claims, or ways to hash keys, in a list. A request looks up each.
	maxFields = 32
	// txnEntries and txnBytes keep a transaction within the limits of the control state.
	txnEntries = state.MaxTxnOps - 12
	txnBytes   = state.MaxValueBytes
)

// Change is the result of a change of a list.
type Change struct {
	// Changed counts the entries that were written.
	Changed int
	// Position is where a node has to be to enforce what was asked for.
	Position api.CredentialPosition
}

// change writes the entries that decide returns, and waits until this manager serves them.
// decide also returns the newest serial of the entries that are already as requested.
func (s *Lists) change(ctx context.Context, g binnacle.Group, decide func(*list) ([]api.Credential, uint64, error)) (Change, error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	now := time.Now()
	s.mu.RLock()
	l := s.listLocked(g)
	entries, serial, err := decide(l)
	if err == nil {
		err = l.checkRoom(g, entries, now)
	}
	for i, c := range entries {
		entries[i] = replacing(l.entries[keyOf(g, c)], c, now.UnixMilli())
	}
	s.mu.RUnlock()
	if err == nil && len(entries) > 0 {
		if serial, err = put(ctx, s.o.Store, g, entries); err == nil {
			err = s.await(ctx, g, serial)
		}
	}
	return Change{len(entries), s.position(g, serial)}, err
}

// replacing returns c as the version that follows old, which may be nil.
func replacing(old *entry, c api.Credential, changed int64) api.Credential {
	c.Changed = changed
	if old == nil {
		return c
	}
	c.Changed = max(changed, old.Changed+1) // it may come from a faster clock
	if c.Keep = max(c.Keep, old.Keep, old.Expires); c.Expires == 0 || c.Keep <= c.Expires {
		c.Keep = 0
	}
	return c
}

// write stores entries as they are, and waits until this manager serves them. The caller holds
// s.writing.
func (s *Lists) write(ctx context.Context, g binnacle.Group, entries []api.Credential) error {
	serial, err := put(ctx, s.o.Store, g, entries)
	if err != nil {
		return err
	}
	return s.await(ctx, g, serial)
}

// checkRoom refuses entries, all of one kind, that would take the list beyond its bounds.
func (l *list) checkRoom(g binnacle.Group, entries []api.Credential, now time.Time) error {
	if len(entries) == 0 {
		return nil
	}
	kind, stored, fields := entries[0].Kind, 0, map[string]bool{}
	for f, n := range l.counts {
		if f.kind == kind {
			stored, fields[f.name] = stored+n, true
		}
	}
	added := 0
	for _, c := range entries {
		if old := l.entries[keyOf(g, c)]; counts(c, now) && (old == nil || !counts(old.Credential, now)) {
			added, fields[c.Field] = added+1, true
		}
	}
	what, by := "revocations", "claims"
	if kind == api.CredentialKey {
		what, by = "issued and revoked API keys", "combinations of hash and salt"
	}
	switch {
	case added == 0:
		return nil
	case len(fields) > maxFields:
		return httpkit.Fail(http.StatusConflict, "the %s of group %s already use %d different %s, which is the limit; nothing was added", what, g, maxFields, by)
	case stored+added <= credentials.Limit:
		return nil
	}
	held := 0
	for _, e := range l.entries {
		if e.Kind == kind && counts(e.Credential, now) {
			held++
		}
	}
	switch {
	case held+added > credentials.Limit:
		return httpkit.Fail(http.StatusConflict, "group %s has %d %s, and %d more would exceed the limit of %d; nothing was added. Entries leave the list when they expire", g, held, what, added, credentials.Limit)
	case stored+added > 2*credentials.Limit:
		return httpkit.Fail(http.StatusConflict, "group %s still stores %d %s that were lifted or have just expired; nothing was added. They are deleted %v after they expire", g, stored-held, what, credentials.Retention)
	}
	return nil
}

// counts reports whether an entry counts toward the limit.
func counts(c api.Credential, now time.Time) bool {
	return !credentials.Expired(c.Expires, now) && (c.Revoked || c.Kind == api.CredentialKey)
}

// put stores entries in as many transactions as they need, and returns the last serial.
func put(ctx context.Context, store *state.Store, g binnacle.Group, entries []api.Credential) (serial uint64, err error) {
	var ops []state.Op
	size := 0
	for i, c := range entries {
		value, _ := json.Marshal(c) // plain data cannot fail
		ops, size = append(ops, state.OpPut(keyOf(g, c), value)), size+len(value)
		if len(ops) < txnEntries && size < txnBytes && i < len(entries)-1 {
			continue
		}
		version, err := store.TxnVersion(ctx, nil, ops)
		if err != nil {
			return 0, err
		}
		serial, ops, size = uint64(version), nil, 0
	}
	return serial, nil
}

// await returns when the follower has reached serial. A write is not applied directly, because
// it could overtake an earlier one, which nodes would then never fetch.
func (s *Lists) await(ctx context.Context, g binnacle.Group, serial uint64) error {
	for {
		s.mu.RLock()
		reached, applied := s.listLocked(g).serial, s.applied
		s.mu.RUnlock()
		if reached >= serial {
			return nil
		}
		select {
		case <-applied:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// sweep deletes the entries whose retention is over, apart from the keys that are listed as expired.
// Nodes delete all of them by themselves.
func (s *Lists) sweep(ctx context.Context) error {
	now := time.Now()
	if s.o.Aged != nil {
		now = s.o.Aged()
	}
	cutoff := now.Add(-credentials.Retention)
	var expired []*entry
	s.mu.RLock()
	for _, l := range s.groups {
		isListed := map[*entry]bool{}
		for _, e := range l.expiredKeys(now) {
			isListed[e] = true
		}
		for _, e := range l.entries {
			if credentials.Outlived(e.Credential, cutoff) && !isListed[e] {
				expired = append(expired, e)
			}
		}
	}
	s.mu.RUnlock()
	for batch := range slices.Chunk(expired, txnEntries) {
		var conds []state.Cond
		var ops []state.Op
		for _, e := range batch {
			conds, ops = append(conds, state.IfVersion(e.key, int64(e.serial))), append(ops, state.OpDelete(e.key))
		}
		if err := s.o.Store.Txn(ctx, conds, ops); err != nil {
			return err
		}
	}
	return nil
}
