package tokens

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestOnlyLongLivedTokensInUseWarn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day = 24 * time.Hour
		now := time.Now()
		token := func(id, kind string, age, left time.Duration, uses int) api.Token {
			return api.Token{ID: id, Kind: kind, Created: now.Add(-age), Expires: now.Add(left), Uses: uses}
		}
		used := map[string]time.Time{"ci": now.Add(-20 * day), "weekly": now, "later": now, "forgotten": now.Add(-40 * day)}
		o := ExpiryOptions{
			State: statetest.Memory(t), Log: testkit.Log(t),
			LastUses: func() map[string]time.Time { return used },
			API: func() []api.Token {
				return []api.Token{
					token("ci", "api", 80*day, 10*day, 0), token("weekly", "api", day, 6*day, 0), token("later", "api", 70*day, 20*day, 0),
					token("unused", "api", 80*day, 10*day, 0), token("forgotten", "api", 80*day, 10*day, 0),
				}
			},
			Join: func(context.Context) ([]api.Token, error) {
				return []api.Token{token("fleet", "join", 80*day, 10*day, 3), token("spare", "join", 80*day, 10*day, 0)}, nil
			},
		}
		for _, when := range []string{"at first", "after a restart"} {
			e, err := OpenExpiry(t.Context(), o)
			if err != nil {
				t.Fatal(err)
			}
			ctx, stop := context.WithTimeout(t.Context(), time.Minute)
			if err := e.run(ctx); err != nil {
				t.Fatal(err)
			}
			stop()
			var got []string
			for _, line := range e.Feature().Attention(nil) {
				got = append(got, line.Subject)
			}
			if want := []string{"Token ci", "Token fleet"}; !slices.Equal(got, want) {
				t.Errorf("%s: got warnings of %q; want %q", when, got, want)
			}
			used = nil
		}
	})
}
