package login

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/sso"
)

const (
	// askProviderEvery is how soon a login ends after the provider's session did.
	askProviderEvery = 5 * time.Minute
	// checkPeopleEvery is how often due and failed renewals are tried.
	checkPeopleEvery = 20 * time.Second
	// finishRenewal is how long a renewal may delay the manager's stop. Canceling it could
	// lose the only valid refresh token.
	finishRenewal = 3 * time.Second
)

var errSessionExpired = errors.New("the browser's session expired")

// people keeps the logins by single sign-on as long as the provider's sessions last.
// Only the leader renews them, because a refresh token may be valid just once.
type people struct {
	provider *sso.Provider // nil when single sign-on is off
	access   *access.Access
	leads    func() bool // nil means yes
	log      *slog.Logger

	// unsaved has the renewals that could not be stored, by the sealed state that they
	// replace. Only check uses it.
	unsaved map[string]sso.Person
}

// admit makes the token of somebody who has logged in at the provider. It expires after
// life, unless that is 0.
func (p *people) admit(ctx context.Context, who sso.Person, life time.Duration) (api.CreatedToken, error) {
	if !who.Renewable() {
		p.log.Info("the identity provider sent no refresh token, so this login ends with its ID token; see --oidc-scope and --oidc-param", "name", who.Name, "until", who.Expires)
	}
	login, err := p.loginOf(who, nextCheck(who, time.Now()))
	if err != nil {
		return api.CreatedToken{}, err
	}
	token := tokenOf(who)
	token.ExpiresIn = life.Seconds()
	return p.access.CreateFor(ctx, login, token)
}

// nextCheck returns when to ask again about a person whom the provider confirmed at now.
func nextCheck(who sso.Person, now time.Time) time.Time {
	if next := now.Add(askProviderEvery); who.Renewable() && next.Before(who.Expires) {
		return next
	}
	return who.Expires
}

func (p *people) loginOf(who sso.Person, until time.Time) (access.Person, error) {
	sealed, err := p.provider.Seal(who)
	return access.Person{Subject: who.Subject, Session: who.Session, Until: until, Sealed: sealed}, err
}

// tokenOf says what a person may do: the highest role of all rules that fit, and
// to operate the groups that any of them names.
func tokenOf(who sso.Person) api.NewToken {
	role, rights := access.Nobody, []string(nil)
	for _, r := range who.Roles {
		if r.Right != "" {
			rights = append(rights, r.Right)
		}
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
func (p *people) run(ctx context.Context) error {
	for {
		p.check(ctx, time.Now())
		if sleep.For(ctx, checkPeopleEvery) != nil {
			return nil
		}
	}
}

// check renews or ends the logins that are due at now.
func (p *people) check(ctx context.Context, now time.Time) {
	calls, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(finishRenewal, cancel) })
	defer stop()

	expired, stored := map[string]bool{}, map[string]bool{}
	for _, t := range p.access.List() {
		expired[t.ID] = !t.Expires.IsZero() && now.After(t.Expires)
	}
	for id, login := range p.access.People() {
		stored[login.Sealed] = true
		if ctx.Err() != nil || p.leads != nil && !p.leads() {
			return
		}
		if expired[id] {
			p.end(calls, id, errSessionExpired)
			continue
		}
		if now.Before(login.Until) {
			continue
		}
		switch err := p.renew(calls, id, login, now); {
		case err == nil:
		case errors.Is(err, sso.ErrEnded), errors.Is(err, sso.ErrNoRole), now.After(login.Deadline()):
			p.end(calls, id, err)
		default:
			p.log.Warn("could not renew a single sign-on session; will retry", "err", err, "login", id, "until", login.Deadline())
		}
	}
	maps.DeleteFunc(p.unsaved, func(sealed string, _ sso.Person) bool { return !stored[sealed] })
}

// renew asks the provider about one login. It stores the result even after an error,
// which may come with a new refresh token.
func (p *people) renew(ctx context.Context, id string, login access.Person, now time.Time) error {
	if p.provider == nil {
		return sso.ErrEnded
	}
	stored, err := p.provider.Unseal(login.Sealed)
	if err != nil {
		return err
	}
	who, ok := p.unsaved[login.Sealed]
	if !ok {
		who = stored
	}
	who, renewErr := p.provider.Renew(ctx, who)
	if renewErr == nil {
		login.Until = nextCheck(who, now)
	} else if who.SameRefreshToken(stored) {
		return renewErr
	}
	renewed, err := p.loginOf(who, login.Until)
	if err == nil {
		err = p.access.RenewPerson(ctx, id, renewed, tokenOf(who))
	}
	if err != nil {
		p.unsaved[login.Sealed] = who
	}
	return errors.Join(renewErr, err)
}

func (p *people) end(ctx context.Context, id string, why error) {
	if err := p.access.Revoke(ctx, id); err != nil && !errors.Is(err, access.ErrNoToken) {
		p.log.Error("could not end a session", "err", err, "login", id)
		return
	}
	p.log.Info("a single sign-on session ended", "login", id, "reason", why)
}

// endSession ends the logins that belong to a session at the provider, or all of a
// person where session is empty. It returns their ids.
func (p *people) endSession(ctx context.Context, subject, session string) (ended []string) {
	for id, login := range p.access.People() {
		if session != "" && login.Session == session || session == "" && login.Subject == subject {
			p.end(ctx, id, sso.ErrEnded)
			ended = append(ended, id)
		}
	}
	return ended
}
