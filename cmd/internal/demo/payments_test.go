package demo

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
)

func TestRedisFailsTwoServicesDeep(t *testing.T) {
	for incident, status := range map[string]string{noIncident: "Unset", redis: "Error"} {
		s, spans := new(scene), tracetest.NewSpanRecorder()
		s.incident.Store(incident)
		inner := httptest.NewServer(versionsOfPayments(s, spans))
		r := httptest.NewRequest(http.MethodGet, "/orders/1", nil)
		r.Header.Set("Traceparent", "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01")
		traced("orders", "1.0.0", spans, afterPayments(inner.Listener.Addr().String(), answerAfter(fast))).ServeHTTP(httptest.NewRecorder(), r)
		inner.Close()

		childOf := map[string]sdktrace.ReadOnlySpan{}
		for _, span := range spans.Ended() {
			childOf[span.Parent().SpanID().String()] = span
		}
		var got []string
		for span := childOf["00f067aa0ba902b7"]; span != nil; span = childOf[span.SpanContext().SpanID().String()] {
			service, _ := span.Resource().Set().Value("service.name")
			got = append(got, service.AsString()+" "+span.Status().Code.String())
		}
		if want := []string{"orders " + status, "orders " + status, "payments " + status, "payments " + status}; !slices.Equal(got, want) {
			t.Errorf("%s: got the chain %q; want %q", incident, got, want)
		}
	}
}
