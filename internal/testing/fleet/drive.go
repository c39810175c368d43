package fleet

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// headerCalls carries Request.Calls through a real gateway to its backends.
const headerCalls = "Fleet-Calls"

// Serve starts the backends on loopback, and changes their hosts. Call it before Config.
func (f *Fleet) Serve() (stop func()) {
	var servers []*httptest.Server
	for _, b := range f.Backends {
		s := httptest.NewServer(http.HandlerFunc(serveCall))
		b.Host, servers = s.Listener.Addr().String(), append(servers, s)
	}
	return func() {
		for _, s := range servers {
			s.Close()
		}
	}
}

// serveCall does what the request's header says. Without one, it succeeds at once.
func serveCall(w http.ResponseWriter, r *http.Request) {
	c, i := Call{Status: http.StatusOK, Bytes: 100}, 0
	if strings.HasPrefix(r.URL.Path, "/1/") {
		i = 1
	}
	var calls []Call
	if json.Unmarshal([]byte(r.Header.Get(headerCalls)), &calls) == nil && i < len(calls) {
		c = calls[i]
	}
	if c.Fault == reason.BackendTimeout {
		c.Latency = 2 * Timeout
	}
	select {
	case <-time.After(c.Latency):
	case <-r.Context().Done():
	}
	if c.Fault != "" {
		panic(http.ErrAbortHandler)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(c.Status)
	_, _ = io.WriteString(w, c.body()) // The gateway may have left.
}

// body returns a JSON object of about c.Bytes.
func (c Call) body() string {
	if c.Bytes <= len("{}") {
		return "{}"[:c.Bytes]
	}
	return `{"v":"` + strings.Repeat("x", max(c.Bytes-8, 0)) + `"}`
}

// Drive sends the traffic of length to real gateways, or until ctx ends. urls has the base URL of each
// node. A response with a status that the fleet did not expect counts as reason.Unknown, and a
// missing one with status 0.
func (f *Fleet) Drive(ctx context.Context, length time.Duration, urls []string) Counts {
	transport := &http.Transport{MaxIdleConnsPerHost: 64}
	defer transport.CloseIdleConnections()
	client := &http.Client{Transport: transport, Timeout: 10 * Timeout}
	return f.play(ctx, length, 1, func(r *Request) Key {
		req, key := r.http(urls[r.Node]), r.Key()
		calls, _ := json.Marshal(r.Calls) // of numbers and strings only
		req.Header.Set(headerCalls, string(calls))
		status := 0
		if resp, err := client.Do(req); err == nil {
			if _, err := io.Copy(io.Discard, resp.Body); err == nil {
				status = resp.StatusCode
			}
			resp.Body.Close()
		}
		if status != key.Status {
			key.Outcome = Outcome{status, reason.Unknown}
		}
		return key
	})
}
