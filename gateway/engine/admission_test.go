package engine

import (
	"fmt"
	"io"
	"net/http"
	"net/rpc"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/gorilla/websocket"
	bloomrpc "github.com/krakend/bloomfilter/v2/rpc"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func keyFile(t *testing.T, secret string) string {
	file := filepath.Join(t.TempDir(), "keys.json")
	if err := os.WriteFile(file, []byte(keySetOf(secret)), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func validatorBlock(file, more string) string {
	return fmt.Sprintf(`"auth/validator": {%s "alg": "HS256", "disable_jwk_security": true, "jwk_local_path": %q},`, more, file)
}

func serviceWith(blocks string, endpoints ...string) []byte {
	return fmt.Appendf(nil, `{"version": 3, "timeout": "1m", "extra_config": {%s}, "endpoints": [%s]}`, blocks, strings.Join(endpoints, ","))
}

// openChat returns a WebSocket that has read its greeting.
func openChat(t *testing.T, url string, header http.Header) *websocket.Conn {
	t.Helper()
	c, resp := connect(t, url, header)
	if c == nil {
		t.Fatalf("the handshake got %s", resp.Status)
	}
	if _, _, err := c.ReadMessage(); err != nil {
		t.Fatal(err)
	}
	return c
}

// wantSocket checks that c still echoes, or else that it is closed with 1008 without an echo.
func wantSocket(t *testing.T, who string, c *websocket.Conn, open bool) {
	t.Helper()
	c.WriteMessage(websocket.TextMessage, []byte("hello"))
	if _, _, err := c.ReadMessage(); open && err != nil || !open && !websocket.IsCloseError(err, websocket.ClosePolicyViolation) {
		t.Errorf("%s: got the error %v; want it open: %t", who, err, open)
	}
}

func TestRevocationClosesWebSockets(t *testing.T) {
	host, port := chatBackend(t), testkit.FreePort(t)
	service := fmt.Sprintf(`"auth/api-keys": {"identifier": "X-Key", "keys": [{"key": "alice"}, {"key": "bob"}]},
		"auth/revoker": {"N": 100, "P": 1e-9, "hash_name": "optimal", "TTL": 3600, "port": %d, "token_keys": ["jti"]}`, port)
	raw := serviceWith(service, chatEndpoint("/chat", host, `"auth/api-keys": {},`+validatorBlock(keyFile(t, "secret"), "")))
	listed := func(c api.Credential) func(*testing.T, *Engine) {
		return func(_ *testing.T, e *Engine) { e.shared.credentials.Update([]api.Credential{c}) }
	}
	claim := func(name, value string) func(*testing.T, *Engine) {
		return listed(api.Credential{Kind: api.CredentialToken, Field: name, Value: value, Revoked: true, Expires: time.Now().Unix() + 3600})
	}
	for name, revoke := range map[string]func(*testing.T, *Engine){
		"jti":          claim("jti", "alice"),
		"nested claim": claim("org.id", "alice"),
		"key":          listed(api.Credential{Kind: api.CredentialKey, Value: credentials.Digest("alice"), Revoked: true, Key: &api.KeyDetails{}}),
		"port": func(t *testing.T, _ *Engine) {
			var client *rpc.Client
			testkit.WaitFor(t, "the port", func() (err error) { client, err = rpc.Dial("tcp", fmt.Sprint("127.0.0.1:", port)); return err })
			defer client.Close()
			if err := client.Call("BloomfilterRPC.Add", bloomrpc.AddInput{Elems: [][]byte{[]byte("jti-alice")}}, new(bloomrpc.AddOutput)); err != nil {
				t.Fatal(err)
			}
		},
	} {
		for when, before := range map[string]func(*testing.T, *Engine){
			"at once":              func(*testing.T, *Engine) {},
			"after a swap":         func(t *testing.T, e *Engine) { swapTo(t, e, raw) },
			"without its endpoint": func(t *testing.T, e *Engine) { swapTo(t, e, serviceWith(service)) },
			"in a drain":           func(_ *testing.T, e *Engine) { e.draining.Store(true) },
		} {
			t.Run(name+" "+when, func(t *testing.T) {
				e := newEngine(t, raw)
				_, url := serve(t, e, ServerSettings{})
				open := func(user string) *websocket.Conn {
					token := signWithSecret(t, "secret", jwt.MapClaims{"jti": user, "org": map[string]any{"id": user}})
					return openChat(t, url+"/chat", http.Header{"X-Key": {user}, "Authorization": {"Bearer " + token}})
				}
				alice, bob := open("alice"), open("bob")
				before(t, e)
				revoke(t, e)
				e.recheckSockets()
				wantSocket(t, "alice", alice, false)
				wantSocket(t, "bob", bob, true)
			})
		}
	}
}

func TestChangedChecksCloseWebSockets(t *testing.T) {
	host, keys := chatBackend(t), keyFile(t, "secret")
	const bothKeys = `"auth/api-keys": {"identifier": "X-Key", "keys": [{"key": "admin", "roles": ["admin"]}, {"key": "guest"}]}`
	const limits = `"auth/api-keys": {"client_max_rate": 0.0001}, "qos/ratelimit/router": {"max_rate": 2, "capacity": 2, "every": "24h"},`
	chat := func(blocks string) string { return chatEndpoint("/chat/*", host, blocks) }
	withBackend := func(endpoint, blocks string) string {
		return strings.Replace(endpoint, `"disable_host_sanitize"`, `"extra_config": {`+blocks+`}, "disable_host_sanitize"`, 1)
	}
	limited := func(blocks string) string {
		return withBackend(chat(limits+blocks), `"qos/ratelimit/proxy": {"max_rate": 2, "capacity": 2, "every": "24h"}`)
	}
	const isAdmin = `"validation/cel": [{"check_expr": "req_headers['X-Tenant'][0] == 'admin'"}]`
	anonymous, adminOnly := conf(chat("")), validatorBlock(keys, `"roles_key": "roles", "roles": ["admin"],`)
	catchAll := fmt.Sprintf(`{"endpoint": "/__catchall", "backend": [%s], "extra_config": {"websocket": {"enable_direct_communication": true}}}`,
		at(strings.Replace(host, "ws", "http", 1), "/"))
	for _, tt := range []struct {
		name          string
		before, after []byte
		admin, guest  bool // stays open
	}{
		{"no change", anonymous, anonymous, true, true},
		{"the endpoint is removed", anonymous, conf(), true, true},
		{"a check that both pass", anonymous, conf(chat(validatorBlock(keys, ""))), true, true},
		{"a check is dropped", serviceWith(bothKeys, chat(`"auth/api-keys": {},`)), anonymous, true, true},
		{"used-up limits", serviceWith(bothKeys, limited("")), serviceWith(bothKeys, limited(validatorBlock(keys, ""))), true, true},
		{"a role of the token", conf(chat(validatorBlock(keys, ""))), conf(chat(adminOnly)), true, false},
		{"another signing key", conf(chat(validatorBlock(keys, ""))), conf(chat(validatorBlock(keyFile(t, "other"), ""))), false, false},
		{"a role of the key", anonymous, serviceWith(bothKeys, chat(`"auth/api-keys": {"roles": ["admin"]},`)), true, false},
		{"a key is removed", serviceWith(bothKeys, chat(`"auth/api-keys": {},`)), serviceWith(strings.Replace(bothKeys, "guest", "next", 1), chat(`"auth/api-keys": {},`)), true, false},
		{"a key is removed with its endpoint", serviceWith(bothKeys, chat(`"auth/api-keys": {},`)), serviceWith(strings.Replace(bothKeys, "guest", "next", 1)), true, false},
		{"a condition", anonymous, conf(chat(isAdmin + ",")), true, false},
		{"a condition of the backend", anonymous, conf(withBackend(chat(""), isAdmin)), true, false},
		{"a script", anonymous, conf(chat(`"modifier/lua-endpoint": {"pre": "if ctx.load():headers('X-Key') ~= 'admin' then custom_error('no', 403) end"},`)), true, false},
		{"a bot", anonymous, serviceWith(`"security/bot-detector": {"deny": ["guest"]}`, chat("")), true, false},
		{"an origin", anonymous, serviceWith(`"security/cors": {"allow_origins": ["https://admin"]}`, chat("")), true, false},
		{"a host", anonymous, serviceWith(`"security/http": {"allowed_hosts": ["elsewhere"]}`, chat("")), false, false},
		{"an endpoint takes another spelling of the path", conf(catchAll), conf(catchAll, chatEndpoint("/Chat/a/", host, adminOnly)), false, false},
		{"an endpoint takes the path from the catch-all", conf(catchAll),
			conf(catchAll, fmt.Sprintf(`{"endpoint": "/chat/a", "extra_config": {%s "@": 1}, "backend": [%s]}`, adminOnly, at("http://127.0.0.1:10", "/"))), true, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			e := newEngine(t, tt.before)
			_, url := serve(t, e, ServerSettings{})
			open := func(user string) *websocket.Conn {
				token := signWithSecret(t, "secret", jwt.MapClaims{"roles": []string{user}})
				return openChat(t, url+"/chat/a", http.Header{"X-Key": {user}, "X-Tenant": {user}, "User-Agent": {user}, "Origin": {"https://" + user}, "Authorization": {"Bearer " + token}})
			}
			admin, guest := open("admin"), open("guest")
			swapTo(t, e, tt.after)
			awaitRechecks(t, e)
			wantSocket(t, "admin", admin, tt.admin)
			wantSocket(t, "guest", guest, tt.guest)
		})
	}
}

// awaitRechecks returns when the rechecks that a swap has started are over.
func awaitRechecks(t *testing.T, e *Engine) {
	t.Helper()
	testkit.WaitFor(t, "the rechecks", func() bool {
		e.rechecking.Lock()
		defer e.rechecking.Unlock()
		for _, s := range e.sockets.Sessions() {
			if s.Admission().(*request.LastHandshake).Load().Generation != e.current.Load().active {
				return false
			}
		}
		return true
	})
}

func TestRecheckOfAWebSocket(t *testing.T) {
	host, keys := chatBackend(t), keyFile(t, "secret")
	var tickets atomic.Int32
	ticket := fmt.Sprintf(`"modifier/lua-endpoint": {"pre": "http_response.new('%s'):close()"},`, serverFor(t, func(http.ResponseWriter, *http.Request) { tickets.Add(1) }))
	e := newEngine(t, conf(chatEndpoint("/chat", host, ticket)))
	_, url := serve(t, e, ServerSettings{})
	open := func(user, padding string) *websocket.Conn {
		token := signWithSecret(t, "secret", jwt.MapClaims{"sub": user, "exp": time.Now().Unix() - 60})
		return openChat(t, url+"/chat", http.Header{"Authorization": {"Bearer " + token}, "X-Padding": {padding}})
	}
	swap := func(endpoints ...string) {
		swapTo(t, e, conf(endpoints...))
		awaitRechecks(t, e)
	}
	alice, bob := open("alice", ""), open("bob", "")
	swap(chatEndpoint("/chat", host, ticket), chatEndpoint("/other", host, ""))
	if tickets.Load() != 2 {
		t.Errorf("after the change of another endpoint: the script ran %d times; want 2", tickets.Load())
	}

	// The tokens have expired, but had not at the handshakes.
	for _, s := range e.sockets.Sessions() {
		h := new(*s.Admission().(*request.LastHandshake).Load())
		h.At = h.At.Add(-time.Hour)
		s.Admission().(*request.LastHandshake).Store(h)
	}
	large := open("large", strings.Repeat("x", request.MaxKeptHandshake))
	checked := chatEndpoint("/chat", host, validatorBlock(keys, ""))
	swap(checked)
	wantSocket(t, "an expired token", alice, true)
	wantSocket(t, "a handshake that was not kept", large, false)

	e.shared.credentials.Update([]api.Credential{{Kind: api.CredentialToken, Field: "sub", Value: "alice", Revoked: true}})
	wantSocket(t, "a revoked token that only the recheck has read", alice, false)
	wantSocket(t, "another token", bob, true)

	if err := os.WriteFile(keys, []byte(keySetOf("other")), 0o600); err != nil {
		t.Fatal(err)
	}
	swap(checked)
	wantSocket(t, "after a change of the key file", bob, false)
}

// A handshake that has passed its checks may be held up by a script before it has a session.
func TestWebSocketThatOpensDuringAChange(t *testing.T) {
	host := chatBackend(t)
	const keys = `"auth/api-keys": {"keys": [{"key": "alice"}]}`
	for name, change := range map[string]func(*Engine){
		"revocation": func(e *Engine) {
			e.shared.credentials.Update([]api.Credential{{Kind: api.CredentialKey, Value: credentials.Digest("alice"), Revoked: true, Key: &api.KeyDetails{}}})
		},
		"swap": func(e *Engine) {
			if err := e.Apply(t.Context(), serviceWith(keys, chatEndpoint("/chat", host, `"auth/api-keys": {"roles": ["admin"]},`)), ref(2)); err != nil {
				t.Error(err)
			}
		},
	} {
		engines := make(chan *Engine, 1)
		script := fmt.Sprintf(`"auth/api-keys": {}, "modifier/lua-endpoint": {"pre": "http_response.new('%s'):close()"},`, serverFor(t, func(http.ResponseWriter, *http.Request) { change(<-engines) }))
		e := newEngine(t, serviceWith(keys, chatEndpoint("/chat", host, script)))
		engines <- e
		_, url := serve(t, e, ServerSettings{})
		c, _ := connect(t, url+"/chat", http.Header{"Authorization": {"alice"}})
		var err error
		for err == nil {
			_, _, err = c.ReadMessage()
		}
		if !websocket.IsCloseError(err, websocket.ClosePolicyViolation) {
			t.Errorf("%s: got %v; want the status 1008", name, err)
		}
	}
}

func TestPlainRequestsToAWebSocketEndpoint(t *testing.T) {
	backend := serverFor(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, "%s %s %s", r.Method, r.RequestURI, body)
	})
	socket := func(path, query string) string {
		return fmt.Sprintf(`{"endpoint": %q, "input_query_strings": [%q], "backend": [%s], "extra_config": {"auth/api-keys": {}, "websocket": {"enable_direct_communication": true}}}`,
			path, query, at(strings.Replace(backend, "http", "ws", 1), "/ws/", `"disable_host_sanitize": true`))
	}
	e := newEngine(t, serviceWith(`"auth/api-keys": {"keys": [{"key": "alice"}]}`,
		socket("/socket.io/", "*"), socket("/named/*", "EIO"), socket("/chat", "*"), socket("/own/socket.io/*", "*"),
		fmt.Sprintf(`{"endpoint": "/own/socket.io/post", "method": "POST", "output_encoding": "no-op", "backend": [%s]}`, at(backend, "/own"))))
	f := func(method, target, key string, status int, want string, header ...string) {
		t.Helper()
		body := map[string]string{"POST": "40"}[method]
		if w := callEngine(e, method, target, body, append(header, "Authorization", key)...); w.Code != status || status == 200 && w.Body.String() != want {
			t.Errorf("%s %s with the key %q: got %d %s; want %d %s", method, target, key, w.Code, w.Body, status, want)
		}
	}
	f("GET", "/socket.io/?EIO=4", "alice", 200, "GET /ws/?EIO=4 ")
	f("POST", "/socket.io/?EIO=4", "alice", 200, "POST /ws/?EIO=4 40")
	f("GET", "/socket.io/?EIO=4", "mallory", 401, "")
	f("POST", "/socket.io/?EIO=4", "mallory", 401, "")
	f("POST", "/named/a?EIO=4", "alice", 200, "POST /ws/a?EIO=4 40")
	f("GET", "/chat", "alice", 200, "GET /ws/ ")
	f("POST", "/chat", "alice", 405, "")
	f("POST", "/own/socket.io/post", "", 200, "POST /own 40")
	f("GET", "/chat", "alice", 426, "", "Upgrade", "websocket", "Sec-WebSocket-Version", "8")
}
