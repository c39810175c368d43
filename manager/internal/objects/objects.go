// Package objects keeps what people set through the API in the control state: marks, thresholds, objectives, the names of
// backends, and receivers. It does what all of them need: it follows renamed services, checks the caller's rights and
// If-Match, bounds their number, and tells the audit log. Their features decide what a valid object is.
package objects

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"sync"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/storage/mirror"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// A Kind describes the objects below one prefix of the control state. The fields up to Audit are required.
type Kind[T any] struct {
	// Plural names them in errors.
	Prefix, Plural string
	Limit          int
	Version        func(T) string
	// Audit notes the change of the object with a name. A side that does not exist is zero.
	Audit func(ctx context.Context, name string, old, changed T)

	// Name returns what tells an object from the others, or "" for a record that is none. Nil means its key.
	Name func(T) string
	// Key returns where an object is stored. Nil means under its name.
	Key func(T) string
	// Remains returns the record that stays under the key of a removed object, or nil.
	Remains func(T) *T

	// Group points to the group of an object, unless they are of the whole cluster. Services is required with it.
	Group    func(*T) *binnacle.Group
	Services func() services.Directory
}

// A Store has the objects of one Kind. Its Map has the records as they are stored. It is safe for concurrent use.
// Errors about a request are of type *api.Problem.
type Store[T any] struct {
	*mirror.Map[T]
	kind Kind[T]
	mu   sync.Mutex // orders the changes
}

// Open reads the objects. Run follows them.
func Open[T any](ctx context.Context, store *state.Store, kind Kind[T], log *slog.Logger) (*Store[T], error) {
	records, err := mirror.Open[T](ctx, store, kind.Prefix, log)
	if err != nil {
		return nil, fmt.Errorf("read the %s: %w", kind.Plural, err)
	}
	return &Store[T]{Map: records, kind: kind}, nil
}

// Present returns the objects by their names, under the groups that their services have now. A group's own object
// outweighs an inherited one. Nothing is rewritten, so all returns to the old group if the service does. The caller
// owns the map.
func (s *Store[T]) Present() map[string]T {
	present, _ := s.read()
	return present
}

// read also returns the keys of the records that stand for each name.
func (s *Store[T]) read() (present map[string]T, keys map[string][]string) {
	records := s.All()
	present, keys = map[string]T{}, map[string][]string{}
	var heirs services.Heirs
	if s.kind.Group != nil && len(records) > 0 {
		heirs = s.kind.Services().Heirs()
	}
	for _, key := range slices.Sorted(maps.Keys(records)) {
		object, name := records[key], key
		if s.kind.Group != nil {
			g := s.kind.Group(&object)
			*g = heirs.Of(*g)
		}
		if s.kind.Name != nil {
			name = s.kind.Name(object)
		}
		if name == "" {
			continue
		}
		if keys[name] == nil || name == key {
			present[name] = object
		}
		keys[name] = append(keys[name], key)
	}
	return present, keys
}

// Version returns that of the object with a name, or "" if there is none.
func (s *Store[T]) Version(name string) string {
	if object, exists := s.Present()[name]; exists {
		return s.kind.Version(object)
	}
	return ""
}

// Put stores an object of a group for the caller of ctx, or removes it if it is nil. title names it in errors. The
// caller must also operate the former groups from which it is inherited.
func (s *Store[T]) Put(ctx context.Context, title, name string, g binnacle.Group, object *T) error {
	groups := []binnacle.Group{g}
	_, keys := s.read()
	for _, key := range keys[name] {
		groups = append(groups, *s.kind.Group(new(s.All()[key])))
	}
	caller := feature.Caller(ctx)
	if i := slices.IndexFunc(groups, func(g binnacle.Group) bool { return !caller.Operates(g) }); i >= 0 {
		const refusal = "%s may not change the %s of %s: that needs the role operator for it"
		return httpkit.Fail(http.StatusForbidden, refusal, caller.Name, s.kind.Plural, s.kind.Services().Describe(groups[i]))
	}
	return s.Change(ctx, title, name, func(map[string]T) (map[string]*T, error) { return map[string]*T{name: object}, nil })
}

// Change claims the object with a name for the caller of ctx, and stores what edit makes of the present ones. That
// returns the changed objects by their names, with nil for those that go. No other change comes in between.
func (s *Store[T]) Change(ctx context.Context, title, name string, edit func(present map[string]T) (map[string]*T, error)) error {
	if err := feature.Claim(ctx, title, func() string { return s.Version(name) }); err != nil {
		return err
	}
	return s.Rewrite(ctx, edit)
}

// Rewrite is Change for a call that has claimed another object, from whose change this one follows.
func (s *Store[T]) Rewrite(ctx context.Context, edit func(present map[string]T) (map[string]*T, error)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	present, keys := s.read()
	changed, err := edit(present)
	if err != nil {
		return err
	}
	staying := len(present)
	for name, object := range changed {
		if object == nil && keys[name] != nil {
			staying--
		}
	}
	writes := map[string]*T{}
	for name, object := range changed {
		if object != nil && keys[name] == nil && staying >= s.kind.Limit {
			return httpkit.Fail(http.StatusConflict, "the manager has %d %s, which is its limit: remove one first", s.kind.Limit, s.kind.Plural)
		}
		s.plan(writes, name, keys[name], object)
	}
	if err := s.Write(ctx, writes); err != nil {
		return err
	}
	for name, object := range changed {
		s.kind.Audit(ctx, name, present[name], *cmp.Or(object, new(T)))
	}
	return nil
}

// plan adds the writes that put an object, which may be nil, in the place of the records with some keys.
func (s *Store[T]) plan(writes map[string]*T, name string, keys []string, object *T) {
	for _, key := range keys {
		writes[key] = nil
		if s.kind.Remains != nil {
			writes[key] = s.kind.Remains(s.All()[key])
		}
	}
	switch {
	case object == nil:
	case s.kind.Key != nil:
		writes[s.kind.Key(*object)] = object
	default:
		writes[name] = object
	}
}
