// Package credentiallists keeps the credential list of each group: its revoked tokens, and its
// issued and revoked API keys. Each entry is one key of the control state, and the version of
// that key is the entry's serial. Every manager mirrors the lists in memory to answer nodes, and
// in files that outlive a restore. Callers check rights, and nodes enforce the lists.
package credentiallists

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// prefix is followed by the group, a slash and a hash of the entry's identity.
const prefix = "credentials/"

// Options of Open. All are required.
type Options struct {
	// Aged returns the time by which ended entries are deleted. It may be nil, which stands for the present.
	Aged func() time.Time

	Store   *state.Store
	Cluster binnacle.ClusterID
	// Key returns the newest cluster key, which signs issued API keys and proves revocations.
	Key func() ed25519.PrivateKey
	// ValidKeys returns the cluster keys whose proofs count.
	ValidKeys func() []ed25519.PublicKey
	// Dir holds the copies of the lists.
	Dir string
	// Changed is called from Run when the position of a list has advanced.
	Changed func(binnacle.Group)
	Log     *slog.Logger
}

// Lists holds the lists of all groups. It is safe for concurrent use.
type Lists struct {
	o        Options
	follower *state.Follower
	journals map[binnacle.Group]*credentials.Journal // used only by the follower
	writing  sync.Mutex                              // serializes changes; locked before mu

	mu      sync.RWMutex // guards what follows
	groups  map[binnacle.Group]*list
	applied chan struct{} // closed and replaced when groups changes
}

// list mirrors the control state of one group. Only the follower changes it.
type list struct {
	entries map[string]*entry // by key
	log     []*entry          // by serial; may hold entries that were replaced or deleted
	counts  map[field]int
	serial  uint64
}

type field struct{ kind, name string }

// entry is never changed, except that its proof is made when a node first needs it.
type entry struct {
	api.Credential
	key    string
	serial uint64
	proof  atomic.Pointer[string]
}

// proven returns the entry as nodes get it.
func (e *entry) proven(g binnacle.Group, key ed25519.PrivateKey, public ed25519.PublicKey) api.Credential {
	c := e.Credential
	if !credentials.NeedsProof(c) {
		return c
	}
	proof := e.proof.Load()
	if proof == nil || !credentials.NamesKey(*proof, public) {
		proof = new(credentials.Prove(key, g, c))
		e.proof.Store(proof)
	}
	c.Proof = *proof
	return c
}

func newList() *list { return &list{entries: map[string]*entry{}, counts: map[field]int{}} }

func keyOf(g binnacle.Group, c api.Credential) string {
	return prefix + string(g) + "/" + credentials.Digest(c.Kind + "\x00" + c.Field + "\x00" + c.Value)[:32]
}

// Open reads the lists. Changes need Run.
func Open(ctx context.Context, o Options) (*Lists, error) {
	s := &Lists{o: o, follower: o.Store.Follow(prefix), journals: map[binnacle.Group]*credentials.Journal{}, applied: make(chan struct{})}
	if _, err := s.load(ctx); err != nil {
		return nil, fmt.Errorf("read the credential lists: %w", err)
	}
	return s, nil
}

// Run follows the control state and deletes expired entries, until ctx ends.
func (s *Lists) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() {
		for g := range s.groups { // only this goroutine changes it
			s.saveCopy(g, nil)
		}
		s.follower.Run(ctx, s.follow)
	})
	for tick := time.Tick(time.Minute); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
		}
		if !s.o.Store.Leads() {
			continue
		}
		if err := s.sweep(ctx); err != nil && ctx.Err() == nil {
			s.o.Log.Warn("could not delete expired revocations and API keys; retrying in a minute", "err", err)
		}
	}
}

// changes holds new entries by group.
type changes map[binnacle.Group][]api.Credential

func (s *Lists) follow(ctx context.Context, batch []state.Change) (err error) {
	var news changes
	if batch[0].Resync {
		news, err = s.load(ctx)
	} else {
		s.mu.Lock()
		news, err = apply(s.groups, batch)
		s.mu.Unlock()
	}
	for g := range news {
		s.o.Changed(g)
	}
	for g, entries := range news {
		s.saveCopy(g, entries)
	}
	s.mu.Lock()
	close(s.applied)
	s.applied = make(chan struct{})
	s.mu.Unlock()
	return err
}

