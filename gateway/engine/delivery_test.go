//go:build e2e

package engine

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/nats-io/nats.go"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func brokerEndpoint(path, timeout, host, block string) string {
	return fmt.Sprintf(`{"endpoint": %q, "method": "POST", "timeout": %q,
		"backend": [{"host": [%q], "disable_host_sanitize": true, "url_pattern": "/", "extra_config": {%s}}]}`, path, timeout, host, block)
}

func wantPostStatus(t *testing.T, e *Engine, path, body string, want int) {
	t.Helper()
	if got := callEngine(e, "POST", path, body).Code; got != want {
		t.Errorf("POST %s: got %d; want %d", path, got, want)
	}
}

// testDelivery checks that RabbitMQ has each message that got a 200, and that agents lose none.
func testDelivery(t *testing.T, port int) {
	host := fmt.Sprint("amqp://guest:guest@127.0.0.1:", port)
	conn, err := amqp.Dial(host)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	t.Run("confirms", func(t *testing.T) { testConfirms(t, host, ch) })
	t.Run("blocked broker", func(t *testing.T) { testBlockedBroker(t, port) })
	t.Run("auto_ack", func(t *testing.T) { testAgentSwap(t, host, `"auto_ack": true`, `"auto_ack": true`) })
	t.Run("auto_ack, new connection", func(t *testing.T) { testAgentSwap(t, host, `"auto_ack": true`, `"prefetch_count": 7`) })
	t.Run("deleted with its consumer", func(t *testing.T) { testAgentSwap(t, host, `"delete": true`, `"delete": true`) })
	t.Run("no-op", func(t *testing.T) {
		testAgentRetries(t, host, `{"url_pattern": "/flaky", "encoding": "no-op", "method": "POST"}`)
	})
	t.Run("error details", func(t *testing.T) {
		testAgentRetries(t, host, `{"url_pattern": "/"}, {"url_pattern": "/flaky", "extra_config": {"backend/http": {"return_error_details": "a"}}}`)
	})
}

func testConfirms(t *testing.T, host string, ch *amqp.Channel) {
	_, err := ch.QueueDeclare("five", true, false, false, false, amqp.Table{"x-max-length": 5, "x-overflow": "reject-publish"})
	if err := errors.Join(err, ch.QueueBind("five", "five", "amq.topic", false, nil)); err != nil {
		t.Fatal(err)
	}
	e := newEngine(t, conf(brokerEndpoint("/to/{key}/{ttl}", "1m", host,
		`"backend/amqp/producer": {"exchange": "amq.topic", "durable": true, "mandatory": true, "routing_key": "Key", "exp_key": "Ttl"}`)))
	var accepted sync.Map
	var wg sync.WaitGroup
	for i := range 50 {
		wg.Go(func() { wantPostStatus(t, e, "/to/nowhere/600000", "", 500) })
		wg.Go(func() {
			if callEngine(e, "POST", "/to/five/600000", fmt.Sprint(i)).Code == 200 {
				accepted.Store(fmt.Sprint(i), true)
			}
		})
	}
	wantPostStatus(t, e, "/to/five/invalid", "", 500)
	wantPostStatus(t, e, "/to/"+strings.Repeat("a", 256)+"/600000", "", 500)
	wg.Wait()
	for range 5 {
		m, _, err := ch.Get("five", true)
		if _, ok := accepted.LoadAndDelete(string(m.Body)); !ok || m.DeliveryMode != amqp.Persistent {
			t.Errorf("message %q: accepted = %t, delivery mode %d, %v", m.Body, ok, m.DeliveryMode, err)
		}
	}
	for body := range accepted.Range {
		t.Errorf("message %s got 200, and is not in the queue", body)
	}
	wantPostStatus(t, e, "/to/five/600000", "", 200)
}

// testBlockedBroker stops reading from the gateway, as RabbitMQ does under a memory alarm.
func testBlockedBroker(t *testing.T, port int) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	out, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	go func() {
		if in, err := ln.Accept(); err == nil {
			defer in.Close()
			go func() { _, _ = io.CopyN(out, in, 1<<20) }()
			_, _ = io.Copy(in, out)
		}
	}()
	withTimeout := func(timeout string) []byte {
		return conf(brokerEndpoint("/a", timeout, "amqp://guest:guest@"+ln.Addr().String()+"?heartbeat=3600", `"backend/amqp/producer": {"exchange": "blocked"}`))
	}
	e := newEngine(t, withTimeout("1m"))
	wantPostStatus(t, e, "/a", "", 200)
	swapTo(t, e, withTimeout("100ms"))
	for range 8 { // more than the sockets buffer
		wantPostStatus(t, e, "/a", strings.Repeat("a", 2<<20), 500)
	}
}

// agentConf has an agent with its own queue, and the endpoint /publish for that queue.
func agentConf(t *testing.T, host, settings, backendHost, backends string) []byte {
	queue := fmt.Sprintf(`"name": %[1]q, "exchange": %[1]q, "durable": true, %s`, t.Name(), settings)
	return fmt.Appendf(nil, `{"version": 3, "host": [%q], "endpoints": [%s], "async_agent": [{"name": "mover", "backend": [%s],
		"consumer": {"topic": "#", "workers": 2, "timeout": "1m"}, "extra_config": {"async/amqp": {"host": %q, %s}}}]}`,
		backendHost, brokerEndpoint("/publish", "1m", host, `"backend/amqp/producer": {`+queue+`}`), backends, host, queue)
}

