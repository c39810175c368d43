//go:build e2e

package e2e

import (
	"encoding/base64"
	"fmt"
	"math"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// A scene is an incident, or a healthy situation that resembles one.
type scene struct {
	name string
	// want matches the line that names the incident. A healthy scene has none, and gets no line.
	want string
	// setUp starts backends and nodes and adds clients. It returns what begins the scene.
	setUp func(s *stage) (begin func())
}

// usualRate is the requests per second of most clients.
const usualRate = 3

// serveOrders sets up one node with the endpoint /orders, its backend and a client. change may edit
// the endpoint.
func serveOrders(s *stage, change func(e object)) (*drillBackend, *drillClient) {
	b := s.backend()
	e := drillEndpoint("/orders", b.URL)
	if change != nil {
		change(e)
	}
	s.node(drillConfig(e))
	return b, s.client("/orders", usualRate)
}

// backendTurns is a scene in which the backend of /orders gets another handler.
func backendTurns(h http.HandlerFunc, change func(e object)) func(*stage) func() {
	return func(s *stage) func() {
		b, _ := serveOrders(s, change)
		return func() { b.set(h) }
	}
}

func withoutEncoding(e object) { e["output_encoding"] = "no-op" }

var drillSecret = []byte("0123456789abcdef0123456789abcdef")

func keySet(id string) http.HandlerFunc {
	return respondWith(fmt.Sprintf(`{"keys": [{"kty": "oct", "alg": "HS256", "kid": %q, "k": %q}]}`, id, base64.RawURLEncoding.EncodeToString(drillSecret)))
}

// serveProtected sets up one node whose endpoints need a token, and a client with one for each.
func serveProtected(s *stage, paths ...string) (keys *drillBackend) {
	token := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"sub": "17", "exp": time.Now().Add(time.Hour).Unix()})
	token.Header["kid"] = "old"
	signed, err := token.SignedString(drillSecret)
	if err != nil {
		s.c.t.Fatal(err)
	}
	b, keys := s.backend(), s.backend()
	keys.set(keySet("old"))
	var endpoints []object
	for _, path := range paths {
		e := drillEndpoint(path, b.URL)
		e["extra_config"] = object{"auth/validator": object{"alg": "HS256", "jwk_url": keys.URL, "disable_jwk_security": true, "cache": true, "cache_duration": 1}}
		endpoints = append(endpoints, e)
		s.client(path, 2).token = signed
	}
	s.node(drillConfig(endpoints...))
	return keys
}

var fourPaths = []string{"/account", "/cart", "/orders", "/search"}

