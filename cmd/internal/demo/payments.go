package demo

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"time"

	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// The releases of payments, as indexes of paymentsVersions. Only the story deploys them.
const harmfulRelease, mendedRelease = 1, 2

var paymentsVersions = []string{"2.3.1", "2.4.0", "2.4.1"}

// versionsOfPayments serves each request with the version that the scene runs.
func versionsOfPayments(s *scene, spans sdktrace.SpanProcessor) http.HandlerFunc {
	var releases []http.Handler
	for _, version := range paymentsVersions {
		releases = append(releases, traced("payments", version, spans, payments(s)))
	}
	return func(w http.ResponseWriter, r *http.Request) { releases[s.release.Load()].ServeHTTP(w, r) }
}

// payments returns the service behind orders. No gateway calls it, so only traces show it.
func payments(s *scene) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /payments", func(w http.ResponseWriter, r *http.Request) {
		if err := readRedis(r.Context(), s); err != nil {
			http.Error(w, "internal error", http.StatusInternalServerError)
		}
	})
	return mux
}

// readRedis plays a call to Redis, with the span that a client library would record.
func readRedis(ctx context.Context, s *scene) error {
	span := startCall(ctx, "HGET", attribute.String("db.system.name", "redis"), attribute.String("db.operation.name", "HGET"),
		attribute.String("server.address", "redis"), attribute.Int("server.port", 6379))
	defer span.End()
	err := sleep.For(ctx, time.Millisecond)
	if s.is(redis) {
		err = errors.New("dial tcp 192.0.2.7:6379: connect: connection refused")
	}
	if err != nil {
		span.SetStatus(codes.Error, err.Error())
	}
	return err
}

// afterPayments calls the payments service at addr before next, and fails if that does.
func afterPayments(addr string, next http.Handler) http.HandlerFunc {
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	client := &http.Client{Transport: otelhttp.NewTransport(&http.Transport{DialContext: dial, MaxIdleConnsPerHost: maxInFlight}, traceContext)}
	succeeds := func(ctx context.Context) bool {
		req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://payments/payments", nil) // the URL is valid
		resp, err := client.Do(req)
		if err != nil {
			return false
		}
		defer resp.Body.Close()
		_, _ = io.Copy(io.Discard, resp.Body)
		return resp.StatusCode == http.StatusOK
	}
	return func(w http.ResponseWriter, r *http.Request) {
		if !succeeds(r.Context()) {
			http.Error(w, "internal error", http.StatusInternalServerError)
			return
		}
		next.ServeHTTP(w, r)
	}
}
