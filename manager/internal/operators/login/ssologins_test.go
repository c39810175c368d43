package login

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"testing"

	"github.com/binnacle-project/binnacle/api"
)

func TestStrangersCannotOccupyAllLogins(t *testing.T) {
	sum := sha256.Sum256([]byte("verifier"))
	challenge := base64.RawURLEncoding.EncodeToString(sum[:])
	var c commandLogins
	polling := 0
	begin := func(network string) *commandLogin {
		l, err := c.begin(challenge, loginOwner{name: network}, func() { polling-- })
		if err == nil {
			polling++
		}
		return l
	}
	flood := func(networks int) {
		for i := range 3 * maxLogins {
			begin(fmt.Sprint(i % networks))
		}
	}

	flood(1)
	device := begin("office")
	flood(30)
	if device == nil || c.by[device.code] == nil {
		t.Error("strangers prevented a device login from another network")
	}
	code, err := c.ready(challenge, "subject", api.CreatedToken{Secret: "s"})
	if err != nil {
		t.Fatal(err)
	}
	flood(3 * maxLogins)
	if got, err := c.collect(t.Context(), code, "verifier"); err != nil || got.Secret != "s" {
		t.Errorf("collect a confirmed login: got %q, %v; want its token", got.Secret, err)
	}
	if polling != maxLogins || len(c.by) != maxLogins {
		t.Errorf("%d logins are kept and %d poll the provider; want %d", len(c.by), polling, maxLogins)
	}
}
