package engine

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/gorilla/websocket"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// A routeKind is an endpoint that takes GET /account/7.
type routeKind struct {
	name, endpoint, pattern, keys, block string
}

var routeKinds = []routeKind{
	{"decoded", "/account/7", "/account/7", `"output_encoding": "json"`, ""},
	{"parameter", "/account/{id}", "/account/{id}", `"output_encoding": "no-op"`, ""},
	{"wildcard", "/account/*", "/account", `"output_encoding": "no-op"`, ""},
	{"catch-all", "/__catchall", "/", `"output_encoding": "no-op"`, ""},
	{"WebSocket", "/account/{id}", "/account/{id}", `"output_encoding": "no-op"`, `, "websocket": {"enable_direct_communication": true}`},
}

// A feature is what stands beside a login and a route.
type feature struct {
	name         string
	cache, hosts bool
	limit        specimen
	beside       string // another endpoint, which is open
}

var features = []feature{
	{name: "alone"},
	{name: "cache", cache: true},
	{name: "failover", hosts: true},
	{name: "catch-all", beside: `{"endpoint": "/__catchall", "backend": [{"url_pattern": "/", "extra_config": {"qos/http-cache": {"shared": true}}}]}`},
	{name: "wildcard", beside: `{"endpoint": "/open/*", "output_encoding": "no-op", "backend": [{"url_pattern": "/", "extra_config": {"qos/http-cache": {"shared": true}}}]}`},
	{name: "all", cache: true, hosts: true, limit: specimen{Limits: "each", Endpoint: jsonObject{"qos/ratelimit/router": jsonObject{
		"client_max_rate": pairQuota, "client_capacity": pairQuota, "every": "24h", "strategy": "header", "key": "X-Who",
	}}}},
}

// accounts responds with the account of whoever X-Who names, and lets caches keep it.
func accounts(w http.ResponseWriter, r *http.Request) {
	user, _, _ := r.BasicAuth()
	account := fmt.Appendf(nil, `{"of":%q}`, cmp.Or(user, r.Header.Get("X-Who")))
	if !websocket.IsWebSocketUpgrade(r) {
		w.Header().Set("Cache-Control", "public, max-age=600")
		w.Write(account)
	} else if c, err := new(websocket.Upgrader).Upgrade(w, r, nil); err == nil {
		defer c.Close()
		c.WriteMessage(websocket.TextMessage, account)
		c.ReadMessage()
	}
}

// TestFeaturesInPairs covers each pair of a login, a kind of route and a feature.
func TestFeaturesInPairs(t *testing.T) {
	playCombinations(t, coversPairs)
}

// coversPairs chooses a third of the combinations, in which each two indexes still meet.
func coversPairs(login, kind, feature int) bool { return (login+kind+feature)%3 == 0 }

// playCombinations runs logins with kinds of routes and features, as chosen by their indexes. No
// caller may get past a check, or see the response for another.
func playCombinations(t *testing.T, chosen func(login, kind, feature int) bool) {
	first, second := httptest.NewServer(http.HandlerFunc(accounts)), httptest.NewServer(http.HandlerFunc(accounts))
	t.Cleanup(first.Close)
	t.Cleanup(second.Close)
	dead := refusingHost(t)
	lab, features := newLab(t), slices.Clone(features)
	if _, err := exec.LookPath("redis-server"); err == nil {
		lab["$REDIS"] = testkit.StartRedis(t).Addr
	}
	for _, s := range specimens(t, func(s specimen) bool { return s.Limits != "" }) {
		features = append(features, feature{name: s.Name, limit: s})
	}
	for i, l := range specimens(t, specimen.isLogin) {
		t.Run(l.Name+"/files", func(t *testing.T) { playFiles(t, lab, l) })
		for j, kind := range routeKinds {
			for k, f := range features {
				if !chosen(i, j, k) || f.beside != "" && kind.name == "catch-all" {
					continue
				}
				t.Run(l.Name+"/"+kind.name+"/"+f.name, func(t *testing.T) {
					hosts := []string{first.URL}
					if f.hosts {
						hosts = []string{dead, first.URL, second.URL}
					}
					_, base := serve(t, newEngine(t, pairConfig(t, lab, l, kind, f, hosts)), ServerSettings{})
					playCallers(t, base, l, kind, f)
				})
			}
		}
	}
}

// pairQuota is how many requests a limit allows each caller.
const pairQuota = 3

