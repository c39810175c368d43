package metrics

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/telemetry/masking"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// An earlier version has stored two backends whose routes differ only in their keys. Their gateway goes on running.
func TestStoredSecretsAreMaskedAndTheirSeriesGoOn(t *testing.T) {
	for name, history := range map[string]time.Duration{"the TSDB": 0, "the store of traffic": 24 * time.Hour} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			began := now.Add(-time.Minute)
			export := func(s *Store, at time.Time, counts ...uint64) {
				t.Helper()
				md, all := payloadOf("service.name", "shop", "service.instance.id", "shop-1")
				md.ResourceMetrics().At(0).ScopeMetrics().At(0).Scope().SetName("io.krakend.krakend-otel")
				for i, route := range []string{"/t?key=Hidden1", "/t?key=Hidden2"} {
					dp := explicitHistogram(all, "http.client.duration", began, at, []float64{1}, []uint64{counts[i], 0}, 1,
						"http.route", route, "krakend.endpoint.route", "/tides", "server.address", "vendor", "http.response.status_code", "200")
					e := dp.Exemplars().AppendEmpty()
					e.SetTimestamp(stamp(at))
					e.SetDoubleValue(0.5)
					e.SetTraceID([16]byte{byte(i + 1)})
				}
				var batch wire.Metrics
				if err := batch.Read(encode(md), noLimits); err != nil {
					t.Fatal(err)
				}
				if s.opts.Masking != nil {
					s.opts.Masking.Metrics(&batch)
				}
				if rejected, why, err := s.WriteMetrics(t.Context(), stranger, &batch); rejected > 0 || err != nil {
					t.Fatalf("%d points were rejected: %s %v", rejected, why, err)
				}
			}
			earlier := openStore(t, func(o *Options) { o.Dir, o.History = dir, history })
			export(earlier, now.Add(-40*time.Second), 10, 100)
			export(earlier, now.Add(-30*time.Second), 11, 110)
			if err := earlier.Close(); err != nil {
				t.Fatal(err)
			}

			today := func(o *Options) { o.Dir, o.History, o.Masking = dir, history, masking.NewSeries([]byte("key")) }
			if err := openStore(t, today).Close(); err != nil { // The next start reads what this one has rewritten.
				t.Fatal(err)
			}
			s := openStore(t, today)
			export(s, now.Add(-20*time.Second), 12, 120)
			const calls = "http_client_duration_seconds_count"
			for expr, want := range map[string][]string{
				"sum by (http_route) (" + calls + ")":                                    {`{http_route="/t?key=REDACTED"} 132`},
				"sum(" + calls + " offset 25s)":                                          {`{} 121`},
				"count(last_over_time(" + calls + `{http_route="/t?key=REDACTED"}[5m]))`: {`{} 2`},
				"sum(resets(" + calls + "[5m]))":                                         {`{} 0`},
				calls + `{http_route=~".*Hidden.*"} offset 25s`:                          {},
			} {
				if got := query(t, s, expr, now); !slices.Equal(got, want) {
					t.Errorf("%s: got %q; want %q", expr, got, want)
				}
			}
			all := url.QueryEscape(`{http_route!=""}`)
			for _, call := range []string{
				"series?match[]=" + all, "label/http_route/values", "query_exemplars?query=" + all, "status/tsdb?limit=1000",
				"query?query=" + url.QueryEscape("sum by (http_route) (rate("+calls+"[5m]))"),
			} {
				w := httptest.NewRecorder()
				s.Handler("/api").ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/api/"+call, nil))
				isListed := strings.Contains(w.Body.String(), "REDACTED") || history > 0 && strings.HasPrefix(call, "status")
				if strings.Contains(w.Body.String(), "Hidden") || !isListed {
					t.Errorf("%s: got %.500s; want the masked route", call, w.Body)
				}
			}
		})
	}
}
