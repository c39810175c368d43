package access

import (
	"context"
	"errors"
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/declared"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// declaredGrants are the role and rights of each kind of declared API token.
var declaredGrants = map[declared.Kind]api.Token{
	declared.Admin:  {Role: "admin"},
	declared.Reader: {Role: "viewer", Rights: []string{RightTracesRead}},
	declared.OTLP:   {Role: "nobody", Rights: []string{RightOTLPWrite}},
}

// Declare replaces the declared API tokens with those among all. A token that is no longer
// among them ends, with its sessions and its calls under way.
func (a *Access) Declare(ctx context.Context, all []declared.Credential) error {
	ended := a.setDeclared(all)
	err := a.endSessions(ctx, func(s session) bool { return slices.Contains(ended, s.Token) })

	// Another manager may have read a new file earlier, and opened sessions with it.
	stored, listErr := state.ListJSON[session](ctx, a.store, sessionPrefix)
	slices.SortFunc(stored, func(x, y session) int { return x.Created.Compare(y.Created) }) // openers first
	for _, s := range stored {
		if a.IsDeclared(s.Token) {
			a.begin(s)
		}
	}
	return errors.Join(err, listErr)
}

// setDeclared returns the ids of the tokens that it has ended.
func (a *Access) setDeclared(all []declared.Credential) (ended []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	current := make(map[string]bool)
	for _, c := range all {
		if t, ok := declaredGrants[c.Kind]; ok {
			t.ID, t.Kind, t.Name, t.Created, t.Declared = c.Secret.ID(), "api", c.Name, c.Modified, true
			a.setTokenLocked(token{Token: t, Hash: hash(string(c.Secret))})
			current[t.ID] = true
		}
	}
	for id, t := range a.tokens {
		if t.Declared && !current[id] {
			delete(a.tokens, id)
			t.end()
			ended = append(ended, id)
		}
	}
	return ended
}

// IsDeclared reports whether id is that of an API token that a file declares now.
func (a *Access) IsDeclared(id string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.tokens[id].Declared
}
