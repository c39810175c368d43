package access

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// CodeLife is how long a one-time login code is good for.
const CodeLife = 30 * time.Minute

// code is a one-time login. It ends with the login of who made it.
type code struct {
	maker   Principal
	expires time.Time
}

// NewCode makes a one-time login code that stands for p.
func (a *Access) NewCode(p Principal) api.LoginCode {
	c := randomText(26)
	expires := time.Now().Add(CodeLife)
	if !p.Expires.IsZero() && p.Expires.Before(expires) {
		expires = p.Expires
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for h, old := range a.codes { // few, and swept here
		if time.Now().After(old.expires) {
			delete(a.codes, h)
		}
	}
	a.codes[hash(c)] = code{maker: p, expires: expires}
	return api.LoginCode{Code: c, Expires: expires}
}

// ConsoleCode makes a one-time login as admin for whoever starts the manager. It
// ends with the oldest admin token; when there is none it is the way back in.
func (a *Access) ConsoleCode() api.LoginCode {
	p := Principal{Name: "admin", Role: Admin}
	a.mu.Lock()
	if admins := a.adminsLocked(); len(admins) > 0 {
		p, _ = admins[0].principal()
	}
	a.mu.Unlock()
	return a.NewCode(p)
}

// HasCode reports whether this manager made a login code that is still unused.
func (a *Access) HasCode(c string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	_, ok := a.codes[hash(c)]
	return ok
}

// Errors of logins, each with what to do.
var (
	ErrBadCode       = errors.New("this login link has expired or was already used: request a new one, or log in with a token")
	ErrTooManyLogins = errors.New("too many failed logins from this address: wait a minute")
)

// LoginWithCode opens a session for the holder of a one-time code.
func (a *Access) LoginWithCode(w http.ResponseWriter, r *http.Request, c string) error {
	if !a.limiter.allow(r) {
		return ErrTooManyLogins
	}
	a.mu.Lock()
	got, ok := a.codes[hash(c)]
	delete(a.codes, hash(c))
	a.mu.Unlock()
	if !ok || time.Now().After(got.expires) || got.maker.login != nil && got.maker.login.Err() != nil {
		a.limiter.failed(r)
		return ErrBadCode
	}
	if got.maker.Name == anonymous && got.maker.login == nil {
		return nil // whoever comes is anonymous already
	}
	return a.OpenSession(w, r, got.maker)
}

// Logout ends the session of a request.
func (a *Access) Logout(w http.ResponseWriter, r *http.Request) error {
	http.SetCookie(w, a.cookie(r, "", -1))
	c, err := r.Cookie(cookieName)
	if err != nil {
		return nil
	}
	h := hash(c.Value)
	return a.endSessions(context.WithoutCancel(r.Context()), func(s session) bool { return s.Hash == h })
}
