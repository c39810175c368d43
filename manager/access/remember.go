package access

import (
	"net/http"
	"time"
)

// MaxRemember is the longest time for which a person may choose to stay logged in.
const MaxRemember = 30 * 24 * time.Hour

// Remember returns how long a person may choose to stay logged in, or 0 if there is no such choice.
func (a *Access) Remember() time.Duration { return a.remember }

// SessionLifeFor returns how long a new session lasts at most, by the person's choice to stay logged in.
func (a *Access) SessionLifeFor(remember bool) time.Duration {
	if remember {
		return max(a.remember, SessionLife)
	}
	return SessionLife
}

// LoginWithToken opens a session for the holder of an API token. The choice to stay logged in
// counts only if Options.Remember allows it.
func (a *Access) LoginWithToken(w http.ResponseWriter, r *http.Request, token string, remember bool) error {
	if !a.limiter.allow(r) {
		return ErrTooManyLogins
	}
	p, ok := a.byToken(token)
	if !ok {
		a.limiter.failed(r)
		return ErrBadToken
	}
	return a.openSession(w, r, p, a.SessionLifeFor(remember))
}

// shortened returns s with the end that the current settings allow. An admin who withdraws the
// choice thereby ends the long sessions.
func (a *Access) shortened(s session) session {
	latest := s.Created.Add(a.SessionLifeFor(true))
	if !s.Created.IsZero() && latest.Before(s.Expires) {
		s.Expires = latest
	}
	return s
}

// HasSessionCookie reports whether a browser has sent the cookie of a session, valid or not.
func HasSessionCookie(r *http.Request) bool {
	_, err := r.Cookie(cookieName)
	return err == nil
}
