package access

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestRememberedLogin(t *testing.T) {
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		allowed, afterRestart, tokenLife, want time.Duration
		chosen                                 bool
	}{
		"chosen":              {allowed: MaxRemember, afterRestart: MaxRemember, chosen: true, want: 30 * day},
		"not chosen":          {allowed: MaxRemember, afterRestart: MaxRemember, want: SessionLife},
		"not allowed":         {afterRestart: MaxRemember, chosen: true, want: SessionLife},
		"the token ends":      {allowed: MaxRemember, afterRestart: MaxRemember, tokenLife: 3 * day, chosen: true, want: 3 * day},
		"the admin shortens":  {allowed: MaxRemember, afterRestart: 2 * day, chosen: true, want: 2 * day},
		"the admin withdraws": {allowed: MaxRemember, chosen: true, want: SessionLife},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := open(t, Options{Remember: c.allowed})
				token, err := a.Create(t.Context(), api.NewToken{Name: "ann", Role: "operator", ExpiresIn: c.tokenLife.Seconds()})
				if err != nil {
					t.Fatal(err)
				}
				b := loginWith(t, func(w http.ResponseWriter, r *http.Request) error {
					return a.LoginWithToken(w, r, token.Secret, c.chosen)
				})
				a = open(t, Options{Store: a.store, Remember: c.afterRestart})
				testkit.Step(c.want - time.Second)
				if who := b.who(t, a); who.Name != "ann" || len(a.Sessions()) != 1 {
					t.Errorf("just before %v: got %q and the sessions %+v; want ann's", c.want, who.Name, a.Sessions())
				}
				testkit.Step(2 * time.Second)
				if who := b.who(t, a); who.Name != anonymous || len(a.Sessions()) != 0 {
					t.Errorf("just after %v: got %q and the sessions %+v; want none", c.want, who.Name, a.Sessions())
				}
			})
		})
	}
}
