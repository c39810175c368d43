package basicauth_test

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/websocket"
	"golang.org/x/crypto/bcrypt"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/basicauth"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/schema/blocks"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile/endpoints"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/rollout/configdiff"
)

func hashOf(password string) string {
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	if err != nil {
		panic(err)
	}
	return strings.Replace(string(hash), "$2a$", "$2y$", 1) // as htpasswd writes it
}

// users returns a block in which each password is its user's name and an exclamation mark.
func users(names ...string) string {
	hashes := map[string]string{}
	for _, name := range names {
		hashes[name] = hashOf(name + "!")
	}
	return `{"users": ` + module.JSONText(hashes) + `}`
}

// endpoint calls the same path at its backend. An empty block is none.
func endpoint(path, block string) string {
	if block != "" {
		block = `"auth/basic": ` + block
	}
	return fmt.Sprintf(`{"endpoint": %q, "extra_config": {%s}, "backend": [{"url_pattern": %q}]}`, path, block, strings.TrimSuffix(strings.TrimSuffix(path, "/*"), "__catchall"))
}

func file(host, service string, endpoints ...string) []byte {
	if service != "" {
		service = `"auth/basic": ` + service
	}
	return fmt.Appendf(nil, `{"version": 3, "timeout": "1m", "host": [%q], "extra_config": {%s}, "endpoints": [%s]}`, host, service, strings.Join(endpoints, ","))
}

// gateway is an engine before a backend that names the user whom it sees.
type gateway struct {
	*engine.Engine
	t    *testing.T
	host string
}

func newGateway(t *testing.T) *gateway {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if websocket.IsWebSocketUpgrade(r) {
			if c, err := new(websocket.Upgrader).Upgrade(w, r, nil); err == nil {
				defer c.Close()
				for kind, text, err := c.ReadMessage(); err == nil; kind, text, err = c.ReadMessage() {
					c.WriteMessage(kind, text)
				}
			}
			return
		}
		who, _, _ := r.BasicAuth()
		w.Header().Set("Cache-Control", "public, max-age=600")
		fmt.Fprintf(w, `{"user":%q}`, who)
	}))
	t.Cleanup(backend.Close)
	g := &gateway{Engine: engine.New(engine.Options{Log: testkit.Log(t)}), t: t, host: backend.URL}
	t.Cleanup(func() { g.Close(context.Background()) })
	return g
}

func (g *gateway) apply(service string, endpoints ...string) {
	g.t.Helper()
	if err := g.Apply(g.t.Context(), file(g.host, service, endpoints...), api.RevisionRef{}); err != nil {
		g.t.Fatal(err)
	}
}

// get sends login, which is USER:PASSWORD or empty.
func (g *gateway) get(ctx context.Context, path, login string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodGet, path, nil)
	if who, password, ok := strings.Cut(login, ":"); ok {
		r.SetBasicAuth(who, password)
	}
	g.Handler().ServeHTTP(w, r)
	return w
}

func (g *gateway) want(path, login string, status int) string {
	g.t.Helper()
	w := g.get(g.t.Context(), path, login)
	if challenged := w.Header().Get("WWW-Authenticate") != ""; w.Code != status || challenged != (status == http.StatusUnauthorized) {
		g.t.Errorf("GET %s as %q: got %d with a challenge: %t; want %d", path, login, w.Code, challenged, status)
	}
	return strings.TrimSpace(w.Body.String())
}

