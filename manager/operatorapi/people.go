package operatorapi

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/sso"
)

// askProviderEvery is how soon a login ends after the provider's session did.
const askProviderEvery = 5 * time.Minute

// people keeps the logins by single sign-on as long as the provider's sessions
// last. What it needs to ask the provider again stays in memory: after a restart
// of the manager a login goes on until the provider would have to be asked.
type people struct {
	provider *sso.Provider // nil when single sign-on is off
	access   *access.Access
	leads    func() bool // nil means yes
	log      *slog.Logger

	mu sync.Mutex            // guards by
	by map[string]lastAnswer // by id of their token
}

// lastAnswer is what the provider said last, and when.
type lastAnswer struct {
	person sso.Person
	at     time.Time
}

// admit makes the token of somebody who has logged in at the provider.
func (p *people) admit(ctx context.Context, who sso.Person) (api.CreatedToken, error) {
	t, err := p.access.CreateFor(ctx, loginOf(who), tokenOf(who))
	if err == nil {
		p.keep(t.ID, who)
	}
	return t, err
}

func (p *people) keep(id string, who sso.Person) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.by[id] = lastAnswer{who, time.Now()}
}

func loginOf(who sso.Person) access.Person {
	return access.Person{Subject: who.Subject, Session: who.Session, Until: who.Expires}
}

// tokenOf says what a person may do: the highest role of all rules that fit, and
// to operate the groups that any of them names.
func tokenOf(who sso.Person) api.NewToken {
	role, rights := access.Nobody, []string(nil)
	for _, r := range who.Roles {
		if r.Group != "" {
			rights = append(rights, access.RightToOperate(binnacle.Group(r.Group)))
			role = max(role, access.Viewer)
		} else {
			role = max(role, r.Role)
		}
	}
	return api.NewToken{Kind: "api", Name: who.Name, Role: role.String(), Rights: rights}
}

// run asks the provider again and again, until ctx ends.
func (p *people) run(ctx context.Context) {
	tick := time.NewTicker(20 * time.Second)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			p.check(ctx, time.Now())
		}
	}
}

// check ends the logins whose session at the provider has ended by now.
func (p *people) check(ctx context.Context, now time.Time) {
	for id, login := range p.access.People() {
		p.mu.Lock()
		last, known := p.by[id]
		p.mu.Unlock()
		if now.Before(login.Until) && (!known || !last.person.Renewable() || now.Sub(last.at) < askProviderEvery) {
			continue
		}
		if !known && p.leads != nil && !p.leads() {
			continue // the leader may be able to renew it
		}
		err := sso.ErrEnded
		if known {
			if last.person, err = p.provider.Renew(ctx, last.person); err == nil {
				err = p.access.RenewPerson(ctx, id, loginOf(last.person), tokenOf(last.person))
			}
		}
		switch {
		case err == nil:
			p.keep(id, last.person)
		case errors.Is(err, sso.ErrEnded), errors.Is(err, sso.ErrNoRole):
			p.end(ctx, id, err)
		default: // the login ends by itself when this lasts
			p.log.Warn("the identity provider was not asked about a login", "err", err, "login", id)
		}
	}
}

func (p *people) end(ctx context.Context, id string, why error) {
	if err := p.access.Revoke(ctx, id); err != nil && !errors.Is(err, access.ErrNoToken) {
		p.log.Error("end a login", "err", err, "login", id)
		return
	}
	p.mu.Lock()
	delete(p.by, id)
	p.mu.Unlock()
	p.log.Info("a login by single sign-on ended", "login", id, "reason", why)
}

// endSession ends the logins that belong to a session at the provider, or all of a
// person where session is empty.
func (p *people) endSession(ctx context.Context, subject, session string) {
	for id, login := range p.access.People() {
		if session != "" && login.Session == session || session == "" && login.Subject == subject {
			p.end(ctx, id, sso.ErrEnded)
		}
	}
}
