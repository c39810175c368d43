//go:build drill

package e2e

import (
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// The tests named TestDrillService* show that many gateways behave as one service. They run
// with make drill-service, and log their figures.

// A service is a manager and three nodes behind HAProxy, with default settings.
type service struct {
	*cluster
	// url is the address of HAProxy.
	url   string
	proxy *haproxy
	conf  object // of the last rollout
}

// serviceSlots is the most nodes that a service can have.
const serviceSlots = 6

// needDrill skips a test unless make drill-service runs it.
func needDrill(t *testing.T) {
	if !testkit.FullLoad() {
		t.Skip("run make drill-service")
	}
	needCommand(t, "haproxy")
}

// startService returns a service whose nodes run conf as their group's revision. flags are the manager's.
func startService(t *testing.T, conf object, flags ...string) *service {
	t.Helper()
	needDrill(t)
	s := &service{cluster: startManager(t, flags...), conf: conf}
	front := testkit.FreeAddr(t)
	s.url = "http://" + front
	// HAProxy retries nothing, and does not depend on the manager.
	s.proxy = startHAProxy(t, fmt.Sprintf(`global
    stats socket %s level admin
defaults
    mode http
    retries 0
    timeout connect 5s
    timeout client 60s
    timeout server 60s
listen gateways
    bind %s
    balance roundrobin
    option httpchk GET /__health
    server-template gw %d 127.0.0.1:1 check inter 1s rise 1 disabled
`, documentedSocket, front, serviceSlots))
	for range 3 {
		s.grow()
	}
	s.rollOut(conf, "--rollout", "all")
	return s
}

// grow starts another node, and returns when HAProxy sends it traffic.
func (s *service) grow() *node {
	s.t.Helper()
	slot := len(s.nodes) + 1
	n := s.addNode(fmt.Sprintf("gw-%d", slot), s.conf)
	s.waitStates(testkit.Timeout, map[string]api.NodeState{n.name: api.Alive})
	s.waitApplied()
	host, port, _ := strings.Cut(n.addr, ":")
	testkit.WaitFor(s.t, "HAProxy takes the node", func() error {
		return s.proxy.command(fmt.Sprintf("set server gateways/gw%d addr %s port %s; set server gateways/gw%[1]d check-port %[3]s; enable server gateways/gw%[1]d", slot, host, port))
	})
	s.proxy.waitUp(s.t, s.nodes...)
	return n
}

// command sends a line to HAProxy's administration socket.
func (h *haproxy) command(line string) error {
	conn, err := net.Dial("unix", h.socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := fmt.Fprintln(conn, line); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, conn)
	return err
}

// push runs binnacle config push with conf and flags, and returns its output and exit code.
func (s *service) push(conf object, flags ...string) (output string, code int) {
	s.t.Helper()
	file := filepath.Join(s.dir, "revision.json")
	writeJSON(s.t, file, conf)
	stdout, stderr, code := s.cli(append(append([]string{"config", "push"}, flags...), file)...)
	return stdout + stderr, code
}

// rollOut is push for a rollout that must complete.
func (s *service) rollOut(conf object, flags ...string) {
	s.t.Helper()
	if output, code := s.push(conf, flags...); code != 0 {
		s.t.Fatalf("the rollout ended with exit code %d:\n%s", code, output)
	}
	s.conf = conf
}

// renamed returns the running configuration with nothing changed but its name.
func (s *service) renamed(name string) object {
	conf := maps.Clone(s.conf)
	conf["name"] = name
	return conf
}

// request sends one request through HAProxy, and returns its status, or 0 without a complete
// response. header has names and values in turn.
func (s *service) request(method, path string, header ...string) int {
	var body io.Reader
	if method != http.MethodGet {
		body = strings.NewReader(`{"drill":true}`)
	}
	req := must(http.NewRequest(method, s.url+path, body))
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	resp, err := serviceClient.Do(req)
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		return 0
	}
	return resp.StatusCode
}

// statusCounts counts responses by status.
type statusCounts map[int]int

func (c statusCounts) total() (n int) {
	for _, count := range c {
		n += count
	}
	return n
}

// flow sends requests at a steady rate, however long each takes. stop waits for those in flight.
func (s *service) flow(perSecond int, method, path string, header ...string) (stop func() statusCounts) {
	var (
		mu       sync.Mutex // guards counts
		counts   = statusCounts{}
		requests sync.WaitGroup
		quit     = make(chan struct{})
	)
	requests.Go(func() {
		tick := time.NewTicker(time.Second / time.Duration(perSecond))
		defer tick.Stop()
		for {
			select {
			case <-quit:
				return
			case <-tick.C:
			}
			requests.Go(func() {
				status := s.request(method, path, header...)
				mu.Lock()
				defer mu.Unlock()
				counts[status]++
			})
		}
	})
	stop = sync.OnceValue(func() statusCounts {
		close(quit)
		requests.Wait()
		return counts
	})
	s.t.Cleanup(func() { stop() })
	return stop
}