func TestUsersAndInheritance(t *testing.T) {
	htpasswd := filepath.Join(t.TempDir(), "htpasswd")
	if err := os.WriteFile(htpasswd, []byte("ann:"+hashOf("a:ä")+"\nbob:"+hashOf("old")), 0o600); err != nil {
		t.Fatal(err)
	}
	g := newGateway(t)
	g.apply(fmt.Sprintf(`{"htpasswd_path": %q, %s`, htpasswd, users("bob")[1:]),
		endpoint("/open", ""), endpoint("/inherits", `{"@comment": "all"}`), endpoint("/own", users("eve")), endpoint("/files/*", `{}`), endpoint("/__catchall", users("eve")))
	for range 2 { // the second time from memory
		for path, logins := range map[string]map[string]int{
			"/open":       {"": 200, "ann:wrong": 200},
			"/inherits":   {"": 401, "ann:a:ä": 200, "ann:a": 401, "ann:": 401, "bob:bob!": 200, "bob:old": 401, "eve:eve!": 401, "nobody:bob!": 401, "Bob:bob!": 401},
			"/own":        {"eve:eve!": 200, "bob:bob!": 401, "nobody:eve!": 401},
			"/files/a/b":  {"": 401, "bob:bob!": 200},
			"/other":      {"": 401, "eve:eve!": 200},
			"/inherits;a": {"eve:eve!": 400}, // the catch-all is no side door for other users
		} {
			for login, status := range logins {
				g.want(path, login, status)
			}
		}
	}
	if err := os.WriteFile(htpasswd, []byte("ann:"+hashOf("new")), 0o600); err != nil {
		t.Fatal(err)
	}
	g.apply(fmt.Sprintf(`{"htpasswd_path": %q}`, htpasswd), endpoint("/inherits", `{}`))
	g.want("/inherits", "ann:a:ä", 401)
	g.want("/inherits", "ann:new", 200)
	g.want("/inherits", "bob:bob!", 401)
}

func TestHashesAreRationed(t *testing.T) {
	g, block := newGateway(t), users("ann", "bob")
	endpoints := []string{endpoint("/a", `{}`), endpoint("/open", ""), `{"timeout": "1ms", ` + endpoint("/hasty", `{}`)[1:]}
	g.apply(block, endpoints...)
	for login, status := range map[string]int{"ann:ann!": 200, "ann:wrong": 401, "nobody:wrong": 401} {
		g.want("/a", login, status)
	}
	release := basicauth.HoldSlots()
	defer release()
	var flood sync.WaitGroup
	for i := range 20 {
		flood.Go(func() { g.want("/a", fmt.Sprint("ann:guess", i), 401) })
	}
	testkit.WaitFor(t, "the flood to wait", func() bool { return basicauth.Lanes() == 2 })
	g.apply(block, endpoints...)
	g.want("/open", "", 200)
	for login, status := range map[string]int{"ann:ann!": 200, "ann:wrong": 401, "nobody:wrong": 401} {
		g.want("/a", login, status) // without a hash, also after a swap
	}
	g.want("/hasty", "bob:wrong", 503)
	g.want("/hasty", "stranger:wrong", 503) // waits like a user
	release()
	g.want("/a", "bob:bob!", 200)
	flood.Wait()
	if basicauth.Lanes() != 0 {
		t.Errorf("%d lanes are left", basicauth.Lanes())
	}
}

func TestCacheKeepsUsersApart(t *testing.T) {
	g := newGateway(t)
	g.apply(users("ann", "bob"), `{"endpoint": "/me", "input_headers": ["Authorization"], "extra_config": {"auth/basic": {}},
"backend": [{"url_pattern": "/", "extra_config": {"qos/http-cache": {}}}]}`)
	for _, who := range []string{"ann", "bob", "ann"} {
		if got := g.want("/me", who+":"+who+"!", 200); !strings.Contains(got, who) {
			t.Errorf("%s got %s", who, got)
		}
	}
	g.want("/me", "", 401)
}

func TestRemovingAUserClosesItsWebSocket(t *testing.T) {
	g := newGateway(t)
	chat := strings.Replace(endpoint("/chat", `{}`), `"auth/basic"`, `"websocket": {"enable_direct_communication": true}, "auth/basic"`, 1)
	g.apply(users("ann", "bob"), chat)
	server := httptest.NewServer(g.Handler())
	defer server.Close()
	dial := func(login string) (*websocket.Conn, error) {
		c, _, err := websocket.DefaultDialer.Dial("ws"+server.URL[4:]+"/chat", http.Header{"Authorization": {"Basic " + base64.StdEncoding.EncodeToString([]byte(login))}})
		if err == nil {
			t.Cleanup(func() { c.Close() })
			c.SetReadDeadline(time.Now().Add(testkit.Timeout))
		}
		return c, err
	}
	ann, errAnn := dial("ann:ann!")
	bob, errBob := dial("bob:bob!")
	if _, err := dial("bob:wrong"); err == nil || errAnn != nil || errBob != nil {
		t.Fatalf("got %v, %v and %v; want only the wrong password to fail", errAnn, errBob, err)
	}
	g.apply(users("ann"), chat)
	if _, _, err := bob.ReadMessage(); !websocket.IsCloseError(err, websocket.ClosePolicyViolation) {
		t.Errorf("the removed user: got %v; want the status for a violated policy", err)
	}
	ann.WriteMessage(websocket.TextMessage, []byte("still here"))
	if _, _, err := ann.ReadMessage(); err != nil {
		t.Errorf("the remaining user: %v", err)
	}
}

