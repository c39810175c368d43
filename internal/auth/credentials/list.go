// Package credentials holds a node's copy of its group's credential list: revoked tokens, and
// issued and revoked API keys. It also stores such a list on disk, and reads the keys of a
// configuration file. The manager decides what is on a list, the agent fetches it, and the
// engine checks requests against it.
package credentials

import (
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

const (
	// Limit is the most entries of one kind that are in force in a list.
	Limit = 100_000
	// PageSize is the number of entries in one message. The largest page has 4 MiB.
	PageSize = 1000
	// Retention is how long an entry is kept after it has expired. A validator's leeway
	// accepts expired tokens, and clocks differ.
	Retention = 15 * time.Minute
)

// Expired reports whether an entry that expires at this Unix time has done so.
func Expired(expires int64, now time.Time) bool { return expires != 0 && expires <= now.Unix() }

// List is a set of entries that can be updated in any order, and any number of times. Its zero
// value is empty. It is safe for concurrent use.
type List struct {
	mu    sync.RWMutex // guards what follows
	kinds map[string]fields
	swept time.Time
}

// fields holds the entries of one kind, by field and value.
type fields map[string]map[string]state

// state is an api.Credential without its identity.
type state struct {
	changed, expires, keep int64
	revoked                bool
	key                    *api.KeyDetails
	proof                  string
}

// Update merges entries into the list, and returns those that it took. Of two versions of an
// entry the later one wins, and of equally late ones the new one. A key that a manager has revoked
// stays so.
func (l *List) Update(entries []api.Credential) (taken []api.Credential) {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range entries {
		if have, ok := l.kinds[e.Kind][e.Field][e.Value]; ok && (have.changed > e.Changed || e.Kind == api.CredentialKey && have.revoked && have.changed != 0 && !e.Revoked) {
			continue
		}
		if l.putLocked(e) {
			taken = append(taken, e)
		}
	}
	if now.Sub(l.swept) >= time.Minute {
		l.sweepLocked(now)
	}
	return taken
}

// putLocked stores e, unless it is a local entry beyond the limit. The manager bounds the others.
func (l *List) putLocked(e api.Credential) bool {
	if l.kinds == nil {
		l.kinds = map[string]fields{}
	}
	if l.kinds[e.Kind] == nil {
		l.kinds[e.Kind] = fields{}
	}
	values := l.kinds[e.Kind][e.Field]
	if values == nil {
		values = map[string]state{}
		l.kinds[e.Kind][e.Field] = values
	}
	if _, ok := values[e.Value]; !ok && e.Kind == api.CredentialLocal && len(values) >= Limit {
		return false
	}
	values[e.Value] = state{e.Changed, e.Expires, e.Keep, e.Revoked, e.Key, e.Proof}
	return true
}

func (l *List) sweepLocked(now time.Time) {
	l.swept = now
	cutoff := now.Add(-Retention)
	for _, kind := range l.kinds {
		for field, values := range kind {
			for value, s := range values {
				if Outlived(api.Credential{Expires: s.expires, Keep: s.keep}, cutoff) {
					delete(values, value)
				}
			}
			if len(values) == 0 {
				delete(kind, field)
			}
		}
	}
}

// Len returns the number of entries, including those that have expired recently.
func (l *List) Len() (n int) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for _, kind := range l.kinds {
		for _, values := range kind {
			n += len(values)
		}
	}
	return n
}

// Entries returns all entries, in no order.
func (l *List) Entries() []api.Credential {
	all := make([]api.Credential, 0, l.Len())
	l.mu.RLock()
	defer l.mu.RUnlock()
	for name, kind := range l.kinds {
		for field, values := range kind {
			for value, s := range values {
				all = append(all, api.Credential{Kind: name, Field: field, Value: value, Revoked: s.revoked, Changed: s.changed, Expires: s.expires, Key: s.key, Keep: s.keep, Proof: s.proof})
			}
		}
	}
	return all
}
