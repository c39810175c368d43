package access

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// Person is what an identity provider says of somebody who logged in there. Such
// a login is a token like any other, which ends when the provider's session does.
type Person struct {
	// Subject and Session are the provider's names of the person and the session.
	Subject string `json:"subject"`
	Session string `json:"session,omitempty"`
	// Until is when the provider must have been asked again.
	Until time.Time `json:"until"`
	// Sealed is the encrypted state with which any manager can renew the login.
	Sealed string `json:"sealed,omitempty"`
}

// personGrace is how long a login goes on while the provider does not answer.
const personGrace = 15 * time.Minute

// Deadline returns when the login ends unless it is renewed.
func (p Person) Deadline() time.Time { return p.Until.Add(personGrace) }

func (p *Person) ended() bool { return p != nil && time.Now().After(p.Deadline()) }

// CreateFor makes the token of somebody whom the identity provider knows.
func (a *Access) CreateFor(ctx context.Context, p Person, n api.NewToken) (api.CreatedToken, error) {
	return a.create(ctx, n, &p)
}

// People returns the logins by identity provider that last, by the id of their
// token.
func (a *Access) People() map[string]Person {
	a.mu.Lock()
	defer a.mu.Unlock()
	found := map[string]Person{}
	for id, t := range a.tokens {
		if t.Person != nil {
			found[id] = *t.Person
		}
	}
	return found
}

// RenewPerson keeps what the provider says now of the person with a token. Their
// sessions have the new role at once.
func (a *Access) RenewPerson(ctx context.Context, id string, p Person, n api.NewToken) error {
	role, rights, err := grants(n)
	if err != nil {
		return err
	}
	t, version, err := state.GetJSON[token](ctx, a.store, tokenPrefix+id)
	if errors.Is(err, state.ErrNotFound) {
		return ErrNoToken
	} else if err == nil {
		t.Name, t.Role, t.Rights, t.Person = n.Name, role.String(), rights, &p
		_, err = state.UpdateJSON(ctx, a.store, tokenPrefix+id, t, version) // fails if it was revoked meanwhile
	}
	if err != nil {
		return fmt.Errorf("renew the login %s: %w", id, err)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, ok := a.tokens[id]; ok {
		a.setTokenLocked(t)
	}
	return nil
}