func TestFaultsQuoteNoPassword(t *testing.T) {
	htpasswd := filepath.Join(t.TempDir(), "htpasswd")
	if err := os.WriteFile(htpasswd, []byte("ann:s3cret"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, block := range []string{
		`{}`, `"ann:s3cret"`, `{"ann": "s3cret"}`, `{"users": ["ann:s3cret"]}`, `{"users": {"ann": "s3cret"}}`, `{"users": {"ann:s3cret": ""}}`,
		`{"users": {"ann": {"password": "s3cret"}}}`, `{"users": {"ann": "$apr1$s3cret$0123456789012345678901"}}`,
		fmt.Sprintf(`{"htpasswd_path": %q}`, htpasswd), fmt.Sprintf(`{"htpasswd_path": %q}`, htpasswd+".missing"),
	} {
		source, err := krakendfile.NewSource("", file("http://127.0.0.1:10", "", endpoint("/a", block)))
		if err != nil {
			t.Fatal(err)
		}
		faults, warnings := engine.Inspect(t.Context(), source, true)
		if said := module.JSONText(append(faults, warnings...)); len(faults) != 1 || strings.Contains(said, "s3cret") {
			t.Errorf("%s: got %s; want one fault without the password", block, said)
		}
	}
	raw := file("http://127.0.0.1:10", `{"htpasswd_path": "/on/each/node", "users": {"@comment": "ops", "ann": "${env:HASH}"}}`, endpoint("/a", `{}`))
	source, err := krakendfile.NewSource("", raw)
	if err != nil {
		t.Fatal(err)
	}
	if faults, _ := engine.Inspect(t.Context(), source, false); faults != nil {
		t.Errorf("a revision with a file and a reference: %v", faults)
	}
}

// None of these knows of the module but by its descriptor.
func TestTheRestOfTheProduct(t *testing.T) {
	before, after := file("http://a", users("ann"), endpoint("/a", users("bob"))), file("http://a", users("ann"), endpoint("/a", users("bob")))
	changed, service, err := configdiff.Of(before, after).JSON()
	if diff := module.JSONText([]any{changed, service}) + configdiff.Lines(string(before), string(after)); err != nil || len(changed) != 1 || len(service) != 1 || strings.Contains(diff, "$2y$") {
		t.Errorf("the diff of new hashes: got %s, %v; want two changes without a hash", diff, err)
	}
	if all, err := endpoints.Summaries(after); err != nil || all[0].Access != "password" {
		t.Errorf("the summary: got %+v, %v", all, err)
	}
	if !blocks.Rejects(reason.CredentialsMissing) {
		t.Error("a rollout that expects authentication does not excuse a missing password")
	}
	source, _ := krakendfile.NewSource("", after)
	if choice := engine.PathChoices(source)[0]; choice.PreventedBy != nil {
		t.Errorf("the fast path is prevented by %v", choice.PreventedBy)
	}
}

func FuzzHtpasswd(f *testing.F) {
	hash := hashOf("a")
	utf16 := []byte{0xff, 0xfe}
	for _, c := range []byte("ann:" + hash + "\r\n") {
		utf16 = append(utf16, c, 0)
	}
	for _, text := range []string{
		"ann:" + hash, "\ufeffann:" + hash + "\r\n\r\n", "# ops\n\n  ann:" + hash + " \n", "ann:" + hash + ":Ann Lee\nann:" + hashOf("b"), "ann:" + hash + " # ops", string(utf16),
	} {
		if got, badLine := basicauth.ParseHtpasswd([]byte(text)); badLine != 0 || len(got) != 1 || got["ann"] != hash {
			f.Errorf("%q: got %v, and the bad line %d", text, got, badLine)
		}
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		hashes, _ := basicauth.ParseHtpasswd(text)
		for who, hash := range hashes {
			if _, err := bcrypt.Cost([]byte(hash)); err != nil || who == "" {
				t.Errorf("%q has the user %q with %q: %v", text, who, hash, err)
			}
		}
	})
}
