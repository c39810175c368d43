package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/paths/urlprefix"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

const (
	// SessionLife is how long a browser stays logged in, unless the person chooses a longer time.
	SessionLife   = 12 * time.Hour
	cookieName    = "binnacle_session"
	sessionPrefix = "access/sessions/"
)

// session is a logged-in browser, as stored. It ends with what it was opened by.
type session struct {
	// ID names the session; it opens nothing. Hash is that of the cookie.
	ID   string `json:"id"`
	Hash string `json:"hash"`
	// Token is the id of the token that it belongs to, and whose role it has.
	Token string `json:"token,omitempty"`
	// Opener is the id of the session whose login code opened this one.
	Opener string `json:"opener,omitempty"`
	// Principal is who is logged in, where no token says it.
	Principal Principal `json:"principal"`
	Address   string    `json:"address,omitempty"` // of the browser
	Created   time.Time `json:"created"`
	Expires   time.Time `json:"expires"`

	life context.Context // ends when the session does
	end  context.CancelFunc
}

// OpenSession logs a browser in as p, for SessionLife and no longer than the login
// of p lasts.
func (a *Access) OpenSession(w http.ResponseWriter, r *http.Request, p Principal) error {
	return a.openSession(w, r, p, SessionLife)
}

func (a *Access) openSession(w http.ResponseWriter, r *http.Request, p Principal, life time.Duration) error {
	cookie, now := randomText(32), time.Now().UTC()
	s := session{
		ID: "s-" + randomText(8), Hash: hash(cookie), Token: p.Token, Opener: p.Session,
		Address: peerOf(r), Created: now, Expires: now.Add(life),
	}
	if p.Token == "" {
		s.Principal = p
	}
	if !p.Expires.IsZero() && p.Expires.Before(s.Expires) {
		s.Expires = p.Expires
	}
	if err := a.endSessions(r.Context(), func(s session) bool { return now.After(s.Expires) }); err != nil {
		a.log.Warn("could not delete expired sessions", "err", err)
	}
	if _, err := state.PutJSON(r.Context(), a.store, sessionPrefix+s.Hash, s); err != nil {
		return fmt.Errorf("store the session: %w", err)
	}
	if !a.begin(s) { // revoked meanwhile
		return errors.Join(ErrBadToken, a.store.Delete(r.Context(), sessionPrefix+s.Hash))
	}
	http.SetCookie(w, a.cookie(r, cookie, max(1, int(time.Until(s.Expires).Seconds()))))
	return nil
}

func (a *Access) cookie(r *http.Request, value string, maxAge int) *http.Cookie {
	return &http.Cookie{
		Name: cookieName, Value: value, Path: cmp.Or(string(urlprefix.Of(r)), "/"), MaxAge: maxAge,
		HttpOnly: true, Secure: a.secure || IsHTTPS(r), SameSite: http.SameSiteStrictMode,
	}
}

// begin takes a session up. It is false when its token or its opener has ended.
func (a *Access) begin(s session) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, known := a.sessions[s.Hash]; known || a.ended[sessionPrefix+s.Hash] {
		return known
	}
	within := context.Background()
	if s.Token != "" {
		t, ok := a.tokens[s.Token]
		if !ok {
			return false
		}
		within = t.life
	}
	if s.Opener != "" {
		opener := a.sessionLocked(s.Opener)
		if opener.ID == "" {
			return false
		}
		within = opener.life
	}
	s.life, s.end = lifeUntil(within, s.Expires)
	a.sessions[s.Hash] = s
	return true
}

// sessionLocked returns the session with an id, the zero session for none.
func (a *Access) sessionLocked(id string) session {
	for _, s := range a.sessions {
		if s.ID == id {
			return s
		}
	}
	return session{}
}

// loadSessions takes up the stored sessions that have not ended.
func (a *Access) loadSessions(ctx context.Context) error {
	stored, err := state.ListJSON[session](ctx, a.store, sessionPrefix)
	if err != nil {
		return fmt.Errorf("load sessions: %w", err)
	}
	slices.SortFunc(stored, func(x, y session) int { return x.Created.Compare(y.Created) }) // openers first
	for _, s := range stored {
		s = a.shortened(s)
		if s.ID == "" {
			s = a.adopt(s)
		}
		if s.ID != "" && time.Now().Before(s.Expires) && a.begin(s) {
			continue
		}
		if err := a.store.Delete(ctx, sessionPrefix+s.Hash); err != nil {
			a.log.Warn("could not delete an ended session", "err", err)
		}
	}
	return nil
}

