package hostpool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// How a host of a testNet behaves, beside responding with a status.
const (
	refuses = -iota - 1
	dropsPackets
	hangs
	cutsOff
	connectsSlowly
)

// testNet has real HTTP servers and a real transport on in-memory connections, so that it
// runs on a fake clock. It is the pool's Observer.
type testNet struct {
	*Transport
	t *testing.T

	mu       sync.Mutex // guards what follows
	hosts    []string
	behavior map[string]int // by host name; 0 is status 200
	dials    map[string]int
	received []string // "host method path body"
	events   []string
}

func newTestNet(t *testing.T, s Settings, hosts ...string) *testNet {
	n := &testNet{t: t, behavior: map[string]int{}, dials: map[string]int{}}
	n.setHosts(hosts...)
	base := &http.Transport{DialContext: n.dial, DisableKeepAlives: true}
	o := Options{
		Settings: s, Budget: new(Budget), Observer: n, CheckTransport: base,
		Health: func(*url.URL) (*Health, func()) { return new(Health), func() {} },
		Source: func() ([]string, error) {
			n.mu.Lock()
			defer n.mu.Unlock()
			return n.hosts, nil
		},
	}
	if s.HealthCheck.Path != "" {
		o.Checker = func(u *url.URL) (*Checker, func()) { return NewChecker(u, s.HealthCheck) }
	}
	n.Transport = &Transport{Pool: New(o), Next: base, Moved: func(context.Context, *url.URL) {}}
	t.Cleanup(n.Pool.Close)
	return n
}

func (n *testNet) setHosts(names ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hosts = nil
	for _, name := range names {
		n.hosts = append(n.hosts, "http://"+name)
	}
}

func (n *testNet) set(behavior int, names ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, name := range names {
		n.behavior[name] = behavior
	}
}

func (n *testNet) note(list *[]string, entry string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	*list = append(*list, entry)
}

// expect compares a list with want, and empties it.
func (n *testNet) expect(list *[]string, want ...string) {
	n.t.Helper()
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	if !slices.Equal(*list, want) {
		n.t.Errorf("got %q; want %q", *list, want)
	}
	*list = nil
}

func (n *testNet) Ejected(u *url.URL, why reason.Reason) {
	n.note(&n.events, fmt.Sprint("ejected ", u.Host, " ", why))
}
func (n *testNet) Returned(u *url.URL)                    { n.note(&n.events, "returned "+u.Host) }
func (n *testNet) Repeated(*url.URL, reason.Reason, bool) {}

func (n *testNet) dial(_ context.Context, _, addr string) (net.Conn, error) {
	name, _, _ := net.SplitHostPort(addr)
	n.mu.Lock()
	behavior := n.behavior[name]
	n.dials[name]++
	n.mu.Unlock()
	switch behavior {
	case connectsSlowly:
		time.Sleep(callTimeout / 2)
		behavior = 0
	case dropsPackets:
		<-n.t.Context().Done()
		fallthrough
	case refuses:
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	}
	client, server := net.Pipe()
	go http.Serve(&oneConn{server}, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { //nolint:errcheck // it ends after one connection
		body, _ := io.ReadAll(r.Body)
		n.note(&n.received, strings.TrimSpace(fmt.Sprintf("%s %s %s %.10s", r.Host, r.Method, r.URL, body)))
		switch behavior {
		case hangs:
			<-r.Context().Done()
		case cutsOff:
			panic(http.ErrAbortHandler)
		default:
			w.WriteHeader(cmp.Or(behavior, http.StatusOK))
		}
	}))
	return client, nil
}

type oneConn struct{ conn net.Conn }

func (l *oneConn) Accept() (c net.Conn, _ error) {
	c, l.conn = l.conn, nil
	if c == nil {
		return nil, net.ErrClosed
	}
	return c, nil
}
func (*oneConn) Close() error   { return nil }
func (*oneConn) Addr() net.Addr { return &net.TCPAddr{} }

const callTimeout = 3 * time.Second

// call sends a request as Lura does, with a body that can be read once. It returns 0 for an error.
func (n *testNet) call(method, host, body string) int {
	_, _ = n.Pool.Hosts() // as the balancer does
	ctx, cancel := context.WithTimeout(n.t.Context(), callTimeout)
	defer cancel()
	req, _ := http.NewRequestWithContext(ctx, method, "http://"+host+"/x", nil)
	if body != "" {
		req.Body = io.NopCloser(strings.NewReader(body))
	}
	resp, err := n.RoundTrip(req)
	if err != nil {
		return 0
	}
	resp.Body.Close()
	return resp.StatusCode
}