var scenes = []scene{
	{"key-rotation", `and 3 more endpoints.* rejected.* \(since .*\): unknown signing key\..* No rollout`, func(s *stage) func() {
		keys := serveProtected(s, fourPaths...)
		return func() { keys.set(keySet("new")) }
	}},
	{"script-error", `GET /orders.* fail.* \(since .*\): script error`, backendTurns(respondWith(`{"id": 1}`), func(e object) {
		e["extra_config"] = object{"modifier/lua-proxy": object{"post": "local d = response.load():data(); d:set('gross', d:get('price'):get('net') * 1.2)"}}
	})},
	{"refused", `requests to 4 endpoints.* fail.* \(since .*\): connection refused \(backend 127`, func(s *stage) func() {
		b := s.backend()
		var endpoints []object
		for _, path := range fourPaths {
			endpoints = append(endpoints, drillEndpoint(path, b.URL))
			s.client(path, 1)
		}
		s.node(drillConfig(endpoints...))
		return b.refuse
	}},
	{"certificate", `GET /orders.*: certificate expired \(backend 127`, func(s *stage) func() {
		b, ca, expire := s.tlsBackend()
		conf := drillConfig(drillEndpoint("/orders", b.URL))
		conf["client_tls"] = object{"ca_certs": []string{ca}}
		s.node(conf)
		s.client("/orders", usualRate)
		return expire
	}},
	// This endpoint fails from its first request. The resolver refuses its name without asking a server.
	{"dns", `(?i)all requests to GET /orders.* fail.* \(since .*\): DNS lookup failed \(backend orders\.\.internal`, func(s *stage) func() {
		s.hosts = append(s.hosts, "orders..internal:80")
		s.node(drillConfig(drillEndpoint("/orders", "http://orders..internal")))
		c := s.client("/orders", 0)
		return func() { c.setRate(usualRate) }
	}},
	{"hang", `GET /orders.* unanswered since .*: client gave up waiting for backend 127`, func(s *stage) func() {
		b, c := serveOrders(s, func(e object) { e["timeout"] = "60s" })
		c.timeout = 2 * time.Second
		return func() { b.set(respondAfter(time.Hour)) }
	}},
	{"timeout", `GET /orders.* fail.* \(since .*\): timeout of backend 127`, backendTurns(respondAfter(time.Hour), nil)},
	{"partial-merge", `GET /orders.* incomplete since .*: connection refused \(backend 127`, func(s *stage) func() {
		order, stock := s.backend(), s.backend()
		s.node(drillConfig(drillEndpoint("/orders", order.URL, stock.URL)))
		s.client("/orders", usualRate)
		return stock.refuse
	}},
	{"truncated", `GET /orders.* fail.* \(since .*\): truncated response`, backendTurns(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(make([]byte, 9000))
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	}, withoutEncoding)},
	{"undecodable", `GET /orders.* fail.* \(since .*\): undecodable response \(backend 127`, backendTurns(respondWith("<html>Maintenance</html>"), nil)},
	{"some-errors", `About [2-4]\d % of requests to GET /orders.*: status 503 from backend 127`, func(s *stage) func() {
		var calls atomic.Int64
		return backendTurns(func(w http.ResponseWriter, r *http.Request) {
			if calls.Add(1)%3 == 0 {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
			healthyResponse(w, r)
		}, nil)(s)
	}},
	{"low-traffic", `GET /report.* fail.* \(since .*\): connection refused`, func(s *stage) func() {
		orders, reports := s.backend(), s.backend()
		s.node(drillConfig(drillEndpoint("/orders", orders.URL), drillEndpoint("/report", reports.URL)))
		s.client("/orders", usualRate)
		s.client("/report", 0.4)
		return reports.refuse
	}},
	{"one-node", `GET /orders.*, only on one-node-2: connection refused`, func(s *stage) func() {
		near, far := s.backend(), s.backend()
		s.node(drillConfig(drillEndpoint("/orders", near.URL)))
		s.node(drillConfig(drillEndpoint("/orders", far.URL)))
		s.client("/orders", 2*usualRate)
		return far.refuse
	}},
	{"app-version", `GET /orders.* are refused.* \(since .*status 400 from backend 127`, func(s *stage) func() {
		b, old := serveOrders(s, func(e object) { withoutEncoding(e); e["input_headers"] = []string{"User-Agent"} })
		old.agent, s.client("/orders", 2*usualRate).agent = "Shop/5.1 (Pixel 8)", "Shop/5.2 (Pixel 8)"
		s.finally = `only from user agent Shop/5\.2: `
		return func() {
			b.set(func(w http.ResponseWriter, r *http.Request) {
				if r.UserAgent() != old.agent {
					w.WriteHeader(http.StatusBadRequest)
				}
				healthyResponse(w, r)
			})
		}
	}},
	{"flood", `GET /orders.* rejected.* \(since .*\): rate limit`, func(s *stage) func() {
		_, c := serveOrders(s, func(e object) { e["extra_config"] = object{"qos/ratelimit/router": object{"max_rate": 5}} })
		return func() { c.setRate(15) }
	}},
	{"breaker", `GET /orders.* fail.* \(since .*\): status 500 from backend 127.*, circuit breaker open`, backendTurns(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusInternalServerError)
	}, func(e object) {
		e["backend"].([]object)[0]["extra_config"] = object{"qos/circuit-breaker": object{"interval": 60, "timeout": 60, "max_errors": 3}}
	})},
	{"slow", `GET /orders.* are slow, about [789]\d0 ms.*: slow responses from backend 127`, backendTurns(respondAfter(800*time.Millisecond), nil)},
	{"no-traffic", `(?i)no requests to GET /orders.* arrive`, func(s *stage) func() {
		_, c := serveOrders(s, nil)
		return func() { c.setRate(0) }
	}},
	{"stock-krakend", `GET /orders.* fail.* \(since .*\): status 500; the gateway does not report the reason`, func(s *stage) func() {
		b := s.backend()
		s.stockGateway(drillConfig(drillEndpoint("/orders", b.URL)))
		s.client("/orders", usualRate)
		return b.refuse
	}},
	{"removed-route", `GET /orders.* rejected.* \(since .*\): the route has vanished.* Revision 1 was rolled out`, func(s *stage) func() {
		b := s.backend()
		s.node(drillConfig(drillEndpoint("/orders", b.URL), drillEndpoint("/cart", b.URL)))
		s.client("/orders", usualRate)
		s.client("/cart", usualRate)
		return func() { s.rollOut(drillConfig(drillEndpoint("/cart", b.URL)), "all") }
	}},
	// Either the rollout takes the revision back, or the incident names it.
	{"bad-rollout", `denied by a rule\. Revision 1 was rolled out|^Rollout of revision 1 .* (failed|was stopped and rolled back)`, func(s *stage) func() {
		b, _ := serveOrders(s, nil)
		e := drillEndpoint("/orders", b.URL)
		e["extra_config"] = object{"validation/cel": []object{{"check_expr": "req_method == 'POST'"}}}
		return func() { s.rollOut(drillConfig(e), "all") }
	}},

	{"steady-401", "", func(s *stage) func() {
		serveProtected(s, "/account")
		s.client("/account", 0.5)
		return func() {}
	}},
	{"scanner", "", func(s *stage) func() {
		serveProtected(s, "/account")
		paths, login := s.client("/wp-admin/%d", 0), s.client("/account", 0)
		return func() { paths.setRate(8); login.setRate(3) }
	}},
	{"rise-and-fall", "", func(s *stage) func() {
		_, c := serveOrders(s, nil)
		start := time.Now()
		c.follow(func() float64 { return 3.3 + 3*math.Sin(2*math.Pi*time.Since(start).Minutes()/2) })
		return func() {}
	}},
	{"once-a-minute", "", func(s *stage) func() {
		_, c := serveOrders(s, nil)
		c.setRate(1.0 / 60)
		return func() {}
	}},
	{"scaling", "", func(s *stage) func() {
		b, _ := serveOrders(s, nil)
		return func() {
			s.node(drillConfig(drillEndpoint("/orders", b.URL)))
			s.balance(s.nodes[1])
			s.nodes[0].stop(s.c.t)
		}
	}},
	{"good-rollout", "", func(s *stage) func() {
		b, _ := serveOrders(s, nil)
		return func() { s.rollOut(drillConfig(drillEndpoint("/orders", b.URL), drillEndpoint("/new", b.URL)), "steps") }
	}},
}
