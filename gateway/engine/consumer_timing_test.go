package engine

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
)

// BenchmarkConsumer compares requests of 1,000 consumers with the same requests under
// "@consumer": false. The endpoint calls no backend, so the ratio is the worst case. The engines take
// turns, and the median request counts, so that a busy machine matters little.
func BenchmarkConsumer(b *testing.B) {
	server := httptest.NewServer(http.HandlerFunc(serveKeySet))
	defer server.Close()
	requests := make([]*http.Request, 1000)
	for i := range requests {
		requests[i] = httptest.NewRequest(http.MethodGet, "/a", nil)
		requests[i].Header.Set("Authorization", "Bearer "+signWithSecret(b, "/secret", jwt.MapClaims{"azp": fmt.Sprint("app-", i)}))
		requests[i].Header.Set("X-Customer", fmt.Sprint("customer-", i))
	}
	engineOf := func(b *testing.B, block string) func(*http.Request) float64 {
		tel, err := telemetry.New(telemetry.Options{Endpoint: server.URL, Managed: true, Interval: time.Hour})
		if err != nil {
			b.Fatal(err)
		}
		e := New(Options{Telemetry: tel, AccessLog: io.Discard})
		b.Cleanup(func() { _, _ = e.Close(b.Context()), tel.Shutdown(b.Context()) })
		if err := e.Apply(b.Context(), fmt.Appendf(nil, `{"version": 3, "extra_config": {"@consumer": %s, "router": {"trusted_proxies": ["192.0.2.1"]}},
			"endpoints": [{"endpoint": "/a", "backend": [{"url_pattern": "/"}], "extra_config": {"proxy": {"static": {"strategy": "always", "data": {"a": 1}}},
			"auth/validator": {"alg": "HS256", "jwk_url": "%s/secret", "disable_jwk_security": true, "cache": true}}}]}`, block, server.URL), ref(1)); err != nil {
			b.Fatal(err)
		}
		return func(r *http.Request) float64 {
			w, start := httptest.NewRecorder(), time.Now()
			e.Handler().ServeHTTP(w, r)
			if w.Code != http.StatusOK {
				b.Fatalf("status %d", w.Code)
			}
			return float64(time.Since(start))
		}
	}
	for _, c := range [][2]string{{"claim", "true"}, {"header", `{"header": "X-Customer"}`}, {"pseudonymous-header", `{"header": "X-Customer", "pseudonym_key": "0123456789abcdef"}`}} {
		b.Run(c[0], func(b *testing.B) {
			serve := [2]func(*http.Request) float64{engineOf(b, "false"), engineOf(b, c[1])}
			var allocations [2]float64
			for i := range serve {
				allocations[i] = testing.AllocsPerRun(3, func() {
					for _, r := range requests {
						serve[i](r)
					}
				})
			}
			var took [2][]float64
			for i := 0; b.Loop(); i++ {
				for _, side := range []int{i % 2, 1 - i%2} {
					took[side] = append(took[side], serve[side](requests[i%len(requests)]))
				}
			}
			slices.Sort(took[0])
			slices.Sort(took[1])
			off, on := took[0][b.N/2], took[1][b.N/2]
			b.ReportMetric(on, "ns/op")
			b.ReportMetric(on/off, "ratio")
			b.ReportMetric(on-off, "added-ns/op")
			b.ReportMetric((allocations[1]-allocations[0])/float64(len(requests)), "added-allocs/op")
		})
	}
}
