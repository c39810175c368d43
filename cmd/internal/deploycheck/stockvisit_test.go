//go:build slow && !race

package deploycheck_test

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// This file has a configuration that uses most of what the stock gateway reads, and the clients and backends that
// depend on it. They send the same requests whatever an edit has made of the file.

const workingFile = `{
  "version": 3, "name": "shop", "timeout": "3s", "cache_ttl": "0s", "host": ["` + upstream + `"], "dialer_timeout": "2s", "read_timeout": "5s",
  "extra_config": {
    "router": {"disable_access_log": true, "forwarded_by_client_ip": true, "trusted_proxies": ["10.0.0.0/8"], "auto_options": false},
    "security/cors": {"allow_origins": ["https://app.shop.test"], "allow_methods": ["GET", "POST"], "allow_headers": ["Authorization", "Content-Type"],
      "expose_headers": ["X-Total"], "allow_credentials": true, "max_age": "12h"},
    "telemetry/opentelemetry": {"service_name": "shop", "metric_reporting_period": 30, "trace_sample_rate": 0.1,
      "exporters": {"otlp": [{"name": "manager", "host": "127.0.0.1", "port": 10, "use_http": true}]}}},
  "endpoints": [
    {"endpoint": "/orders/{id}", "method": "GET", "timeout": "2s", "input_headers": ["X-User"], "input_query_strings": ["page"],
     "extra_config": {
       "auth/validator": {` + validKeys + `, "issuer": "https://a.test", "audience": ["shop"], "roles": ["staff"], "roles_key": "realm.roles",
         "roles_key_is_nested": true, "scopes": ["read"], "scopes_key": "scope", "propagate_claims": [["sub", "X-User"]], "cache": true, "leeway": "1s"},
       "qos/ratelimit/router": {"max_rate": 45, "capacity": 45, "client_max_rate": 20, "client_capacity": 20, "every": "1h", "strategy": "param", "key": "id"}},
     "backend": [{"url_pattern": "/orders/{id}/of/{JWT.sub}", "encoding": "json", "deny": ["cost"],
       "extra_config": {"qos/circuit-breaker": {"interval": 60, "timeout": 10, "max_errors": 5}, "backend/http": {"return_error_code": true}}}]},
    {"endpoint": "/loans/{id}", "extra_config": {"proxy": {"sequential": true}},
     "backend": [
       {"url_pattern": "/loans/{id}", "allow": ["origin", "book"], "extra_config": {"validation/cel": [` + notPrivate + `]}},
       {"url_pattern": "/books/{resp0_book}", "group": "details", "target": "data",
        "extra_config": {"proxy": {"flatmap_filter": [{"type": "move", "args": ["cost", "price"]}]}}}]},
    {"endpoint": "/carts/{id}", "method": "POST", "output_encoding": "no-op", "input_headers": ["Content-Type", "Content-Length"],
     "extra_config": {"qos/ratelimit/router": {"client_max_rate": 20, "client_capacity": 20, "every": "1h", "strategy": "header", "key": "X-Tenant"}},
     "backend": [{"url_pattern": "/carts/{id}", "method": "POST", "encoding": "no-op", "host": ["` + upstream + `"],
       "extra_config": {"qos/ratelimit/proxy": {"max_rate": 45, "capacity": 45, "every": "1h"}}}]},
    {"endpoint": "/tags/{id}", "output_encoding": "json-collection", "backend": [{"url_pattern": "/tags/{id}", "is_collection": true}]}]
}`

// shopEndpoints has the backends whose responses each endpoint of workingFile merges.
var shopEndpoints = map[string][]string{
	"GET /orders/{id}": {"orders"}, "GET /loans/{id}": {"loans", "books"}, "POST /carts/{id}": {"carts"}, "GET /tags/{id}": {"tags"},
}

// A shop is the backends. They know only their own paths, and note what they get.
type shop struct {
	mu    sync.Mutex
	calls []string
}