// adopt gives a session of the first format, which names no token, to the one
// token that it can be of. Without one it returns the session without an ID.
func (a *Access) adopt(s session) session {
	var owners []string
	for id, t := range a.tokens {
		if t.Name == s.Principal.Name && t.Role == s.Principal.Role.String() {
			owners = append(owners, id)
		}
	}
	if len(owners) == 1 {
		s.ID, s.Token, s.Principal = "s-"+s.Hash[:8], owners[0], Principal{}
	}
	return s
}

// bySession returns who is logged in by the cookie with this hash.
func (a *Access) bySession(hash string) (Principal, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s, ok := a.sessions[hash]
	if !ok || time.Now().After(s.Expires) {
		return Principal{}, false
	}
	return a.principalLocked(s)
}

// principalLocked returns who s stands for. Its role is that of its token now.
func (a *Access) principalLocked(s session) (p Principal, ok bool) {
	p = s.Principal
	if s.Token != "" {
		if p, ok = a.tokens[s.Token].principal(); !ok {
			return p, false
		}
	}
	p.Session, p.Expires, p.login = s.ID, s.Expires, s.life
	return p, true
}

// Opened returns who was logged in by an answer with these headers, and false for
// an answer that opens no session.
func (a *Access) Opened(answer http.Header) (Principal, bool) {
	for _, line := range answer["Set-Cookie"] {
		if c, err := http.ParseSetCookie(line); err == nil && c.Name == cookieName && c.Value != "" {
			return a.bySession(hash(c.Value))
		}
	}
	return Principal{}, false
}

// Sessions returns the sessions that last, by age.
func (a *Access) Sessions() []api.Session {
	a.mu.Lock()
	defer a.mu.Unlock()
	list := []api.Session{}
	for _, s := range a.sessions {
		p, ok := a.principalLocked(s)
		if !ok || time.Now().After(s.Expires) {
			continue
		}
		list = append(list, api.Session{
			ID: s.ID, Name: p.Name, Role: p.Role.String(), Rights: p.Rights, Token: s.Token,
			Address: s.Address, Created: s.Created, Expires: s.Expires,
		})
	}
	slices.SortFunc(list, func(x, y api.Session) int {
		return cmp.Or(x.Created.Compare(y.Created), cmp.Compare(x.ID, y.ID))
	})
	return list
}

// EndSession logs a browser out, with those that it let in by a login code.
func (a *Access) EndSession(ctx context.Context, id string) error {
	a.mu.Lock()
	known := a.sessionLocked(id).ID != ""
	a.mu.Unlock()
	if !known || id == "" {
		return &api.Problem{Title: "Not Found", Status: http.StatusNotFound, Detail: fmt.Sprintf("no session has the id %.40q: it may have ended", id)}
	}
	return a.endSessions(ctx, func(s session) bool { return s.ID == id })
}

// EndSessions logs all browsers out.
func (a *Access) EndSessions(ctx context.Context) error {
	return a.endSessions(ctx, func(session) bool { return true })
}

// endSessions ends the sessions that match, and those that they opened.
func (a *Access) endSessions(ctx context.Context, match func(session) bool) error {
	var ended []session
	a.mu.Lock()
	for h, s := range a.sessions {
		if match(s) {
			delete(a.sessions, h)
			a.ended[sessionPrefix+h] = true
			ended = append(ended, s)
		}
	}
	a.mu.Unlock()
	var errs []error
	for _, s := range ended {
		s.end()
		if err := a.deleteSession(ctx, sessionPrefix+s.Hash); err != nil {
			errs = append(errs, fmt.Errorf("end the session %s: %w", s.ID, err))
		}
		errs = append(errs, a.endSessions(ctx, func(o session) bool { return o.Opener == s.ID }))
	}
	return errors.Join(errs...)
}
