package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"time"
)

// absentEngine refuses everything for now, so a manager's queues show the bytes that it would send.
func absentEngine() *httptest.Server {
	return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
}

// forwardingManager sends its series and spans to engine.
func forwardingManager(engine string) contender {
	c := defaultManager("binnacle remote", "--metrics-write", engine, "--metrics-read", engine, "--traces-write", engine)
	c.getsSpans = true
	return c
}

// printQueues prints what a server has queued for an engine, if anything.
func printQueues(s *server, nodes int, over time.Duration) {
	for _, signal := range []string{"metrics", "traces"} {
		if n := dirBytes(filepath.Join(s.dir, "data", "forward", signal)); n > 0 {
			fmt.Printf("%s queued %.1f MB of %s for each node and hour\n", s.name, n/1e6/float64(nodes)/over.Hours(), signal)
		}
	}
}
