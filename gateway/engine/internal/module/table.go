package module

import (
	"iter"
	"maps"
	"slices"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// Table is a list of modules. The checks, the build and the generated files all come from it.
type Table struct {
	Modules []Module
	// Namespaces are those of all modules, in their order.
	Namespaces []*Namespace
	// OwnKeys are Binnacle's own keys.
	OwnKeys []OwnKey
	byName  map[string]*Namespace
}

// NewTable returns the table of modules.
func NewTable(modules ...Module) *Table {
	t := &Table{Modules: modules, byName: map[string]*Namespace{}}
	for _, m := range modules {
		for i := range m.Namespaces {
			n := &m.Namespaces[i]
			t.Namespaces = append(t.Namespaces, n)
			t.addOwnKeys(n)
			for _, name := range n.Names() {
				t.byName[name] = n
			}
		}
	}
	return t
}

// Find returns the namespace with any of its names, or nil.
func (t *Table) Find(name string) *Namespace { return t.byName[name] }

// Unalias renames the keys of e to those that Lura and the libraries read. Where
// a block stands under several of its names, KrakenD's newest one wins.
func (t *Table) Unalias(e config.ExtraConfig) {
	for _, name := range slices.Sorted(maps.Keys(e)) {
		n := t.byName[name]
		if n == nil || name == n.Key() {
			continue
		}
		block := e[name]
		delete(e, name)
		if _, taken := e[n.Key()]; !taken || name == n.Name {
			e[n.Key()] = block
		}
	}
}

// Blocks yields the blocks of extra that belong at any of the levels, sorted by their keys.
func (t *Table) Blocks(extra config.ExtraConfig, l Level) iter.Seq2[*Namespace, any] {
	return func(yield func(*Namespace, any) bool) {
		for _, key := range slices.Sorted(maps.Keys(extra)) {
			if n := t.byName[key]; n != nil && n.Levels&l != 0 && !yield(n, extra[key]) {
				return
			}
		}
	}
}

// Has reports whether extra has a block with one of the traits that belongs at any of the levels.
func (t *Table) Has(extra config.ExtraConfig, l Level, traits Trait) bool {
	for n, block := range t.Blocks(extra, l) {
		if block != nil && n.Is(traits) {
			return true
		}
	}
	return false
}

// Auths yields the authenticators.
func (t *Table) Auths(yield func(*Auth) bool) {
	for _, n := range t.Namespaces {
		if n.Auth != nil && !yield(n.Auth) {
			return
		}
	}
}

// ServiceName names the broker or service behind a backend. It returns "" for HTTP.
func (t *Table) ServiceName(remote *config.Backend) string {
	for n, block := range t.Blocks(remote.ExtraConfig, AtBackend) {
		if block != nil && n.Service != nil {
			return n.Service(remote.Host)
		}
	}
	return ""
}

// ReasonOf returns the reason for an error of a module, or "".
func (t *Table) ReasonOf(err error) reason.Reason {
	for i := range t.Modules {
		if of := t.Modules[i].Reason; of != nil {
			if r := of(err); r != "" {
				return r
			}
		}
	}
	return ""
}