func connectedAgent(t *testing.T, raw []byte) *Engine {
	e := newEngine(t, raw)
	testkit.WaitFor(t, "the agent to connect", func() bool { return strings.Contains(callEngine(e, "GET", "/__health", "").Body.String(), "mover") })
	return e
}

func testAgentSwap(t *testing.T, host, before, after string) {
	const messages, backends = 200, `{"url_pattern": "/", "method": "POST"}`
	var bodies sync.Map
	var passed atomic.Int32
	swapped := make(chan struct{})
	backend := serverFor(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		select {
		case <-swapped:
		case <-t.Context().Done():
		}
		if _, again := bodies.LoadOrStore(string(body), true); again {
			t.Errorf("message %s came twice", body)
		}
		passed.Add(1)
		fmt.Fprint(w, "{}")
	})
	e := connectedAgent(t, agentConf(t, host, before, backend, backends))
	for i := range messages {
		wantPostStatus(t, e, "/publish", fmt.Sprint(i), 200)
	}
	swapTo(t, e, agentConf(t, host, after, backend, backends))
	close(swapped)
	testkit.WaitFor(t, "all messages", func() bool { return passed.Load() >= messages })
}

func testAgentRetries(t *testing.T, host, backends string) {
	var calls atomic.Int32
	backend := serverFor(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/flaky" && calls.Add(1) < 3 {
			w.WriteHeader(http.StatusInternalServerError)
		}
		fmt.Fprint(w, "{}")
	})
	e := connectedAgent(t, agentConf(t, host, `"auto_ack": false`, backend, backends))
	wantPostStatus(t, e, "/publish", "a", 200)
	testkit.WaitFor(t, "the third delivery", func() bool { return calls.Load() == 3 })
}

// startNATS runs a server that refuses the subject "denied", and returns it with a
// subscription to "orders".
func startNATS(t *testing.T, addr string) (*os.Process, *nats.Subscription) {
	file := filepath.Join(t.TempDir(), "nats.conf")
	if err := os.WriteFile(file, fmt.Appendf(nil, `listen: %q
		authorization {users: [{user: a, password: b, permissions: {publish: {deny: denied}}}]}`, addr), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), natsServer(t), "-c", file)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	var conn *nats.Conn
	testkit.WaitFor(t, "NATS listens", func() (err error) {
		conn, err = nats.Connect("a:b@"+addr, nats.NoReconnect())
		return err
	})
	t.Cleanup(conn.Close)
	orders, err := conn.SubscribeSync("orders")
	if err := errors.Join(err, conn.Flush()); err != nil {
		t.Fatal(err)
	}
	return cmd.Process, orders
}

func natsServer(t *testing.T) string {
	for _, name := range []string{"nats-server", "/usr/sbin/nats-server"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Skip("NATS is not installed (Debian's package is nats-server)")
	return ""
}

func TestNATS(t *testing.T) {
	addr := testkit.FreeAddr(t)
	t.Setenv("NATS_SERVER_URL", "nats://a:b@"+addr)
	raw := conf(brokerEndpoint("/orders", "1m", "nats://", `"backend/pubsub/publisher": {"topic_url": "orders?natsv2"}`),
		brokerEndpoint("/hasty", "200ms", "nats://", `"backend/pubsub/publisher": {"topic_url": "other"}`),
		brokerEndpoint("/denied", "1m", "nats://", `"backend/pubsub/publisher": {"topic_url": "denied"}`),
		brokerEndpoint("/next", "200ms", "nats://", `"backend/pubsub/subscriber": {"subscription_url": "orders?natsv2"}`))
	e := newEngine(t, raw)
	succeeds := func(path string) bool { return callEngine(e, "POST", path, "{}").Code == 200 }
	receives := func(body string) bool {
		return strings.Contains(callEngine(e, "POST", "/next", "").Body.String(), body)
	}
	for round := range 2 { // the server is away at the first request, and again later
		wantPostStatus(t, e, "/orders", "refused", 500)
		server, orders := startNATS(t, addr)
		testkit.WaitFor(t, "the publisher to connect", func() bool { return succeeds("/orders") })
		if m, err := orders.NextMsg(testkit.Timeout); err != nil || string(m.Data) != "{}" {
			t.Fatalf("got %v, %v; want the accepted message", m, err)
		}
		wantPostStatus(t, e, "/denied", "", 500)

		testkit.WaitFor(t, "the subscriber to connect", func() bool {
			probe := fmt.Sprintf(`{"round":%d}`, round)
			wantPostStatus(t, e, "/orders", probe, 200)
			return receives(probe)
		})
		wantPostStatus(t, e, "/orders", `{"kept":1}`, 200)
		swapTo(t, e, raw)
		testkit.WaitFor(t, "the message from before the swap", func() bool { return receives("kept") })

		testkit.WaitFor(t, "the new publishers to connect", func() bool { return succeeds("/orders") && succeeds("/hasty") })
		if err := server.Signal(syscall.SIGSTOP); err != nil {
			t.Fatal(err)
		}
		if _, err := syscall.Wait4(server.Pid, nil, syscall.WUNTRACED, nil); err != nil {
			t.Fatal(err)
		}
		wantPostStatus(t, e, "/hasty", "", 500)
		if err := server.Kill(); err != nil {
			t.Fatal(err)
		}
	}
}
