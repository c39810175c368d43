package credentiallists

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

const (
	// keyPrefix lets people and secret scanners recognize an issued key.
	keyPrefix = "bnk_"
	maxRoles  = 16
	// Expired keys are listed for expiredKeysFor, so that people find why a client is refused. Only the newest
	// maxExpiredKeys are, so that short-lived keys cannot fill the list.
	expiredKeysFor = 30 * 24 * time.Hour
	maxExpiredKeys = 1000
)

// FileKeys holds the keys of a revision.
type FileKeys credentials.FileKeys

// named returns the entries for the keys with this name.
func (f FileKeys) named(name string) (entries []api.Credential, err error) {
	if slices.ContainsFunc(f.Unresolved, func(k *api.KeyDetails) bool { return k.Name == name }) {
		return nil, httpkit.Fail(http.StatusUnprocessableEntity, "the key %q or its salt comes from a reference that only the nodes can resolve: revoke it by its value", name)
	}
	for digest, key := range f.ByDigest {
		if key.Name == name {
			entries = append(entries, api.Credential{Kind: api.CredentialKey, Field: string(f.Scheme), Value: digest, Key: key})
		}
	}
	return entries, nil
}

// Has reports whether a key has this name.
func (f FileKeys) Has(name string) bool {
	entries, err := f.named(name)
	return len(entries) > 0 || err != nil
}

// keysNamed returns the unexpired keys in the list that have this name.
func (l *list) keysNamed(name string, now time.Time) (found []*entry) {
	for _, e := range l.entries {
		if e.Kind == api.CredentialKey && e.Key.Name == name && counts(e.Credential, now) {
			found = append(found, e)
		}
	}
	return found
}

// IsRevoked reports whether a key with a name, or any for "", was revoked since some time.
func (s *Lists) IsRevoked(g binnacle.Group, name string, since time.Time) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, e := range s.listLocked(g).entries {
		if e.Kind == api.CredentialKey && e.Revoked && e.Changed >= since.UnixMilli() && (name == "" || e.Key.Name == name) {
			return true
		}
	}
	return false
}

func checkNewKey(k api.NewAPIKey) error {
	switch {
	case !isText(k.Name, credentials.MaxName):
		return invalid("name: want 1 to %d bytes of printable text, without leading or trailing spaces", credentials.MaxName)
	case len(k.Roles) > maxRoles || slices.ContainsFunc(k.Roles, func(r string) bool { return !isText(r, credentials.MaxName) }):
		return invalid("roles: want at most %d roles of 1 to %d bytes of printable text", maxRoles, credentials.MaxName)
	case k.ExpiresIn < 0 || k.ExpiresIn > maxSeconds:
		return invalid("expires_in: want seconds between 0 (never) and 100 years")
	}
	return nil
}

// IssueKey creates a key, and stores only its hash. file holds the keys of the group's revision.
func (s *Lists) IssueKey(ctx context.Context, g binnacle.Group, k api.NewAPIKey, file FileKeys) (api.CreatedAPIKey, Change, error) {
	if err := checkNewKey(k); err != nil {
		return api.CreatedAPIKey{}, Change{}, err
	}
	secret, now := keyPrefix+strings.ToLower(rand.Text()+rand.Text()), time.Now()
	c := api.Credential{Kind: api.CredentialKey, Value: credentials.Digest(secret), Changed: now.UnixMilli(), Key: &api.KeyDetails{Name: k.Name, Roles: k.Roles}}
	if k.ExpiresIn > 0 {
		c.Expires = unixAfter(now.Add(time.Duration(k.ExpiresIn * float64(time.Second))))
	}
	c.Key.Signature = credentials.Sign(s.o.Key(), g, c)
	change, err := s.change(ctx, g, func(l *list) ([]api.Credential, uint64, error) {
		if slices.ContainsFunc(l.keys(g, file, now), func(have api.APIKey) bool { return have.Name == k.Name && have.State == api.APIKeyValid }) {
			return nil, 0, httpkit.Fail(http.StatusConflict, "group %s already has a valid key named %q: choose another name, or revoke that key", g, k.Name)
		}
		return []api.Credential{c}, 0, nil
	})
	return api.CreatedAPIKey{APIKey: describe(c, now), Secret: secret}, change, err
}

// SignKeys signs the issued keys again if the cluster key has changed. A new node that starts from
// a peer accepts no others.
func (s *Lists) SignKeys(ctx context.Context) error {
	s.mu.RLock()
	groups := slices.Collect(maps.Keys(s.groups))
	s.mu.RUnlock()
	key := s.o.Key()
	for _, g := range groups {
		if _, err := s.change(ctx, g, func(l *list) (signed []api.Credential, _ uint64, _ error) {
			for _, e := range l.entries {
				if e.Revoked || e.Key == nil || e.Key.Signature == nil || credentials.Expired(e.Expires, time.Now()) {
					continue
				}
				if signature := credentials.Sign(key, g, e.Credential); !bytes.Equal(signature, e.Key.Signature) {
					c := e.Credential
					c.Key = new(*c.Key)
					c.Key.Signature = signature
					signed = append(signed, c)
				}
			}
			return signed, 0, nil
		}); err != nil {
			return err
		}
	}
	return nil
}

