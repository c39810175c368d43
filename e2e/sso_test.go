//go:build e2e

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

const oidcProviderDir = "testdata/oidc-provider"

// TestSingleSignOn logs in at the npm package oidc-provider, which rotates refresh tokens
// and ends a session when an old one is used again.
func TestSingleSignOn(t *testing.T) {
	_, noNode := exec.LookPath("node")
	if _, err := os.Stat(oidcProviderDir + "/node_modules"); err != nil || noNode != nil {
		t.Skip("oidc-provider is not installed: install Node.js and run `npm ci` in e2e/" + oidcProviderDir)
	}
	testkit.Parallel(t)
	dir, port := t.TempDir(), fmt.Sprint(testkit.FreePort(t))
	settings, secret := filepath.Join(dir, "settings.json"), filepath.Join(dir, "secret")
	if err := os.WriteFile(secret, []byte("client-secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	accounts := map[string]map[string]any{
		"owner":    {"email": "Owner@Example.org", "email_verified": true, "groups": []string{"platform"}},
		"impostor": {"email": "owner@example.org", "email_verified": false},
	}
	configure := func(fail map[string]int) {
		writeJSON(t, settings+".new", map[string]any{"accounts": accounts, "fail": fail})
		if err := os.Rename(settings+".new", settings); err != nil {
			t.Fatal(err)
		}
	}
	configure(nil)
	c := startManager(t, "--anonymous-role=nobody", "--oidc-issuer=http://127.0.0.1:"+port, "--oidc-client-id=binnacle", "--oidc-client-secret-file="+secret,
		"--oidc-scope=profile", "--oidc-scope=email", "--oidc-scope=offline_access", "--oidc-param=prompt=consent",
		"--oidc-role=groups=platform:admin", "--oidc-role=email=*@example.org:viewer")
	awaitMatch(t, startCommand(t, "provider", "node", oidcProviderDir+"/provider.js", port, c.base, settings), "listening")

	t.Log("an unverified address")
	if browser, page := signIn(t, c.base+"/login/sso", "impostor"); roleOfBrowser(t, c, browser) != "" || !strings.Contains(page, "not verified") {
		t.Fatalf("got a role, or a page without the reason:\n%s", page)
	}

	t.Log("logins by browser and by device code")
	browser, _ := signIn(t, c.base+"/login/sso", "owner")
	cli := startCommand(t, "login", "env", "-i", "HOME="+dir, filepath.Join(bin, "binnacle"), "--manager", c.base, "login", "sso", "--device")
	prompt := awaitMatch(t, cli, `Open (\S+) on any device and type (\S+)\n`)
	signIn(t, prompt[1]+"?user_code="+prompt[2], "owner")
	token, err := os.ReadFile(awaitMatch(t, cli, `the token is in (.+)\n`)[1])
	if err != nil {
		t.Fatal(err)
	}
	awaitRole := func(want string) {
		t.Helper()
		testkit.WaitFor(testkit.Within(t, 2*testkit.Timeout), fmt.Sprintf("both logins have the role %q", want), func() error {
			var me api.Me
			err := c.get("/v1/me", strings.TrimSpace(string(token)), &me)
			if got := roleOfBrowser(t, c, browser); got != want || me.Role != want {
				return errors.Join(fmt.Errorf("the browser has %q and the command line %q", got, me.Role), err)
			}
			return nil
		})
	}
	awaitRole("admin")

	t.Log("a rate limit")
	configure(map[string]int{"/token": http.StatusTooManyRequests})
	awaitMatch(t, c.manager, `could not renew.*429 Too Many`)
	awaitRole("admin")

	t.Log("a restart, and then a renewal whose user info fails")
	c.manager.kill(t)
	configure(map[string]int{"/me": http.StatusServiceUnavailable})
	c.runManager()
	awaitMatch(t, c.manager, `could not renew.*user info: 503`)
	awaitRole("admin")

	t.Log("a restart, and then a renewal without the group")
	c.manager.stop(t)
	delete(accounts["owner"], "groups")
	configure(nil)
	c.runManager()
	awaitRole("viewer")

	t.Log("the account is deleted")
	delete(accounts, "owner")
	configure(nil)
	awaitRole("")
}

// awaitMatch waits until the output of p matches, and returns the submatches.
func awaitMatch(t *testing.T, p *process, pattern string) (match []string) {
	t.Helper()
	re := regexp.MustCompile(pattern)
	testkit.WaitFor(testkit.Within(t, 2*testkit.Timeout), p.name+" prints "+pattern, func() error {
		if match = re.FindStringSubmatch(p.out.String()); match == nil {
			return errors.New("no match")
		}
		return nil
	})
	return match
}

var (
	providerForm = regexp.MustCompile(`<form[^>]* action="(http[^"]+)"`)
	hiddenInput  = regexp.MustCompile(`type="hidden" name="([^"]+)" value="([^"]*)"`)
)

// signIn opens address in a new browser and submits the provider's forms. It returns the
// browser and its last page.
func signIn(t *testing.T, address, account string) (*http.Client, string) {
	t.Helper()
	jar, _ := cookiejar.New(nil) // never fails
	browser := &http.Client{Jar: jar}
	read := func(resp *http.Response, err error) string {
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		page, err := io.ReadAll(resp.Body)
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s, %v\n%s", resp.Request.URL, resp.Status, err, page)
		}
		return string(page)
	}
	page := read(browser.Get(address))
	for range 10 {
		action := providerForm.FindStringSubmatch(page)
		if action == nil {
			return browser, page
		}
		form := url.Values{"login": {account}, "password": {"any"}}
		for _, input := range hiddenInput.FindAllStringSubmatch(page, -1) {
			form.Set(input[1], input[2])
		}
		page = read(browser.PostForm(action[1], form))
	}
	t.Fatalf("the provider keeps showing forms:\n%s", page)
	return nil, ""
}

// roleOfBrowser returns "" for a browser that is not logged in.
func roleOfBrowser(t *testing.T, c *cluster, browser *http.Client) string {
	t.Helper()
	resp, err := browser.Get(c.base + "/v1/me")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var me api.Me
	if err := json.NewDecoder(resp.Body).Decode(&me); err != nil {
		t.Fatal(err)
	}
	return me.Role
}
