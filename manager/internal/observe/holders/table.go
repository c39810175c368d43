package holders

import "github.com/binnacle-project/binnacle/internal/counts/identity"

// A Table has the holders of one moment. It never changes.
type Table map[key]Claim

// Table returns the present holders, without their namesakes and times. b may be nil.
func (b *Book) Table() Table {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	t := make(Table, len(b.claims))
	for k, e := range b.claims {
		t[k] = Claim{Holder: e.Holder, Former: e.Former}
	}
	return t
}

// NameOf returns what a service is called, without a claim.
func (t Table) NameOf(scope string, s identity.Service) string {
	if c, found := t[key{scope, s.Name}]; found {
		return c.NameOf(s)
	}
	return s.Name
}

// Held returns the plain name of the service that a qualified name means, if that holds it in every scope.
func (t Table) Held(qualified string) (name string) {
	s, isQualified := identity.ParseQualified(qualified)
	if !isQualified {
		return ""
	}
	for k, c := range t {
		if k.name != s.Name {
			continue
		}
		if c.Holder.Namespace != s.Namespace {
			return ""
		}
		name = s.Name
	}
	return name
}
