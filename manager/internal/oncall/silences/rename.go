package silences

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/mirror"
)

// RenameBackend implements backendnames.Follower. It is no edit: a silence covers the same hosts as before, and so
// do its former terms and those that have ended, which decide what was planned.
func (s *Store) RenameBackend(ctx context.Context, from, to string) (moved []string, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, stored := range []*mirror.Map[silence]{s.plain, s.extended, s.pastPlans} {
		changes := map[string]*silence{}
		var running []string
		for key, one := range stored.All() {
			renamed, hasChanged := one.withBackend(from, to)
			if !hasChanged {
				continue
			}
			changes[key] = &renamed
			if one.EndsAt.After(time.Now()) && stored != s.pastPlans {
				running = append(running, "silence "+one.ID)
			}
		}
		if err := stored.Write(ctx, changes); err != nil {
			return moved, err
		}
		moved = append(moved, running...)
	}
	slices.Sort(moved)
	return moved, nil
}

// withBackend returns a copy of a silence in which the matchers for one backend name another.
func (s silence) withBackend(from, to string) (_ silence, hasChanged bool) {
	s.Matchers = slices.Clone(s.Matchers)
	for i, m := range s.Matchers {
		isLiteral := !strings.Contains(m.Op, "~")
		if m.Name == labelBackend && isLiteral && m.Value == from {
			s.Matchers[i].Value = to
			hasChanged = true
		}
	}
	s.Former = slices.Clone(s.Former)
	for i, terms := range s.Former {
		renamed, hasName := terms.withBackend(from, to)
		s.Former[i] = renamed
		hasChanged = hasChanged || hasName
	}
	return s, hasChanged
}
