//go:build e2e

package engine

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestIntrospectionAtProvider uses the npm package oidc-provider.
func TestIntrospectionAtProvider(t *testing.T) {
	const dir = "../../e2e/testdata/oidc-provider"
	if _, err := os.Stat(dir + "/node_modules"); err != nil {
		t.Skip("oidc-provider is not installed: install Node.js and run `npm ci` in " + dir)
	}
	port := strconv.Itoa(testkit.FreePort(t))
	issuer := "http://127.0.0.1:" + port
	provider := exec.CommandContext(t.Context(), "node", dir+"/provider.js", port, issuer, dir+"/package.json") // any JSON serves as its settings
	if err := provider.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { provider.Wait() })
	post := func(path, form string) string {
		var resp *http.Response
		testkit.WaitFor(t, "the provider", func() (err error) {
			resp, err = http.Post(issuer+path, "application/x-www-form-urlencoded", strings.NewReader("client_id=shop&client_secret=a%2Bb%3Ac%25&"+form))
			return err
		})
		defer resp.Body.Close()
		var answer map[string]any
		json.NewDecoder(resp.Body).Decode(&answer) // a revocation has no body
		return fmt.Sprint(answer["access_token"])
	}
	s, _ := newAuthorizer(t)
	e := newEngine(t, withService(s.URL, `"auth/introspection": {"url": "`+issuer+`/token/introspection", "client_id": "shop", "client_secret": "a+b:c%",
		"cache_ttl": "0s", "issuer": "`+issuer+`", "scopes": ["orders"], "propagate_claims": [["client_id", "X-User"]]}`,
		`{"endpoint": "/a", "extra_config": {"auth/introspection": {}}, "backend": [{"url_pattern": "/a"}]}`,
		`{"endpoint": "/b", "extra_config": {"auth/introspection": {"client_secret": "wrong"}}, "backend": [{"url_pattern": "/b"}]}`))
	token := post("/token", "grant_type=client_credentials&scope=orders")
	sameJSON(t, expectStatus(t, e, 200, "/a", "Authorization", "Bearer "+token).Body.String(), `{"user": "shop"}`)
	expectStatus(t, e, 403, "/a", "Authorization", "Bearer "+post("/token", "grant_type=client_credentials"))
	expectStatus(t, e, 401, "/a", "Authorization", "Bearer "+previewToken())
	expectStatus(t, e, 503, "/b", "Authorization", "Bearer "+token)
	post("/token/revocation", "token="+token)
	expectStatus(t, e, 401, "/a", "Authorization", "Bearer "+token)
}
