package engine

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"math"
	"net"
	"testing"
)

const cannedResponse = "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: 9\r\n\r\n{\"id\": 7}"

// cannedBackend responds without allocating. It needs each request in one piece.
func cannedBackend(t *testing.T) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	go func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			go func() {
				defer c.Close()
				request, response := make([]byte, 4096), []byte(cannedResponse)
				for _, err := c.Read(request); err == nil; _, err = c.Read(request) {
					c.Write(response)
				}
			}()
		}
	}()
	return "http://" + ln.Addr().String()
}

// TestCostOfARequest holds counts that do not depend on the machine, for a node with access log
// and metrics. If a change needs more, run `make bench-regress` before raising them.
func TestCostOfARequest(t *testing.T) {
	if testing.Short() {
		t.Skip("the race detector changes the number of allocations")
	}
	backend := fmt.Sprintf(`"backend": [{"host": [%q], "url_pattern": "/"}]`, cannedBackend(t))
	e := New(Options{AccessLog: io.Discard, Telemetry: newTelemetry(t, newSink(t), 0)})
	t.Cleanup(func() { e.Close(t.Context()) })
	swapTo(t, e, fmt.Appendf(nil, `{"version": 3, "timeout": "1m", "extra_config": {"@consumer": {"pseudonym_key": "0123456789abcdef"}}, "endpoints": [
		{"endpoint": "/json", %[1]s},
		{"endpoint": "/promised", %[1]s, "extra_config": {"@objective": {"target": 99.9, "latency": "1s"}}},
		{"endpoint": "/noop", "output_encoding": "no-op", %[1]s},
		{"endpoint": "/noop", "method": "POST", "output_encoding": "no-op", %[1]s},
		{"endpoint": "/private", "output_encoding": "no-op", %[1]s, "extra_config": {
			"auth/validator": {"alg": "HS256", "jwk_url": %[2]q, "disable_jwk_security": true, "cache": true},
			"qos/ratelimit/router": {"client_max_rate": 1000000, "strategy": "consumer"}}}]}`, backend, serverFor(t, serveKeySet)+"/secret"))
	_, url := serve(t, e, ServerSettings{})
	for _, c := range []struct {
		name, line, rest string
		maxAllocations   float64
	}{
		{"JSON", "GET /json", "\r\n", 68},
		{"JSON with an objective", "GET /promised", "\r\n", 68},
		{"no-op", "GET /noop", "\r\n", 72},
		{"POST", "POST /noop", "Content-Length: 2\r\n\r\n{}", 77},
		{"returning token", "GET /private", "Authorization: Bearer " + signWithSecret(t, "/secret", map[string]any{"azp": "acme"}) + "\r\n\r\n", 77},
	} {
		conn, in := dialEngine(t, url)
		request, allocations := []byte(c.line+" HTTP/1.1\r\nHost: gateway\r\n"+c.rest), math.Inf(1)
		for range 5 { // the least of them is free of background work
			allocations = min(allocations, testing.AllocsPerRun(100, func() {
				conn.Write(request)
				readDocument(t, in)
			}))
		}
		if allocations > c.maxAllocations {
			t.Errorf("%s: a request takes %v allocations; want at most %v", c.name, allocations, c.maxAllocations)
		}
	}
}

// readDocument reads a response with status 200 up to the end of its flat JSON object, without allocating.
func readDocument(t *testing.T, in *bufio.Reader) {
	const ok = "HTTP/1.1 200"
	if line, err := in.Peek(len(ok)); err != nil || !bytes.Equal(line, []byte(ok)) {
		t.Fatalf("got %q, %v; want status 200", line, err)
	}
	if _, err := in.ReadSlice('}'); err != nil {
		t.Fatal(err)
	}
}
