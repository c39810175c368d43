package credentiallists

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// After a restore, nodes return the entries that the manager has lost. Those with a proof go
// back on the list. Revocations without one wait for a person on the group's review list.
//
// A review list is stored like the list of a group that has no nodes, so it is mirrored, swept
// and restored with the others, also by older versions. Its entries are pending while Revoked is
// set, and dismissed otherwise.

const (
	// reviewSuffix cannot be part of a group's name.
	reviewSuffix = "~review"
	// maxReview bounds a review list, which any node can add to.
	maxReview = 10_000
	// kindRestore marks a restore, with its epoch as the value. On the review list of the empty
	// group it says that there was one, and on another that a person has dealt with it.
	kindRestore = "restore"
)

func reviewOf(g binnacle.Group) binnacle.Group { return g + reviewSuffix }

func (s *Lists) restoreMark() api.Credential {
	return api.Credential{Kind: kindRestore, Value: strconv.FormatUint(s.o.Store.Epoch(), 10)}
}

// RestoredAt returns when the control state was last restored. Without a restore it is a time
// in 1970.
func (s *Lists) RestoredAt() time.Time { return time.Unix(int64(s.o.Store.Epoch()), 0) }

// predatesRestore reports whether a node may still return a later version of an entry. A person
// who asks for such an entry again must renew its date, or that version would overrule them.
func (s *Lists) predatesRestore(e *entry) bool { return e.Changed < s.RestoredAt().UnixMilli() }

// Returned says what became of the entries that a node has returned.
type Returned struct {
	// Revocations and Lifts are back on the list.
	Revocations, Lifts int
	// Pending were added to the review list, which had no room for Omitted.
	Pending, Omitted int
	// Refused are malformed or forged.
	Refused int
	// Position is where a node has to be to have the result.
	Position api.CredentialPosition
}

// TakeBack handles the entries that a node of group g has returned.
func (s *Lists) TakeBack(ctx context.Context, g binnacle.Group, entries []api.Credential) (r Returned, err error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.o.Store.Epoch() > 1 { // or nothing was ever lost
		proven, unproven := s.sortReturned(g, entries, &r)
		err = errors.Join(s.write(ctx, g, proven), s.write(ctx, reviewOf(g), unproven))
	}
	r.Position = s.Position(g)
	return r, err
}

// sortReturned returns the entries to write to the list and to the review list, and counts them.
func (s *Lists) sortReturned(g binnacle.Group, entries []api.Credential, r *Returned) (proven, unproven []api.Credential) {
	now, keys, seen := time.Now(), s.o.ValidKeys(), map[string]bool{}
	s.mu.RLock()
	defer s.mu.RUnlock()
	l, review := s.listLocked(g), s.listLocked(reviewOf(g))
	for _, c := range entries {
		key := keyOf(g, c)
		if !wellFormed(c) || seen[key] {
			r.Refused++
			continue
		}
		seen[key] = true
		old := l.entries[key]
		if credentials.Outlived(c, now) || old != nil && !credentials.Supersedes(c, old.Credential) {
			continue
		}
		err := credentials.Verify(keys, g, c)
		c.Proof = ""
		switch reviewed := review.entries[keyOf(reviewOf(g), c)]; {
		case err == nil:
			proven = append(proven, replacing(old, c, c.Changed))
			if counts(c, now) {
				r.Revocations++
			} else {
				r.Lifts++
			}
		case errors.Is(err, credentials.ErrForged):
			r.Refused++
		case !l.lacks(g, c, now) || reviewed != nil && reviewed.Changed >= c.Changed:
		case reviewed == nil && len(review.entries)+len(unproven) >= maxReview:
			r.Omitted++
		default:
			c.Keep = 0
			if c.Key != nil {
				c.Key = &api.KeyDetails{Name: c.Key.Name}
			}
			unproven = append(unproven, c)
			r.Pending++
		}
	}
	return proven, unproven
}

// wellFormed reports whether a manager could have written c as a revocation or a lift.
func wellFormed(c api.Credential) bool {
	const latest = 1 << 37 // in Unix seconds; JSON ends with the year 9999
	if c.Changed <= 0 || c.Changed/1000 > latest || c.Expires < 0 || c.Expires > latest || !isText(c.Value, maxText) {
		return false
	}
	if c.Kind == api.CredentialToken {
		return isText(c.Field, maxText) && c.Key == nil && c.Expires != 0
	}
	return c.Kind == api.CredentialKey && c.Revoked && c.Key != nil && len(c.Field)+len(c.Key.Name) <= 4*maxText
}

