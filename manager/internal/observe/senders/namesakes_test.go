package senders

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
)

func TestTheFirstHolderKeepsItsName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memory(t)
		blue, green := replica{"a", "blue/shop", "production", "/orders"}, replica{"b", "green/shop", "production", "/orders"}
		staging := replica{"c", "green/shop", "staging", "/orders"}
		serve(t, openGrouped(t, store, Grouping{}), blue, green, staging)

		s := openGrouped(t, store, Grouping{})
		for name, want := range map[string]string{
			"shop": `["" "green-shop-production"]`, "blue/shop": `[""]`, "green/shop": `["green-shop-production"]`,
		} {
			if got := fmt.Sprintf("%q", s.Directory().Select(services.Named(name, "production")).Groups); got != want {
				t.Errorf("%s: got the groups %s; want %s", name, got, want)
			}
		}
		if got, want := serve(t, s, green, staging), `["green-shop-production" "shop-staging"], silent [""]`; got != want {
			t.Errorf("without the holder: got %s; want %s", got, want)
		}
		if got, want := fmt.Sprint(s.Directory().Strings()), "[edge green/shop (production) shop (production) shop (staging)]"; got != want {
			t.Errorf("got the names %s; want %s", got, want)
		}
	})
}

func TestGainingANamespaceIsARename(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openGrouped(t, memory(t), Grouping{})
		gained := replica{"c", "live/shop", "staging", "/orders"}
		for i, now := range []replica{staging, gained, staging} {
			if got, want := serve(t, s, production, now), `["" "shop-staging"], silent []`; got != want {
				t.Errorf("step %d: got %s; want %s", i, got, want)
			}
		}
		if got := s.Directory().Heirs().Of("live-shop-staging"); got != "shop-staging" {
			t.Errorf("the counts of its first seconds: got the heir %q; want shop-staging", got)
		}
	})
}

func TestADeclarationHoldsForNamesakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openGrouped(t, memory(t), Grouping{})
		if _, err := s.Declare(t.Context(), "proxy", api.DeclarationRequest{Position: front}); err != nil {
			t.Fatal(err)
		}
		blue, green := replica{"a", "blue/proxy", "production", "/"}, replica{"b", "green/proxy", "production", "/"}
		serve(t, s, blue, green)
		if got, want := serve(t, s, blue), `["proxy:proxy"], silent ["proxy:green-proxy-production"]`; got != want {
			t.Errorf("got %s; want %s", got, want)
		}
	})
}
