package engine

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// chatBackend greets with what its handshake had, and then echoes.
func chatBackend(t *testing.T) string {
	up := websocket.Upgrader{Subprotocols: []string{"v3", "v2", "v1"}, CheckOrigin: func(*http.Request) bool { return true }}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/rooms/closed":
			http.Error(w, "closed", http.StatusForbidden)
			return
		case "/rooms/plain":
			return
		}
		c, err := up.Upgrade(w, r, http.Header{"Set-Cookie": {"seat=1"}})
		if err != nil {
			t.Error(err)
			return
		}
		defer c.Close()
		kind, message := websocket.TextMessage, fmt.Appendf(nil, "%s %s%s", r.RequestURI, r.Header.Get("X-Tenant"), r.Header.Get("X-Secret"))
		for err == nil && c.WriteMessage(kind, message) == nil {
			kind, message, err = c.ReadMessage()
		}
	}))
	t.Cleanup(s.Close)
	return "ws" + strings.TrimPrefix(s.URL, "http")
}

func chatEndpoint(path, host, blocks string) string {
	return fmt.Sprintf(`{"endpoint": %q, "input_query_strings": ["q"], "backend": [%s], "extra_config": {%s
		"websocket": {"enable_direct_communication": true, "input_headers": ["x-tenant"], "subprotocols": ["v1", "v2"]}}}`,
		path, at(host, "/rooms", `"disable_host_sanitize": true`), blocks)
}

// connect returns a WebSocket, or the status of a refused handshake.
func connect(t *testing.T, url string, header http.Header) (*websocket.Conn, *http.Response) {
	t.Helper()
	c, resp, err := (&websocket.Dialer{Subprotocols: []string{"v3", "v2", "v1"}}).Dial("ws"+strings.TrimPrefix(url, "http"), header)
	if resp == nil {
		t.Fatal(err)
	}
	if c != nil {
		c.SetReadDeadline(time.Now().Add(testkit.Timeout))
		t.Cleanup(func() { c.Close() })
	}
	return c, resp
}

func wantMessage(t *testing.T, c *websocket.Conn, want string) {
	t.Helper()
	if _, got, err := c.ReadMessage(); err != nil || string(got) != want {
		t.Fatalf("got the message %q, %v; want %q", got, err, want)
	}
}

func TestWebSocketSurvivesASwapAndClosesAtADrain(t *testing.T) {
	s := newSink(t)
	tel := newTelemetry(t, s, 1)
	e := newEngineWith(t, conf(chatEndpoint("/chat/*", chatBackend(t), "")), tel)
	srv, url := serve(t, e, ServerSettings{})
	c, resp := connect(t, url+"/chat/a?q=1&r=2", http.Header{"X-Tenant": {"acme"}, "X-Secret": {"s3cret"}})
	if c == nil || c.Subprotocol() != "v2" || resp.Header.Get("Set-Cookie") != "seat=1" {
		t.Fatalf("got %s with %v; want 101 with v2 and the backend's cookie", resp.Status, resp.Header)
	}
	wantMessage(t, c, "/rooms/a?q=1 acme")

	// The open socket holds neither its request nor its generation.
	first := e.current.Load()
	if err := e.Apply(t.Context(), conf(), ref(2)); err != nil {
		t.Fatal(err)
	}
	testkit.Receive(t, first.released)
	flush(t, tel)
	if got, want := s.requests(t), []string{"GET /chat/* 101: 1"}; !slices.Equal(got, want) || srv.Connections() != 1 {
		t.Errorf("got the requests %q and %d connections; want %q and 1", got, srv.Connections(), want)
	}
	c.WriteMessage(websocket.TextMessage, []byte("still there"))
	wantMessage(t, c, "still there")

	drained := make(chan error)
	go func() { drained <- srv.Drain(context.Background()) }()
	if _, _, err := c.ReadMessage(); !websocket.IsCloseError(err, websocket.CloseGoingAway) {
		t.Errorf("at the drain: got %v; want the status 1001", err)
	}
	if err := testkit.Receive(t, drained); err != nil || srv.Connections() != 0 {
		t.Errorf("Drain: %v, with %d connections left", err, srv.Connections())
	}
}

func TestWebSocketHandshakes(t *testing.T) {
	host := chatBackend(t)
	endpoints := strings.Join([]string{
		chatEndpoint("/chat/*", host, ""),
		chatEndpoint("/dead", "ws://"+testkit.FreeAddr(t), ""),
		chatEndpoint("/once", host, `"qos/ratelimit/router": {"client_max_rate": 1, "every": "24h", "strategy": "ip"},`),
		chatEndpoint("/private", host, `"auth/validator": {"alg": "HS256", "disable_jwk_security": true, "jwk_url": "http://127.0.0.1:10"},`),
	}, ",")
	const app, other = "https://app.example", "https://other.example"
	type handshake struct {
		path, origin, cookie string
		status               int
	}
	for service, handshakes := range map[string][]handshake{
		``: {
			{path: "/chat/closed", status: 403}, {path: "/chat/plain", status: 500}, {path: "/dead", status: 500},
			{path: "/once", status: 101}, {path: "/once", status: 429}, {path: "/private", status: 401},
			{"/chat/a", other, "", 101}, {"/chat/a", other, "id=1", 403}, {"/chat/a", "self", "id=1", 101},
		},
		`"security/cors": {"allow_origins": ["` + app + `"]}`:                            {{"/chat/a", app, "", 101}, {"/chat/a", app, "id=1", 403}, {"/chat/a", other, "", 403}},
		`"security/cors": {"allow_origins": ["` + app + `"], "allow_credentials": true}`: {{"/chat/a", app, "id=1", 101}, {"/chat/a", other, "id=1", 403}},
		`"router": {"@memory_limits": {"connections": 2}}`:                               {{path: "/chat/a", status: 101}, {path: "/chat/a", status: 101}, {path: "/chat/a", status: 503}},
	} {
		e := newEngine(t, fmt.Appendf(nil, `{"version": 3, "timeout": "1m", "extra_config": {%s}, "endpoints": [%s]}`, service, endpoints))
		_, url := serve(t, e, ServerSettings{})
		var open []*websocket.Conn
		for _, h := range handshakes {
			c, resp := connect(t, url+h.path, http.Header{"Origin": {strings.Replace(h.origin, "self", url, 1)}, "Cookie": {h.cookie}})
			if resp.StatusCode != h.status {
				t.Errorf("{%s}: %+v: got %d", service, h, resp.StatusCode)
			}
			if c != nil {
				open = append(open, c)
			}
		}
		for _, c := range open {
			c.Close()
		}
		testkit.WaitFor(t, "all sessions to end", func() bool { return e.sockets.Len() == 0 })
	}
}
