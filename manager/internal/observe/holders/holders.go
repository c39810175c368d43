// Package holders decides which of several services with one name keeps that name. The first holds it, and each later
// one is qualified, as in "payroll/api". Groups, deploys and messages have only the resulting names, so a namesake
// that appears changes nothing for the holder.
//
// A manager has one Book for gateways and one for backends. Each manager of a group decides by itself until the
// leader has stored its own decision.
package holders

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/identity"
	"github.com/binnacle-project/binnacle/internal/storage/mirror"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

const (
	// maxClaims bounds the names. Those that have been unused for longest make room.
	maxClaims = 4000
	// maxLater bounds the namesakes that are remembered, so that a claim fits into a value of the control state.
	maxLater = 16
	// seenPrecision is how much earlier the stored time of a name can be than its last use.
	seenPrecision = 24 * time.Hour
)

// A Claim says who has a name among the services that the gateways of one environment are, or reach.
type Claim struct {
	Scope  string           `json:"scope,omitempty"`
	Holder identity.Service `json:"holder"`
	// Former is what the holder was until Changed. It has the name too, so that a rollback changes nothing.
	Former  identity.Service `json:"former,omitzero"`
	Changed time.Time        `json:"changed,omitzero"`
	// Later has the namesakes.
	Later []identity.Service `json:"later,omitempty"`
	Seen  time.Time          `json:"seen"`
}

// Holds reports whether a service has the plain name.
func (c Claim) Holds(s identity.Service) bool { return s == c.Holder || s == c.Former }

// NameOf returns what a service with the name of the claim is called.
func (c Claim) NameOf(s identity.Service) string {
	if c.Holds(s) {
		return s.Name
	}
	return s.Beside(c.Holder)
}

type key struct{ scope, name string }

func (c Claim) key() key { return key{c.Scope, c.Holder.Name} }

// An entry is a claim with its key in the control state.
type entry struct {
	Claim
	path string
}

// A Book has the claims. It is safe for concurrent use.
type Book struct {
	stored *mirror.Map[Claim]

	mu     sync.Mutex // guards what follows
	claims map[key]*entry
	// qualified has a service for each qualified name. Its environment is that of any which has the name.
	qualified map[string]identity.Service
}

// Open reads the claims below a prefix of the control state. Run follows them.
func Open(ctx context.Context, store *state.Store, prefix string, log *slog.Logger) (*Book, error) {
	stored, err := mirror.Open[Claim](ctx, store, prefix, log)
	if err != nil {
		return nil, fmt.Errorf("read the holders of names: %w", err)
	}
	b := &Book{stored: stored, claims: map[key]*entry{}, qualified: map[string]identity.Service{}}
	b.adopt()
	return b, nil
}

// Run follows the control state until ctx ends.
func (b *Book) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { b.stored.Run(ctx) })
	for {
		select {
		case <-ctx.Done():
			return
		case <-b.stored.Changed():
			b.adopt()
		}
	}
}

// adopt takes the stored claims, unless this manager has seen a later change.
func (b *Book) adopt() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, stored := range b.stored.All() {
		e := b.claims[stored.key()]
		if e == nil && len(b.claims) >= maxClaims { // It has made room.
			continue
		}
		if e == nil {
			e = b.addLocked(Claim{Scope: stored.Scope, Holder: stored.Holder, Seen: stored.Seen})
		}
		known := slices.Concat(stored.Later, e.Later, []identity.Service{e.Holder})
		if !e.Changed.After(stored.Changed) {
			e.Holder, e.Former, e.Changed = stored.Holder, stored.Former, stored.Changed
		}
		b.setLaterLocked(e, known)
	}
}

func (b *Book) addLocked(c Claim) *entry {
	if len(b.claims) >= maxClaims {
		bySeen := func(x, y *entry) int { return x.Seen.Compare(y.Seen) }
		oldest := slices.MinFunc(slices.Collect(maps.Values(b.claims)), bySeen)
		delete(b.claims, oldest.key())
	}
	e := &entry{c, url.PathEscape(c.Holder.Name) + "/" + url.PathEscape(c.Scope)}
	b.claims[c.key()] = e
	return e
}

// setLaterLocked replaces the namesakes of a claim.
func (b *Book) setLaterLocked(e *entry, namesakes []identity.Service) {
	e.Later = nil
	for _, s := range namesakes {
		b.noteLaterLocked(e, s)
	}
}

func (b *Book) noteLaterLocked(e *entry, s identity.Service) {
	if e.Holds(s) || slices.Contains(e.Later, s) {
		return
	}
	if len(e.Later) < maxLater {
		e.Later = append(e.Later, s)
	}
	if len(b.qualified) < maxClaims {
		b.qualified[e.NameOf(s)] = s
	}
}

// Claim notes that a service is in use, and returns what it is called.
func (b *Book) Claim(scope string, s identity.Service) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.claims[key{scope, s.Name}]
	if e == nil {
		e = b.addLocked(Claim{Scope: scope, Holder: s})
	}
	e.Seen = time.Now().UTC()
	b.noteLaterLocked(e, s)
	return e.NameOf(s)
}

// Find returns the claim to a name. Its Later must not be changed.
func (b *Book) Find(scope, name string) (_ Claim, found bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.claims[key{scope, name}]
	if e == nil {
		return Claim{}, false
	}
	return e.Claim, true
}

// Qualified returns the namespace and the name behind a qualified name.
func (b *Book) Qualified(name string) (s identity.Service, found bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s, found = b.qualified[name]
	s.Environment = ""
	return s, found
}

// Pass gives a name to the service that its holder has become. former is the zero value if that is a service of its own.
func (b *Book) Pass(scope string, holder, former identity.Service) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if e := b.claims[key{scope, holder.Name}]; e != nil {
		known := append(slices.Clone(e.Later), e.Holder)
		e.Holder, e.Former, e.Changed = holder, former, time.Now().UTC()
		b.setLaterLocked(e, known)
	}
}

// Store brings the control state up to date. Only the leader can do that.
func (b *Book) Store(ctx context.Context) error { return b.stored.Write(ctx, b.changes()) }

func (b *Book) changes() map[string]*Claim {
	b.mu.Lock()
	defer b.mu.Unlock()
	stored := b.stored.All()
	changes := map[string]*Claim{}
	for _, e := range b.claims {
		old, isStored := stored[e.path]
		if isStored && e.Holder != old.Holder && !e.Changed.After(old.Changed) { // Run is about to adopt that.
			continue
		}
		isNews := e.Changed.After(old.Changed) || len(e.Later) > len(old.Later)
		if !isStored || isNews || e.Seen.Sub(old.Seen) > seenPrecision {
			changes[e.path] = new(e.Claim)
		}
	}
	for path, c := range stored {
		if b.claims[c.key()] == nil && len(b.claims) >= maxClaims {
			changes[path] = nil
		}
	}
	return changes
}