func (n *testNet) expectCall(method, host, body string, status int) {
	n.t.Helper()
	if got := n.call(method, host, body); got != status {
		n.t.Errorf("%s to %s: got status %d; want %d", method, host, got, status)
	}
}

func (n *testNet) expectHosts(want string) {
	n.t.Helper()
	hosts, _ := n.Pool.Hosts()
	if got := strings.ReplaceAll(strings.Join(hosts, " "), "http://", ""); got != want {
		n.t.Errorf("the hosts in use are %q; want %q", got, want)
	}
}

func TestFailoverAndReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNet(t, DefaultSettings(), "a", "b", "b")
		n.set(refuses, "a")
		for _, length := range []time.Duration{2, 4, 8, 10, 10} {
			n.expectCall("POST", "a", "order", 200)
			n.expect(&n.received, "b POST /x order")
			testkit.Step(length*time.Second - time.Millisecond)
			n.expectHosts("b b")
			testkit.Step(time.Millisecond)
			n.expectHosts("a b b")
		}
		n.set(200, "a")
		n.expectCall("POST", "a", "order", 200)
		n.expect(&n.events, "ejected a connection_refused", "returned a")
	})
}

func TestAHangingDialLeavesTimeForAnotherHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNet(t, DefaultSettings(), "a", "b")
		n.set(dropsPackets, "a")
		began := time.Now()
		n.expectCall("POST", "a", "order", 200)
		if took := time.Since(began); took != callTimeout/3 {
			t.Errorf("the call took %v; want a third of its timeout", took)
		}
		n.expect(&n.received, "b POST /x order")
		n.expect(&n.events, "ejected a backend_timeout")

		testkit.Step(firstEjection)
		go n.call("GET", "a", "")
		synctest.Wait()
		n.expectHosts("b") // only the trial waits for it
		testkit.Step(callTimeout)
	})
}

func TestASlowHostIsBetterThanNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNet(t, DefaultSettings(), "a", "b")
		n.set(connectsSlowly, "a")
		n.set(refuses, "b")
		n.expectCall("POST", "a", "order", 200)
		n.expect(&n.received, "a POST /x order")
		n.expectHosts("a")
	})
}

func TestTheListIsNeverEmpty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNet(t, DefaultSettings(), "a", "b", "c")
		n.set(refuses, "a", "b", "c")
		n.expectCall("GET", "a", "", 0)
		n.expectHosts("a b c")
		n.set(200, "c")
		n.expectCall("GET", "a", "", 200)
		n.expectHosts("c")

		names := strings.Split("d e f g h i j k l m", " ")
		n.setHosts(names...)
		n.set(refuses, names...)
		n.expectCall("GET", "d", "", 0)
		clear(n.dials)
		n.expectCall("GET", "d", "", 0)
		if len(n.dials) != maxAttempts {
			t.Errorf("a call to a dead backend dialed %v", n.dials)
		}
	})
}

func TestASentCallIsNotRepeated(t *testing.T) {
	for behavior, status := range map[int]int{hangs: 0, cutsOff: 0, 503: 503} {
		synctest.Test(t, func(t *testing.T) {
			n := newTestNet(t, DefaultSettings(), "a", "b")
			n.set(behavior, "a")
			for range DefaultSettings().Failover.MaxErrors {
				n.expectHosts("a b")
				n.expectCall("PUT", "a", "order", status)
				n.expect(&n.received, "a PUT /x order")
			}
			n.expectHosts("b")
		})
	}
}

func TestErrorsEjectOnlyOutliers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNet(t, DefaultSettings(), "a", "b", "c")
		n.set(500, "a", "b", "c")
		fail := func(hosts ...string) {
			for range 10 {
				for _, host := range hosts {
					n.call("GET", host, "")
				}
			}
		}
		fail("a", "b", "c")
		n.expect(&n.events)

		n.set(200, "c")
		fail("c", "a")
		n.expectHosts("b c")
		fail("b")
		n.expectHosts("a b c") // one host is not left alone with all the load
	})
}

func TestAnotherBackendDoesNotShortenEjections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNet(t, DefaultSettings(), "a", "b")
		n.set(500, "a")
		for range DefaultSettings().Failover.MaxErrors - 1 {
			n.call("GET", "a", "")
		}
		for _, length := range []time.Duration{2, 4, 8, 16, 30} {
			n.call("GET", "a", "")
			time.Sleep(length*time.Second - time.Millisecond)
			n.expectHosts("b")
			time.Sleep(time.Millisecond)
			n.Pool.view.Load().members[0].health.visit().succeed() // as a backend does that shares the host
		}
	})
}

func TestTheClientsFaultsEjectNoHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNet(t, DefaultSettings(), "a", "b")
		n.set(hangs, "a")
		for range 10 {
			body, upload := io.Pipe()
			upload.CloseWithError(errors.New("the upload broke"))
			broken, _ := http.NewRequestWithContext(t.Context(), "POST", "http://a/x", body)
			ctx, leave := context.WithCancel(t.Context())
			time.AfterFunc(time.Second, leave)
			abandoned, _ := http.NewRequestWithContext(ctx, "GET", "http://a/x", nil)
			for _, req := range []*http.Request{broken, abandoned} {
				if _, err := n.RoundTrip(req); err == nil {
					t.Fatalf("%s succeeded", req.Method)
				}
			}
		}
		n.expect(&n.events)
	})
}

func retrying(b RetryBlock) Settings {
	var s Settings // errors eject no host
	b.Apply(&s, nil)
	return s
}

func TestRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNet(t, retrying(RetryBlock{TryTimeout: "1s", Budget: new(1.0)}), "a", "b")
		for _, behavior := range []int{503, cutsOff, hangs} {
			n.set(behavior, "a")
			n.expectCall("PUT", "a", "order", 200)
			n.expect(&n.received, "a PUT /x order", "b PUT /x order")
			n.expectCall("POST", "a", "order", max(behavior, 0))
			n.expect(&n.received, "a POST /x order")
			n.expectCall("PUT", "a", strings.Repeat("x", maxReplayBytes+1), max(behavior, 0))
			n.expect(&n.received, "a PUT /x xxxxxxxxxx")
		}
		n.set(500, "a")
		n.expectCall("GET", "a", "", 500)
		n.expect(&n.received, "a GET /x")

		n.set(hangs, "a", "b")
		began := time.Now()
		n.expectCall("GET", "a", "", 0)
		if time.Since(began) != callTimeout {
			t.Errorf("the retries took %v; want the call's timeout", time.Since(began))
		}
		n.expect(&n.received, "a GET /x", "b GET /x", "a GET /x")
	})
}

func TestRetryBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNet(t, retrying(RetryBlock{}), "a")
		n.set(503, "a")
		for range 100 {
			n.expectCall("GET", "a", "", 503)
		}
		if retries := len(n.received) - 100; retries < 28 || retries > retryBurst+20 {
			t.Errorf("100 calls had %d retries; want the saved ones and a fifth", retries)
		}
	})
}

func TestHealthChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Settings
		(&HealthCheckBlock{Path: "/up"}).Apply(&s, nil)
		n := newTestNet(t, s, "a", "b")
		n.set(503, "a")
		testkit.Step(time.Minute)
		n.expect(&n.received)

		ctx, retire := context.WithCancel(t.Context())
		go n.Pool.Check(ctx.Done())
		synctest.Wait()
		n.expectHosts("a b")
		testkit.Step(s.HealthCheck.Interval + time.Millisecond)
		n.setHosts("a", "c")
		n.expectHosts("c")
		n.set(204, "a")
		testkit.Step(2 * s.HealthCheck.Interval)
		n.expect(&n.events, "ejected a backend_status", "returned a")
		n.mu.Lock()
		if n.dials["b"] != 2 || n.dials["c"] < 2 {
			t.Errorf("checks by host: %v; want none for b after its removal", n.dials)
		}
		n.mu.Unlock()

		retire()
		synctest.Wait()
		n.received = nil
		testkit.Step(time.Minute)
		n.expect(&n.received)
	})
}

func TestReaddress(t *testing.T) {
	from, _ := url.Parse("http://ann:secret@a/v1")
	for to, want := range map[string]string{
		"https://b:8443":        "https://b:8443/x%2Fy?q=1 b:8443 ",
		"http://bob:other@b/v2": "http://bob:other@b/v2/x%2Fy?q=1 b bob",
	} {
		req, _ := http.NewRequest("GET", from.String()+"/x%2Fy?q=1", nil)
		req.SetBasicAuth("ann", "secret")
		u, _ := url.Parse(to)
		out := readdress(req, from, u)
		if user, _, _ := out.BasicAuth(); out.URL.String()+" "+out.Host+" "+user != want {
			t.Errorf("to %s: got %s for %s as %q; want %q", to, out.URL, out.Host, user, want)
		}
	}
}
