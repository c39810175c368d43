package conventions

import (
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
)

type raw = map[string]any

func attributes(t *testing.T, pairs raw) pcommon.Map {
	attrs := pcommon.NewMap()
	if err := attrs.FromRaw(pairs); err != nil {
		t.Fatal(err)
	}
	return attrs
}

func TestOutcomeOf(t *testing.T) {
	f := func(pairs raw, status int, errorType string) {
		t.Helper()
		gotStatus, gotType := OutcomeOf(attributes(t, pairs))
		if gotStatus != status || gotType != errorType {
			t.Errorf("OutcomeOf(%v): got %d, %q; want %d, %q", pairs, gotStatus, gotType, status, errorType)
		}
	}
	f(raw{"http.status_code": "502"}, 502, "")
	f(raw{"http.response.status_code": 200, "http.status_code": 500}, 200, "")
	f(raw{"error.type": "tls_error"}, 0, "tls_error")
	f(raw{"rpc.system": "grpc", "rpc.grpc.status_code": 4}, 504, "timeout")
	f(raw{"rpc.system.name": "grpc", "rpc.response.status_code": "DEADLINE_EXCEEDED"}, 504, "timeout")
	f(raw{"rpc.system": "connect_rpc", "rpc.connect_rpc.error_code": "canceled"}, 499, "")
	f(raw{"http.status_code": "200", "grpc.status_code": "14"}, 503, "")
	f(raw{"http.status_code": "502", "grpc.status_code": "2"}, 502, "")
	f(raw{"rpc.system.name": "jsonrpc", "rpc.response.status_code": "4"}, 0, "")
	f(raw{"rpc.grpc.status_code": 17}, 0, "")
}

func TestPathOf(t *testing.T) {
	for name, value := range map[string]string{
		"url.path": "/orders", "http.target": "/orders?id=1", "url.full": "/orders?id=1", "http.url": "http://shop.test/orders?id=1",
	} {
		if got := PathOf(attributes(t, raw{name: value})); got != "/orders" {
			t.Errorf("PathOf(%s=%s): got %q; want /orders", name, value, got)
		}
	}
}
