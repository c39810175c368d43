package access

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
)

// browser keeps the cookie of its login.
type browser struct{ request *http.Request }

func loginWith(t *testing.T, do func(http.ResponseWriter, *http.Request) error) browser {
	t.Helper()
	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil)
	if err := do(w, r); err != nil {
		t.Fatal(err)
	}
	r.AddCookie(w.Result().Cookies()[0])
	return browser{r}
}

func (b browser) who(t *testing.T, a *Access) Principal {
	t.Helper()
	p, err := a.Who(b.request)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func (b browser) code(t *testing.T, a *Access) func(http.ResponseWriter, *http.Request) error {
	t.Helper()
	c := a.NewCode(b.who(t, a)).Code
	return func(w http.ResponseWriter, r *http.Request) error { return a.LoginWithCode(w, r, c) }
}

// Whatever was opened by a token ends with it: a session, one that its login code
// opened, a code that is still out, and a call under way.
func TestAllEndsWithTheToken(t *testing.T) {
	for how, end := range map[string]func(*testing.T, *Access, string){
		"expired": func(*testing.T, *Access, string) { time.Sleep(time.Hour) },
		"revoked": func(t *testing.T, a *Access, id string) {
			if err := a.Revoke(t.Context(), id); err != nil {
				t.Fatal(err)
			}
		},
	} {
		t.Run(how, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := open(t, Options{})
				token, err := a.Create(t.Context(), api.NewToken{Name: "ann", Role: "admin", ExpiresIn: 1800})
				if err != nil {
					t.Fatal(err)
				}
				first := loginWith(t, func(w http.ResponseWriter, r *http.Request) error {
					return a.LoginWithToken(w, r, token.Secret, false)
				})
				second := loginWith(t, first.code(t, a))
				out := second.code(t, a)
				call, cancel := second.who(t, a).While(context.Background())
				defer cancel()
				if n := len(a.Sessions()); n != 2 || call.Err() != nil {
					t.Fatalf("before the end: %d sessions, the call %v; want 2, and it goes on", n, call.Err())
				}

				end(t, a, token.ID)
				synctest.Wait()
				for name, b := range map[string]browser{"the session": first, "the session of its code": second} {
					if p := b.who(t, a); p.Role == Admin {
						t.Errorf("%s is still that of %+v", name, p)
					}
				}
				if err := out(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil)); !errors.Is(err, ErrBadCode) {
					t.Errorf("a code that was out: %v; want %v", err, ErrBadCode)
				}
				if !errors.Is(context.Cause(call), ErrLoginEnded) {
					t.Errorf("a call under way: %v; want %v", context.Cause(call), ErrLoginEnded)
				}
				if n := len(a.Sessions()); n != 0 {
					t.Errorf("%d sessions are listed; want none", n)
				}
			})
		})
	}
}

// A session that is ended takes along what it let in, also after a restart; others
// of the same token stay.
func TestEndSession(t *testing.T) {
	s := statetest.Memory(t)
	a := open(t, Options{Store: s})
	token, err := a.Create(t.Context(), api.NewToken{Name: "ann", Role: "operator"})
	if err != nil {
		t.Fatal(err)
	}
	login := func(w http.ResponseWriter, r *http.Request) error {
		return a.LoginWithToken(w, r, token.Secret, false)
	}
	stays, ends := loginWith(t, login), loginWith(t, login)
	opened := loginWith(t, ends.code(t, a))
	a = open(t, Options{Store: s})
	if err := a.EndSession(t.Context(), ends.who(t, a).Session); err != nil {
		t.Fatal(err)
	}
	if p := stays.who(t, a); p.Role != Operator {
		t.Errorf("the other session: %+v; want an operator", p)
	}
	for _, b := range []browser{ends, opened} {
		if p := b.who(t, a); p.Role == Operator {
			t.Errorf("an ended session is still that of %+v", p)
		}
	}
	if err := a.EndSession(t.Context(), "s-none"); err == nil {
		t.Error("a session that is not there was ended")
	}
}

// Sessions of the first format name no token. They go on with the one token that
// they can be of, and end with it.
func TestSessionsOfFirstFormat(t *testing.T) {
	s := statetest.Memory(t)
	open(t, Options{Store: s}) // makes the first tokens
	old := func(cookie, name string, role Role) browser {
		h := hash(cookie)
		if _, err := state.PutJSON(t.Context(), s, sessionPrefix+h, map[string]any{
			"hash": h, "principal": map[string]any{"Name": name, "Role": role, "Rights": nil}, "expires": time.Now().Add(time.Hour),
		}); err != nil {
			t.Fatal(err)
		}
		r := httptest.NewRequest("GET", "/", nil)
		r.AddCookie(&http.Cookie{Name: cookieName, Value: cookie})
		return browser{r}
	}
	admin, stranger := old("one", "admin", Admin), old("two", "gone", Admin)
	a := open(t, Options{Store: s})
	if p := admin.who(t, a); p.Role != Admin || p.Token == "" {
		t.Errorf("the session of the admin token: %+v; want an admin with a token", p)
	}
	if p := stranger.who(t, a); p.Role == Admin {
		t.Errorf("a session of no token is that of %+v", p)
	}
	if err := a.Revoke(t.Context(), admin.who(t, a).Token); err != nil {
		t.Fatal(err)
	}
	if p := admin.who(t, a); p.Role == Admin {
		t.Error("it outlives its token")
	}
}

// The link that a start prints ends with the oldest admin token; without any it is the
// way back in.
func TestConsoleCode(t *testing.T) {
	a := open(t, Options{})
	login := func() browser {
		c := a.ConsoleCode().Code
		return loginWith(t, func(w http.ResponseWriter, r *http.Request) error { return a.LoginWithCode(w, r, c) })
	}
	first := login()
	if err := a.Revoke(t.Context(), first.who(t, a).Token); err != nil {
		t.Fatal(err)
	}
	if p := first.who(t, a); p.Role == Admin {
		t.Errorf("after the admin token was revoked: %+v", p)
	}
	if p := login().who(t, a); p.Role != Admin || p.Token != "" {
		t.Errorf("without an admin token: %+v; want an admin all the same", p)
	}
}