// lacks reports whether c is a revocation that would refuse more than l does, and that l has not
// overruled.
func (l *list) lacks(g binnacle.Group, c api.Credential, now time.Time) bool {
	if !c.Revoked || credentials.Expired(c.Expires, now) {
		return false
	}
	old := l.entries[keyOf(g, c)]
	return old == nil || credentials.Supersedes(c, old.Credential) && (!old.Revoked || old.Expires != 0 && old.Expires < c.Expires)
}

// pendingLocked returns the revocations that wait for a person, newest first.
func (s *Lists) pendingLocked(g binnacle.Group) (pending []api.Credential) {
	now, l := time.Now(), s.listLocked(g)
	for _, e := range s.listLocked(reviewOf(g)).entries {
		if l.lacks(g, e.Credential, now) {
			pending = append(pending, e.Credential)
		}
	}
	slices.SortFunc(pending, func(a, b api.Credential) int {
		return cmp.Or(cmp.Compare(b.Changed, a.Changed), cmp.Compare(a.Value, b.Value))
	})
	return pending
}

// Pending returns the revocations of a group that wait for a person, newest first.
func (s *Lists) Pending(g binnacle.Group) []api.UnverifiedRevocation {
	s.mu.RLock()
	defer s.mu.RUnlock()
	items := []api.UnverifiedRevocation{}
	for _, c := range s.pendingLocked(g) {
		item := api.UnverifiedRevocation{Claim: c.Field, Value: c.Value, Revoked: time.UnixMilli(c.Changed).UTC()}
		if c.Kind == api.CredentialKey {
			item.Claim, item.Value, item.Key = "", "", c.Key.Name
			if known := s.listLocked(g).entries[keyOf(g, c)]; known != nil { // the node may have changed the name
				item.Key = known.Key.Name
			}
		}
		if c.Expires != 0 {
			item.Expires = time.Unix(c.Expires, 0).UTC()
		}
		items = append(items, item)
	}
	return items
}

// Reviews returns the groups that have a review list.
func (s *Lists) Reviews() (groups []binnacle.Group) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for name := range s.groups {
		if g, ok := strings.CutSuffix(string(name), reviewSuffix); ok && g != "" {
			groups = append(groups, binnacle.Group(g))
		}
	}
	return groups
}

// Unreviewed reports whether no person has reviewed group g since a restore.
func (s *Lists) Unreviewed(g binnacle.Group) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	marked := func(g binnacle.Group) bool {
		return s.listLocked(reviewOf(g)).entries[keyOf(reviewOf(g), s.restoreMark())] != nil
	}
	return marked("") && !marked(g)
}

// markRestore starts the review of all groups. A manager with a full disk starts without it.
func (s *Lists) markRestore(ctx context.Context) error {
	if _, err := put(ctx, s.o.Store, reviewOf(""), []api.Credential{s.restoreMark()}); !errors.Is(err, state.ErrReadOnly) {
		return err
	}
	return nil
}

// Review ends the review of a group. With accept, the pending revocations go on its list.
// Otherwise they are dismissed, and stay so if a node returns them again.
func (s *Lists) Review(ctx context.Context, g binnacle.Group, accept bool) (Change, error) {
	s.mu.RLock()
	pending := s.pendingLocked(g)
	s.mu.RUnlock()
	for _, kind := range []string{api.CredentialToken, api.CredentialKey} {
		if _, err := s.change(ctx, g, func(l *list) (entries []api.Credential, _ uint64, _ error) {
			for _, c := range pending {
				if !accept || c.Kind != kind || !l.lacks(g, c, time.Now()) {
					continue
				}
				if old := l.entries[keyOf(g, c)]; old != nil && kind == api.CredentialKey {
					c.Key, c.Expires = old.Key, old.Expires
				}
				entries = append(entries, c)
			}
			return entries, 0, nil
		}); err != nil {
			return Change{}, err
		}
	}
	change := Change{len(pending), s.Position(g)}
	for i := range pending {
		pending[i].Revoked = false
	}
	if s.Unreviewed(g) {
		pending = append(pending, s.restoreMark())
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	return change, s.write(ctx, reviewOf(g), pending)
}
