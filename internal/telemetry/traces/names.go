package traces

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
)

// maxServices and maxOperations (per service) limit the lists that people choose
// from. Spans beyond them are still stored and searchable.
const (
	maxServices   = 10_000
	maxOperations = 5_000
)

// names are the services and operations of the store, each with the last hour
// in which it was seen.
type names struct {
	mu sync.RWMutex
	m  map[string]map[Operation]partition
}

func newNames() *names { return &names{m: map[string]map[Operation]partition{}} }

// isNew reports whether the operation still has to be recorded for hour p. It is
// false for an operation beyond the limits.
func (n *names) isNew(service string, op Operation, p partition) bool {
	n.mu.RLock()
	defer n.mu.RUnlock()
	last, ok := n.m[service][op]
	if ok {
		return last < p
	}
	ops, ok := n.m[service]
	return len(ops) < maxOperations && (ok || len(n.m) < maxServices)
}

// add notes that the operation was seen in p.
func (n *names) add(service string, op Operation, p partition) {
	if !n.isNew(service, op, p) {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.m[service] == nil {
		n.m[service] = map[Operation]partition{}
	}
	n.m[service][op] = p
}

// drop forgets the operations that were last seen in p or earlier.
func (n *names) drop(p partition) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for service, ops := range n.m {
		maps.DeleteFunc(ops, func(_ Operation, last partition) bool { return last <= p })
		if len(ops) == 0 {
			delete(n.m, service)
		}
	}
}

func (n *names) services() []string {
	n.mu.RLock()
	defer n.mu.RUnlock()
	return slices.Sorted(maps.Keys(n.m))
}

func (n *names) operations(service string) []Operation {
	n.mu.RLock()
	defer n.mu.RUnlock()
	return slices.Collect(maps.Keys(n.m[service]))
}

func compareOperations(a, b Operation) int {
	return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Kind, b.Kind))
}

// Services returns the names of all services with spans in the store, sorted.
func (s *Store) Services(ctx context.Context) ([]string, error) {
	all := s.names.services()
	for service := range s.memoryOps() {
		if !slices.Contains(all, service) {
			all = append(all, service)
		}
	}
	slices.Sort(all)
	return all, nil
}

// Operations returns the operations of a service by name and kind, sorted.
func (s *Store) Operations(ctx context.Context, service string) ([]Operation, error) {
	all := append(s.names.operations(service), s.memoryOps()[service]...)
	slices.SortFunc(all, compareOperations)
	return slices.Compact(all), nil
}

// memoryOps lists the operations of blocks in memory.
func (s *Store) memoryOps() map[string][]Operation {
	s.mu.RLock()
	defer s.mu.RUnlock()
	out := map[string][]Operation{}
	for _, b := range append(s.growingLocked(), s.frozenLocked()...) {
		for service, op := range b.Operations() {
			out[service] = append(out[service], Operation(op))
		}
	}
	return out
}