// RevokeKeysNamed revokes the issued keys that have this name, and those in files.
func (s *Lists) RevokeKeysNamed(ctx context.Context, g binnacle.Group, name string, files []FileKeys) (Change, error) {
	var keys []api.Credential
	for _, file := range files {
		named, err := file.named(name)
		if err != nil {
			return Change{}, err
		}
		keys = append(keys, named...)
	}
	return s.change(ctx, g, func(l *list) ([]api.Credential, uint64, error) {
		for _, e := range l.keysNamed(name, time.Now()) {
			keys = append(keys, e.Credential)
		}
		if len(keys) == 0 {
			return nil, 0, httpkit.Fail(http.StatusNotFound, "group %s has no API key of this name; a key from a node's own file can be revoked by its value", g)
		}
		return l.revoking(g, keys)
	})
}

// RevokeKey revokes a key by its value, wherever it is configured. It returns the key's name,
// and whether the key was issued or is in file.
func (s *Lists) RevokeKey(ctx context.Context, g binnacle.Group, secret string, file FileKeys) (_ Change, name string, known bool, err error) {
	c := api.Credential{Kind: api.CredentialKey, Value: credentials.Digest(secret), Key: file.ByDigest[file.Scheme.Digest(secret)]}
	keys := []api.Credential{c}
	if c.Key != nil && file.Scheme != "" { // so that Keys shows the file's key as revoked
		keys[0].Field, keys[0].Value = string(file.Scheme), file.Scheme.Digest(secret)
	}
	change, err := s.change(ctx, g, func(l *list) ([]api.Credential, uint64, error) {
		if old := l.entries[keyOf(g, c)]; old != nil && c.Key == nil {
			keys[0] = old.Credential
		}
		if known = keys[0].Key != nil; !known {
			keys[0].Key = &api.KeyDetails{Name: credentials.DefaultName(c.Value)}
		}
		return l.revoking(g, keys)
	})
	if err != nil {
		return Change{}, "", false, err
	}
	return change, keys[0].Key.Name, known, nil
}

// revoking returns the entries that revoke keys, as the function that change calls does.
func (l *list) revoking(g binnacle.Group, keys []api.Credential) (entries []api.Credential, serial uint64, _ error) {
	for _, c := range keys {
		if old := l.entries[keyOf(g, c)]; old != nil && old.Revoked {
			serial = max(serial, old.serial)
		} else if !slices.ContainsFunc(entries, func(e api.Credential) bool { return keyOf(g, e) == keyOf(g, c) }) {
			c.Revoked = true
			entries = append(entries, c)
		}
	}
	return entries, serial, nil
}

func stateOf(c api.Credential, now time.Time) api.APIKeyState {
	switch {
	case c.Revoked:
		return api.APIKeyRevoked
	case credentials.Expired(c.Expires, now):
		return api.APIKeyExpired
	}
	return api.APIKeyValid
}

func describe(c api.Credential, now time.Time) api.APIKey {
	k := api.APIKey{Name: c.Key.Name, Roles: append([]string{}, c.Key.Roles...), Issued: c.Key.Signature != nil, Revoked: c.Revoked}
	k.State = stateOf(c, now)
	if c.Changed != 0 {
		k.Changed = time.UnixMilli(c.Changed).UTC()
	}
	if c.Expires != 0 {
		k.Expires = time.Unix(c.Expires, 0).UTC()
	}
	return k
}

// expiredKeys returns the expired keys that are still listed.
func (l *list) expiredKeys(now time.Time) (listed []*entry) {
	for _, e := range l.entries {
		hasJustExpired := credentials.Expired(e.Expires, now) && !credentials.Expired(e.Expires, now.Add(-expiredKeysFor))
		if e.Kind == api.CredentialKey && hasJustExpired {
			listed = append(listed, e)
		}
	}
	slices.SortFunc(listed, func(a, b *entry) int { return cmp.Or(cmp.Compare(b.Expires, a.Expires), cmp.Compare(a.key, b.key)) })
	return listed[:min(len(listed), maxExpiredKeys)]
}

// keys returns the keys of the list and of file, in no order.
func (l *list) keys(g binnacle.Group, file FileKeys, now time.Time) []api.APIKey {
	keys := []api.APIKey{}
	for _, e := range l.entries {
		if e.Kind == api.CredentialKey && counts(e.Credential, now) {
			keys = append(keys, describe(e.Credential, now))
		}
	}
	for _, e := range l.expiredKeys(now) {
		keys = append(keys, describe(e.Credential, now))
	}
	for _, key := range file.Unresolved {
		keys = append(keys, describe(api.Credential{Key: key}, now))
	}
	for digest, key := range file.ByDigest {
		if c := (api.Credential{Kind: api.CredentialKey, Field: string(file.Scheme), Value: digest, Key: key}); l.entries[keyOf(g, c)] == nil {
			keys = append(keys, describe(c, now))
		}
	}
	return keys
}

// Keys returns a group's keys by name, including those in file, and the position of the latest
// change of a key.
func (s *Lists) Keys(g binnacle.Group, file FileKeys) ([]api.APIKey, api.CredentialPosition) {
	s.mu.RLock()
	l := s.listLocked(g)
	keys, serial := l.keys(g, file, time.Now()), uint64(0)
	for _, e := range l.log {
		if e.Kind == api.CredentialKey {
			serial = e.serial
		}
	}
	s.mu.RUnlock()
	slices.SortFunc(keys, func(a, b api.APIKey) int { return cmp.Or(cmp.Compare(a.Name, b.Name), b.Changed.Compare(a.Changed)) })
	return keys, s.position(g, serial)
}