func pairConfig(t *testing.T, lab lab, l specimen, kind routeKind, f feature, hosts []string) []byte {
	var own specimen
	if err := json.Unmarshal([]byte("{"+strings.TrimPrefix(kind.block, ",")+"}"), &own.Endpoint); err != nil {
		t.Fatal(err)
	}
	if (f.cache || f.beside != "") && kind.name != "WebSocket" { // which can have no cache
		own.Backend = jsonObject{"qos/http-cache": jsonObject{"shared": true}}
	}
	endpoint := fmt.Sprintf(`{"endpoint": %q, %s, "input_headers": ["X-Who"], "extra_config": $ENDPOINT, "backend": [{"url_pattern": %q, "extra_config": $BACKEND}]}`,
		kind.endpoint, kind.keys, kind.pattern)
	raw := lab.config(t, strings.TrimSuffix(endpoint+","+f.beside, ","), l, own, f.limit)
	if strings.Contains(l.Header, "$BASIC") {
		raw = bytes.ReplaceAll(raw, []byte("X-Who"), []byte("Authorization"))
	}
	return bytes.Replace(raw, []byte(lab["$PROVIDER"]), []byte(strings.Join(hosts, `", "`)), 1)
}

// playFiles guards a part of a folder that is also served to everybody, by its name or by a link.
func playFiles(t *testing.T, lab lab, l specimen) {
	dir := t.TempDir()
	site := fstest.MapFS{
		"www/private/a.txt": {}, "www/private-info.txt": {}, "www/sub/index.html": {},
		"current": {Mode: fs.ModeSymlink, Data: []byte("www")}, "www/alias": {Mode: fs.ModeSymlink, Data: []byte("private")},
	}
	if err := os.CopyFS(dir, site); err != nil {
		t.Fatal(err)
	}
	guarded := strings.ReplaceAll(passing("/staff/*", "/private")+","+passing("/page", "/sub/index.html"), "$BACKEND", `{"backend/static-filesystem": {"path": "`+dir+`/www"}}`)
	for _, s := range specimens(t, func(s specimen) bool { return s.Files }) {
		for _, lab["$FOLDER"] = range []string{dir + "/www", dir + "/current"} {
			e := newEngine(t, lab.config(t, guarded+","+strings.Replace(passing("/open/*", "/"), "$ENDPOINT", "{}", 1), l, s))
			for request, served := range map[string]bool{
				"alice /staff/a.txt": true, "alice /page": true, " /open/private-info.txt": true, "mallory /staff/a.txt": false,
				" /open/private/a.txt": false, " /open/%70rivate/a.txt": false, " /open/alias/a.txt": false, " /open/sub/": false, " /open/sub/index.html": false,
			} {
				caller, path, _ := strings.Cut(request, " ")
				if got := l.get(t, e, caller, path).Code; (got == http.StatusOK) != served {
					t.Errorf("%s in %s: %q got %d", s.Name, lab["$FOLDER"], request, got)
				}
			}
		}
	}
}

func playCallers(t *testing.T, base string, l specimen, kind routeKind, f feature) {
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	// ask returns the account that a caller gets who claims to be alice, or else the status.
	ask := func(caller, method, path string) string {
		t.Helper()
		r, err := http.NewRequest(method, base+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("X-Who", "alice")
		if caller != "" {
			l.present(t, r, caller)
		}
		if kind.name == "WebSocket" && method == http.MethodGet && path == "/account/7" {
			c, resp := connect(t, r.URL.String(), r.Header)
			if c == nil {
				return fmt.Sprint(resp.StatusCode)
			}
			defer c.Close()
			_, account, _ := c.ReadMessage()
			return string(account)
		}
		resp, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		account, _ := io.ReadAll(resp.Body)
		if resp.StatusCode == http.StatusOK {
			return strings.TrimSpace(string(account))
		}
		return fmt.Sprint(resp.StatusCode)
	}
	want := func(caller, result string) {
		t.Helper()
		if got := ask(caller, http.MethodGet, "/account/7"); got != result {
			t.Errorf("%q got %s; want %s", caller, got, result)
		}
	}
	for range pairQuota {
		want("alice", `{"of":"alice"}`)
		want("", "401")
		want("mallory", "401")
	}
	if f.limit.Limits == "each" {
		want("alice", "429")
	}
	for range pairQuota {
		want("bob", `{"of":"bob"}`)
	}
	if f.limit.Limits == "all" {
		want("bob", "500")
	}
	requests := []string{"get /account/7", "HEAD /account/7", "GET /Account/7", "GET /account;a/7", "GET //account/7/"}
	if f.name == "wildcard" {
		requests = append(requests, "GET /open/account/7")
	}
	for _, request := range requests {
		method, path, _ := strings.Cut(request, " ")
		if got := ask("", method, path); got < "400" || got > "405" {
			t.Errorf("%s without a credential: got %q; want a refusal", request, got)
		}
	}
}
