package engine

import (
	"net/http"
	"testing"
)

func TestSpanNamesTheClient(t *testing.T) {
	for router, c := range map[string]struct{ address, scheme string }{
		`{}`:                                 {"203.0.113.9", "https"},
		`{"trusted_proxies": ["0.0.0.0/0"]}`: {"192.0.2.1", "https"},
		`{"trusted_proxies": ["127.0.0.1", "10.0.0.0/8"]}`: {"203.0.113.9", "https"},
		`{"trusted_proxies": ["10.0.0.0/8"]}`:              {"127.0.0.1", "http"},
		`{"forwarded_by_client_ip": false}`:                {"127.0.0.1", "http"},
		`{"remote_ip_headers": ["x-garbage", "x-client"]}`: {"2001:db8::1", "https"},
	} {
		s := newSink(t)
		tel := newTelemetry(t, s, 1)
		_, base := serve(t, newEngineWith(t, []byte(`{"version": 3, "extra_config": {"router": `+router+`}}`), tel), ServerSettings{})
		req, err := http.NewRequest(http.MethodGet, base+"/any?page=2&token=abc", nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header = http.Header{
			"X-Forwarded-For": {"192.0.2.1, 203.0.113.9", "10.1.1.1"}, "X-Forwarded-Proto": {"HTTPS"},
			"X-Garbage": {"<b>"}, "X-Client": {"2001:db8::1"},
			"Traceparent": {"00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"}, "Tracestate": {"a=1", "b=2"},
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		flush(t, tel)
		spans := s.spans()
		if len(spans) != 1 {
			t.Fatalf("%s: got %d spans; want 1", router, len(spans))
		}
		want(t, router, attrs(spans[0].Attributes()), map[string]string{"client.address": c.address, "url.scheme": c.scheme, "url.query": "page=2&token=REDACTED"})
		if got := spans[0].TraceState().AsRaw(); got != "a=1,b=2" {
			t.Errorf("tracestate: got %q; want both lines", got)
		}
	}
}
