package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// absentEngine refuses everything for now, so a manager's queues show the bytes that it would send.
func absentEngine() *httptest.Server {
	return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
}

// emptyEngine leaves the machine to the managers, as an engine on other machines does.
func emptyEngine() *httptest.Server { return httptest.NewServer(http.HandlerFunc(storeNothing)) }

// storeNothing accepts each write, and finds nothing for each query.
func storeNothing(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body) // The manager notices a broken connection.
	switch {
	case strings.HasSuffix(r.URL.Path, "/query"):
		fmt.Fprint(w, `{"status": "success", "data": {"resultType": "vector", "result": []}}`)
	case strings.HasSuffix(r.URL.Path, "/query_range"):
		fmt.Fprint(w, `{"status": "success", "data": {"resultType": "matrix", "result": []}}`)
	case r.Header.Get("Content-Type") != "application/x-protobuf":
		fmt.Fprint(w, `{"status": "success", "data": []}`)
	}
}

// managerWithEngine keeps a day of metrics and no spans, as the manual advises for large fleets.
func managerWithEngine(engine string) contender {
	c := defaultManager("binnacle with an engine", "--metrics-write", engine, "--metrics-read", engine, "--metrics-retention", "24h",
		"--traces-write", engine, "--traces-read", engine, "--traces-retention", "0")
	c.getsSpans = true
	return c
}

func forwardedItems(signal, result string) string {
	return fmt.Sprintf("binnacle_forward_items_total{signal=%q,result=%q}", signal, result)
}

// awaitEmptyQueue waits until a manager has sent all of a signal to its engine, and returns the number of items.
func (s *server) awaitEmptyQueue(ctx context.Context, signal string) (sent float64, err error) {
	// What waits in memory up to this size is the manager's own telemetry, which never ends.
	const ownBytes = 32 << 10

	for {
		own, err := usageOf([]*server{s})
		if err != nil {
			return 0, err
		}
		gauge := func(name string) float64 { return own[0][fmt.Sprintf("binnacle_forward_%s{signal=%q}", name, signal)] }
		if gauge("queue_items") == 0 && gauge("memory_bytes") < ownBytes {
			return own[0][forwardedItems(signal, "sent")], nil
		}
		if err := sleep.For(ctx, 50*time.Millisecond); err != nil {
			return 0, err
		}
	}
}

// forwardingManager sends its series and spans to engine.
func forwardingManager(engine string) contender {
	c := defaultManager("binnacle remote", "--metrics-write", engine, "--metrics-read", engine, "--traces-write", engine)
	c.getsSpans = true
	return c
}

// printQueues prints what a server has sent to an engine, or else what it has queued for one.
func printQueues(s *server, nodes int, over time.Duration) {
	own, err := usageOf([]*server{s})
	if err != nil {
		fmt.Printf("%s: %v\n", s.name, err)
		return
	}
	for _, signal := range []string{"metrics", "traces"} {
		if sent := own[0][forwardedItems(signal, "sent")]; sent > 0 {
			lag := own[0][fmt.Sprintf("binnacle_forward_lag_seconds{signal=%q}", signal)]
			fmt.Printf("%s sent %.0f items of %s a second, and is %.0f s behind\n", s.name, sent/over.Seconds(), signal, lag)
		} else if n := dirBytes(filepath.Join(s.dir, "data", "forward", signal)); n > 0 {
			fmt.Printf("%s queued %.1f MB of %s for each node and hour\n", s.name, n/1e6/float64(nodes)/over.Hours(), signal)
		}
	}
}
