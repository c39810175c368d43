//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/propagation"
	sdkresource "go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// tracedHandler returns one version of a backend that sends its spans to a manager.
func tracedHandler(t *testing.T, c *cluster, namespace, version string) http.Handler {
	exporter := must(otlptracehttp.New(t.Context(), otlptracehttp.WithEndpointURL(c.otlp+"/v1/traces"),
		otlptracehttp.WithHeaders(map[string]string{"Authorization": "Bearer " + c.token("otlp.token")})))
	provider := sdktrace.NewTracerProvider(sdktrace.WithSyncer(exporter), sdktrace.WithResource(sdkresource.NewSchemaless(
		attribute.String("service.name", "api"), attribute.String("service.namespace", namespace), attribute.String("service.version", version))))
	ok := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	return otelhttp.NewHandler(ok, "api", otelhttp.WithTracerProvider(provider), otelhttp.WithPropagators(propagation.TraceContext{}))
}

// Two backends have one name, in two namespaces.
func TestBackendsBehindTraefikHaveNamesAndDeploys(t *testing.T) {
	testkit.Parallel(t)
	traefik := needCommand(t, "traefik")
	c := prepareManager(t)
	c.runManager()
	c.must("senders", "declare", "traefik")
	var running atomic.Pointer[http.Handler]
	running.Store(new(tracedHandler(t, c, "shop", "1.0")))
	orders := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { (*running.Load()).ServeHTTP(w, r) }))
	t.Cleanup(orders.Close)
	legacy := httptest.NewServer(tracedHandler(t, c, "legacy", "7.0"))
	t.Cleanup(legacy.Close)
	front, _ := startTraefik(t, c, traefik, orders.URL, legacy.URL)
	testkit.WaitFor(t, "Traefik listens", listens(hostOf(front)))

	awaitName := func(name, host string, paths ...string) {
		testkit.WaitFor(t, host+" has its name", func() error {
			for _, path := range paths {
				must(defaultClient.Get(front + path)).Body.Close()
			}
			names := must(c.client.BackendNames(t.Context()))
			if !slices.ContainsFunc(names, func(n api.BackendName) bool { return n.Name == name && string(n.Hosts[0].Host) == host }) {
				return fmt.Errorf("got %+v", names)
			}
			return nil
		})
	}
	awaitName("api", "gateway@file", "/orders")
	awaitName("legacy/api", "legacy@file", "/orders", "/legacy")

	running.Store(new(tracedHandler(t, c, "shop", "2.0")))
	testkit.WaitFor(t, "the deploy has the calls before it", func() error {
		must(defaultClient.Get(front + "/orders")).Body.Close()
		list := must(c.client.DeploysWithBackends(t.Context(), time.Now().Add(-time.Hour), time.Now()))
		if len(list) != 1 || list[0].Service != "api" || list[0].PreviousVersion != "1.0" {
			return fmt.Errorf("got %+v", list)
		}
		if traffic := list[0].OfBackend.Traffic; traffic.Of != "calls" || traffic.Before == nil || traffic.Before.Requests == 0 {
			return fmt.Errorf("got %+v", traffic)
		}
		return nil
	})
	for service, want := range map[string]bool{"api": true, "legacy/api": true, "other/api": false} {
		if found := c.must("api", "GET", tracesOf+service); strings.Contains(found, "traceID") != want {
			t.Errorf("the traces of %s: got %.100s; want some: %t", service, found, want)
		}
	}
}