func (s *shop) handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /keys/a", new(lab))
	for pattern, body := range map[string]string{
		"GET /orders/{id}/of/claimed-user": `{"origin": "body of orders", "cost": 1}`,
		"GET /loans/{id}":                  `{"origin": "body of loans", "book": "b1", "cost": 2}`,
		"GET /books/b1":                    `{"data": {"origin": "body of books", "cost": 3}}`,
		"POST /carts/{id}":                 `{"origin": "body of carts"}`,
		"GET /tags/{id}":                   `[{"origin": "body of tags"}]`,
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			s.mu.Lock()
			s.calls = append(s.calls, fmt.Sprint(r.URL, r.Header["X-User"], r.Header["X-Forwarded-For"], r.Header["Content-Type"], r.ContentLength))
			s.mu.Unlock()
			w.Header().Set("Content-Type", "application/json")
			if r.PathValue("id") == "failing" {
				w.WriteHeader(http.StatusConflict)
			}
			_, _ = io.WriteString(w, body)
		})
	}
	return mux
}

// A visitLog is what came of the same requests to one gateway.
type visitLog struct {
	// served has the endpoints that serve some valid request in full, and seen all responses and calls.
	served, seen []string
}

func (v visitLog) comparedWith(usual visitLog) string {
	switch {
	case len(v.served) < len(usual.served):
		return harmful
	case slices.Equal(v.seen, usual.seen):
		return harmless
	}
	return different
}

// shopToken returns one of a provider that nests its roles. claims replace those of a valid one.
func shopToken(claims object) string {
	all := object{"iss": "https://a.test", "exp": 4e9, "aud": []string{"shop"}, "sub": "claimed-user", "scope": "read", "realm": object{"roles": []string{"staff"}}}
	maps.Copy(all, claims)
	return "Bearer " + sign("HS256", signingKey, all)
}

func visit(t *testing.T, program string, file object) (log visitLog) {
	// One burst exceeds the capacity for a client, and two that for all.
	const burst = 25

	backends := new(shop)
	server := httptest.NewServer(backends.handler())
	defer server.Close()
	url, stop := startGateway(t, program, file, server.URL)
	defer stop()
	if url == "" {
		return log
	}
	client := clientAt(1)
	client.Timeout = 10 * time.Second
	defer client.CloseIdleConnections()

	for _, name := range slices.Sorted(maps.Keys(shopEndpoints)) {
		method, path, _ := strings.Cut(name, " ")
		ask := func(method, id string, pairs ...string) exchange {
			r, _ := http.NewRequest(method, url+strings.Replace(path, "{id}", id, 1)+"?page=1", strings.NewReader("{}"))
			usual := []string{"Authorization", shopToken(nil), "X-Tenant", id, "Content-Type", "application/json"}
			for pair := range slices.Chunk(append(usual, pairs...), 2) {
				r.Header.Set(pair[0], pair[1])
			}
			return new(lab).send(client, r, "")
		}
		note := func(x exchange) { log.seen = append(log.seen, x.String()) }
		for _, id := range []string{"a", "b"} {
			x := ask(method, id)
			lacks := func(backend string) bool { return !strings.Contains(x.body, "body of "+backend) }
			if x.status == http.StatusOK && !slices.ContainsFunc(shopEndpoints[name], lacks) && !slices.Contains(log.served, name) {
				log.served = append(log.served, name)
			}
			note(x)
		}
		for i, claims := range []object{{"iss": "https://b.test"}, {"aud": "billing"}, {"scope": "write"}, {"realm": object{}}, {"exp": 1e9}} {
			note(ask(method, fmt.Sprint("token", i), "Authorization", shopToken(claims)))
		}
		note(ask(method, "forged", "X-Forwarded-For", "203.0.113.9", "X-User", "forged"))
		note(ask(method, "private"))
		note(ask(method, "page", "Origin", origins[0]))
		note(ask(method, "stranger", "Origin", origins[1]))
		for _, header := range []string{"authorization", "content-type"} {
			note(ask(http.MethodOptions, "page", "Origin", origins[0], "Access-Control-Request-Method", method, "Access-Control-Request-Headers", header))
		}
		for range burst {
			note(ask(method, "same"))
		}
		note(ask(method, "failing"))
		for i := range burst {
			note(ask(method, fmt.Sprint("many", i)))
		}
	}
	backends.mu.Lock()
	defer backends.mu.Unlock()
	log.seen = append(log.seen, slices.Sorted(slices.Values(backends.calls))...)
	return log
}
