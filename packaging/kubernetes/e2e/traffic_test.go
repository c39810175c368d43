//go:build linux

package e2e

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"
)

const backendURL = "http://" + nodeIP + ":8000"

// startBackend serves the path /ok, and fails every other request.
func startBackend(t *testing.T) {
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/ok" {
			w.WriteHeader(http.StatusInternalServerError)
		}
		io.WriteString(w, `{"id": 1}`)
	})}
	go server.Serve(must(net.Listen("tcp", strings.TrimPrefix(backendURL, "http://"))))
	t.Cleanup(func() { server.Close() })
}

// Each request has its own connection, so the client never retries, and all pods get traffic.
var trafficClient = &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

// request returns an error unless the response has the status 200.
func request(url string) error {
	resp, err := trafficClient.Get(url)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s", url, resp.Status)
	}
	return nil
}

// traffic counts the requests of one step.
type traffic struct {
	stop    chan struct{}
	running sync.WaitGroup

	mu           sync.Mutex
	sent, failed int
	firstError   error
}

// startTraffic sends 20 requests a second to a Service, from the moment at which it first
// accepts a connection.
func startTraffic(host, path string) *traffic {
	tr := &traffic{stop: make(chan struct{})}
	tr.running.Go(func() {
		var url string
		for tick := time.Tick(50 * time.Millisecond); ; {
			select {
			case <-tr.stop:
				return
			case <-tick:
			}
			if url != "" {
				tr.running.Go(func() { tr.count(request(url)) })
			} else if conn, err := net.DialTimeout("tcp", host+":80", time.Second); err == nil {
				url = "http://" + conn.RemoteAddr().String() + path
				conn.Close()
			}
		}
	})
	return tr
}

func (tr *traffic) count(err error) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.sent++
	if err != nil {
		if tr.failed++; tr.failed == 1 {
			tr.firstError = fmt.Errorf("at %s: %w", time.Now().Format(time.TimeOnly), err)
		}
	}
}

// end waits for the requests in flight. The counts are final afterwards.
func (tr *traffic) end() {
	close(tr.stop)
	tr.running.Wait()
}
