package agent

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/declared"
)

func TestOnlyAFreshVoucherCounts(t *testing.T) {
	tok, err := parseToken(rand.Text() + rand.Text())
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		proof, nonce string // an empty nonce is that of the request
		ok           bool
	}{"sound": {tok.Secret, "", true}, "another secret": {"other", "", false}, "earlier request": {tok.Secret, "earlier", false}} {
		server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			claim := declared.Claim{Fingerprint: "key", Nonce: cmp.Or(c.nonce, r.URL.Query().Get("nonce"))}
			json.NewEncoder(w).Encode(api.Voucher{Fingerprint: "key", MAC: claim.Voucher(c.proof)})
		}))
		defer server.Close()
		if got, err := learnFingerprint(t.Context(), []string{server.Listener.Addr().String()}, tok); (err == nil) != c.ok || (got == "key") != c.ok {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}