// load replaces the mirror with the control state.
func (s *Lists) load(ctx context.Context) (changes, error) {
	kvs, err := s.o.Store.List(ctx, prefix)
	if err != nil {
		return nil, err
	}
	batch := make([]state.Change, len(kvs))
	for i, kv := range kvs {
		batch[i].KV = kv
	}
	slices.SortFunc(batch, func(a, b state.Change) int { return cmp.Compare(a.Version, b.Version) })
	groups := map[binnacle.Group]*list{}
	news, err := apply(groups, batch)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.groups = groups
	return news, nil
}

// apply applies changes that are ordered by version. It skips those that a load has read already.
func apply(groups map[binnacle.Group]*list, batch []state.Change) (changes, error) {
	news := changes{}
	for _, c := range batch {
		name, _, _ := strings.Cut(strings.TrimPrefix(c.Key, prefix), "/")
		g := binnacle.Group(name)
		if groups[g] == nil {
			groups[g] = newList()
		}
		l, e := groups[g], &entry{key: c.Key, serial: uint64(c.Version)}
		switch old := l.entries[c.Key]; {
		case old != nil && old.serial >= e.serial:
		case c.Deleted:
			l.remove(c.Key)
		case e.serial >= l.serial:
			if err := json.Unmarshal(c.Value, &e.Credential); err != nil {
				return news, fmt.Errorf("decode %s: %w", c.Key, err)
			}
			l.remove(c.Key)
			l.entries[c.Key], l.log, l.serial = e, append(l.log, e), e.serial
			l.counts[field{e.Kind, e.Field}]++
			news[g] = append(news[g], e.Credential)
		}
	}
	return news, nil
}

func (l *list) remove(key string) {
	e := l.entries[key]
	if e == nil {
		return
	}
	delete(l.entries, key)
	f := field{e.Kind, e.Field}
	if l.counts[f]--; l.counts[f] == 0 {
		delete(l.counts, f)
	}
	if len(l.log) > 2*len(l.entries) {
		l.log = slices.DeleteFunc(l.log, func(e *entry) bool { return !l.has(e) })
	}
}

// has reports whether an entry of the log is current.
func (l *list) has(e *entry) bool { return l.entries[e.key] == e }

var emptyList = newList()

func (s *Lists) listLocked(g binnacle.Group) *list { return cmp.Or(s.groups[g], emptyList) }

func (s *Lists) position(g binnacle.Group, serial uint64) api.CredentialPosition {
	return api.CredentialPosition{List: fmt.Sprintf("%s/%s/%d", s.o.Cluster, g, s.o.Store.Epoch()), Serial: serial}
}

// Position returns the newest position of a group's list.
func (s *Lists) Position(g binnacle.Group) api.CredentialPosition {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.position(g, s.listLocked(g).serial)
}

// Page returns the first changes after a serial. It never splits those of one serial.
func (s *Lists) Page(g binnacle.Group, after uint64) api.CredentialPage {
	page, entries := s.page(g, after)
	key := s.o.Key()
	public := key.Public().(ed25519.PublicKey)
	for _, e := range entries {
		page.Items = append(page.Items, e.proven(g, key, public))
	}
	return page
}

// page returns the items apart, because signing them must not hold the lock.
func (s *Lists) page(g binnacle.Group, after uint64) (_ api.CredentialPage, entries []*entry) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	l := s.listLocked(g)
	page, last := api.CredentialPage{Items: []api.Credential{}, Proves: true}, after
	for _, e := range l.log[sort.Search(len(l.log), func(i int) bool { return l.log[i].serial > after }):] {
		if page.More = len(entries) >= credentials.PageSize && e.serial != last; page.More {
			break
		}
		last = e.serial
		if l.has(e) {
			entries = append(entries, e)
		}
	}
	if !page.More {
		last = max(last, l.serial)
	}
	page.Position = s.position(g, last)
	return page, entries
}
