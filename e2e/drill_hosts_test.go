//go:build drill

package e2e

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// serviceHost is a host of a backend that can stop and start on one address.
type serviceHost struct {
	addr   string
	server *http.Server
	// begun counts the requests that reached it, and cut those whose connection closed first.
	begun, cut atomic.Int64
}

func startServiceHosts(t *testing.T, n int) (hosts []*serviceHost, urls []string) {
	for range n {
		h := &serviceHost{addr: testkit.FreeAddr(t)}
		h.start(t)
		hosts, urls = append(hosts, h), append(urls, "http://"+h.addr)
	}
	return hosts, urls
}

func (h *serviceHost) start(t *testing.T) {
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h.begun.Add(1)
		_, _ = io.Copy(io.Discard, r.Body) // or the end of the connection is not noticed
		select {
		case <-time.After(40 * time.Millisecond): // so that some requests are in flight
			const body = `{"served":true}`
			w.Header().Set("Content-Length", fmt.Sprint(len(body))) // so that Flush writes all
			fmt.Fprint(w, body)
			if http.NewResponseController(w).Flush() != nil {
				h.cut.Add(1)
			}
		case <-r.Context().Done():
			h.cut.Add(1)
		}
	})}
	ln := must(net.Listen("tcp", h.addr))
	go func() { _ = server.Serve(ln) }()
	t.Cleanup(func() { _ = server.Close() })
	h.server = server
}

// stop closes the port and all connections, as the death of a process would.
func (h *serviceHost) stop() { _ = h.server.Close() }

func ordersConfig(urls ...string) object {
	backend := func(method string) object {
		return object{"endpoint": "/orders", "method": method, "backend": []object{{
			"host": urls, "url_pattern": "/", "extra_config": object{"qos/circuit-breaker": object{"max_errors": 1, "interval": 60, "timeout": 10}},
		}}}
	}
	return drillConfig(backend(http.MethodGet), backend(http.MethodPost))
}

// waitStatus waits until binnacle status has a line with all of words, and returns that line.
func (s *service) waitStatus(within time.Duration, words ...string) (found string) {
	s.t.Helper()
	testkit.WaitFor(testkit.Within(s.t, within), fmt.Sprintf("binnacle status says %q", words), func() error {
		status, _, _ := s.cli("status")
	lines:
		for line := range strings.Lines(status) {
			for _, word := range words {
				if !strings.Contains(line, word) {
					continue lines
				}
			}
			found = strings.TrimSpace(line)
			return nil
		}
		time.Sleep(time.Second) // each try starts a program
		return fmt.Errorf("it says:\n%s", status)
	})
	return found
}

// TestDrillServiceDeadHost stops one of three hosts under traffic, rolls out a harmless revision
// while it is dead, starts it again, and then pushes a revision with a mistyped host.
func TestDrillServiceDeadHost(t *testing.T) {
	needDrill(t)
	hosts, urls := startServiceHosts(t, 3)
	s := startService(t, ordersConfig(urls...))
	stopGets, stopPosts := s.flow(30, http.MethodGet, "/orders"), s.flow(30, http.MethodPost, "/orders")
	dead := hosts[2]
	testkit.WaitFor(t, "traffic at the host", func() bool { return dead.begun.Load() > 100 })

	dead.stop()
	stopped := time.Now()
	line := s.waitStatus(3*time.Minute, dead.addr, "ejected")
	t.Logf("%.0f s after the host stopped, binnacle status says: %s", time.Since(stopped).Seconds(), line)
	s.rollOut(s.renamed("harmless"), "--rollout", "steps", "--steps", "1/30s,100%/30s")
	t.Log("a harmless revision passed its gates while the host was dead")

	before, started := dead.begun.Load(), time.Now()
	dead.start(t)
	testkit.WaitFor(t, "the host's return", func() bool { return dead.begun.Load() > before })
	t.Logf("the host got traffic again %.0f s after its start", time.Since(started).Seconds())

	mistyped := testkit.FreeAddr(t)
	output, code := s.push(ordersConfig(urls[0], urls[1], "http://"+mistyped), "--rollout", "steps", "--steps", "1/30s,100%/30s")
	if code == 0 || !strings.Contains(output, mistyped) {
		t.Errorf("a revision with a mistyped host ended with exit code %d:\n%s", code, output)
	}
	lines := strings.Split(strings.TrimSpace(output), "\n")
	t.Logf("a revision with a mistyped host: %s", lines[len(lines)-1])

	gets, posts := stopGets(), stopPosts()
	failedGets, failedPosts := gets.total()-gets[http.StatusOK], posts.total()-posts[http.StatusOK]
	t.Logf("%d of %d GET and %d of %d POST requests failed; %d were in flight on the host", failedGets, gets.total(), failedPosts, posts.total(), dead.cut.Load())
	if int64(failedGets+failedPosts) > dead.cut.Load() {
		t.Errorf("more requests failed than were in flight: GET %v, POST %v", gets, posts)
	}
}

// TestDrillServiceLocalLimits uses up daily limits, and counts what passes afterwards.
func TestDrillServiceLocalLimits(t *testing.T) {
	needDrill(t)
	const perNode = 10
	_, urls := startServiceHosts(t, 1)
	total := object{"max_rate": perNode, "capacity": perNode, "every": "24h"}
	limited := func(path string, endpoint, backend object) object {
		return object{"endpoint": path, "extra_config": endpoint, "backend": []object{{"host": urls, "url_pattern": "/", "extra_config": backend}}}
	}
	endpoints := []object{
		limited("/endpoint", object{"qos/ratelimit/router": total}, nil),
		limited("/client", object{"qos/ratelimit/router": object{"client_max_rate": perNode, "client_capacity": perNode, "every": "24h", "strategy": "ip"}}, nil),
		limited("/backend", nil, object{"qos/ratelimit/proxy": total}),
	}
	s := startService(t, drillConfig(endpoints...))
	allowed := map[string]int{}
	count := func(when string) {
		t.Helper()
		configured := perNode * len(s.nodes)
		for _, path := range []string{"/endpoint", "/client", "/backend"} {
			for range 2 * configured {
				if s.request(http.MethodGet, path) == http.StatusOK {
					allowed[path]++
				}
			}
			if allowed[path] != configured {
				t.Errorf("%s: %s has allowed %d requests; want %d", when, path, allowed[path], configured)
			}
		}
		t.Logf("%-24s configured %d; allowed so far by the endpoint's limit %d, the client's %d, the backend's %d",
			when+":", configured, allowed["/endpoint"], allowed["/client"], allowed["/backend"])
	}
	count("three nodes")
	s.rollOut(drillConfig(limited("/new", nil, nil), endpoints[2], endpoints[1], endpoints[0]), "--rollout", "all")
	count("after a rollout")
	s.grow()
	count("with a fourth node")
	s.manager.kill(t)
	count("without the manager")
	s.runManager()
	s.waitStates(testkit.Timeout, map[string]api.NodeState{"gw-1": api.Alive, "gw-2": api.Alive, "gw-3": api.Alive, "gw-4": api.Alive})
	count("with the manager back")
}
