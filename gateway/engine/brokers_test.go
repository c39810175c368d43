//go:build e2e

package engine

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// rabbit starts a RabbitMQ of its own, and returns its port.
func rabbit(t *testing.T) int {
	t.Helper()
	const server = "/usr/lib/rabbitmq/bin/rabbitmq-server"
	if _, err := os.Stat(server); err != nil {
		t.Skip("RabbitMQ is not installed (Debian's package is rabbitmq-server); without it the recorded answers still cover what is sent to a broker")
	}
	home, port, names := t.TempDir(), testkit.FreePort(t), fmt.Sprint("ERL_EPMD_PORT=", testkit.FreePort(t))
	cmd := exec.Command(server)
	cmd.Dir = home // it may leave a dump there
	cmd.Env = append(os.Environ(), "HOME="+home, names, "ERL_EPMD_ADDRESS=127.0.0.1",
		"RABBITMQ_NODENAME=test@localhost", "RABBITMQ_NODE_IP_ADDRESS=127.0.0.1", fmt.Sprint("RABBITMQ_NODE_PORT=", port), fmt.Sprint("RABBITMQ_DIST_PORT=", testkit.FreePort(t)),
		"RABBITMQ_MNESIA_BASE="+home, "RABBITMQ_LOG_BASE="+home, "RABBITMQ_ENABLED_PLUGINS_FILE="+filepath.Join(home, "plugins"), "RABBITMQ_CONF_ENV_FILE=/dev/null")
	// The script starts other processes. In a session of their own they can be killed together,
	// and Linux gives them their own share of the processors.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Stdout = t.Output()
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		cmd.Wait()
		testkit.WaitFor(t, "the name server of RabbitMQ to end", func() bool { // not before it has noticed the end of the broker
			kill := exec.Command("epmd", "-kill")
			kill.Env = append(os.Environ(), names)
			out, _ := kill.CombinedOutput()
			return !strings.Contains(string(out), "living nodes")
		})
	})
	testkit.WaitFor(testkit.Within(t, 5*testkit.Timeout), "RabbitMQ listens", func() error {
		c, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			return err
		}
		return c.Close()
	})
	return port
}

// wire passes connections on to a port, until they are cut.
type wire struct {
	net.Listener
	mu    sync.Mutex
	conns []net.Conn
}

func newWire(t *testing.T, port int) *wire {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	w := &wire{Listener: ln}
	t.Cleanup(func() { ln.Close(); w.cut() })
	go func() {
		for {
			in, err := ln.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
			if err != nil {
				in.Close()
				continue
			}
			w.mu.Lock()
			w.conns = append(w.conns, in, out)
			w.mu.Unlock()
			go io.Copy(in, out)
			go io.Copy(out, in)
		}
	}()
	return w
}

func (w *wire) cut() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.conns {
		c.Close()
	}
	w.conns = nil
}

func TestRabbitMQ(t *testing.T) {
	port := rabbit(t)
	t.Run("amqp", func(t *testing.T) { testAMQP(t, newWire(t, port)) })
	t.Run("pubsub", func(t *testing.T) { testPubSub(t, port) })
	t.Run("delivery", func(t *testing.T) { testDelivery(t, port) })
}

// testPubSub gets every published message back, over swaps and a lost connection.
func testPubSub(t *testing.T, port int) {
	conn, err := amqp.Dial(fmt.Sprint("amqp://guest:guest@127.0.0.1:", port))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	_, err = ch.QueueDeclare("inbox", true, false, false, false, nil)
	if err := errors.Join(err, ch.QueueBind("inbox", "", "amq.fanout", false, nil)); err != nil {
		t.Fatal(err)
	}
	broker := newWire(t, port)
	t.Setenv("RABBIT_SERVER_URL", "amqp://guest:guest@"+broker.Addr().String())
	raw := []byte(`{"version": 3, "timeout": "1m", "endpoints": [
		{"endpoint": "/publish", "method": "POST", "backend": [{"host": ["rabbit://"], "disable_host_sanitize": true, "url_pattern": "/",
			"extra_config": {"backend/pubsub/publisher": {"topic_url": "amq.fanout"}}}]},
		{"endpoint": "/next", "backend": [{"host": ["rabbit://"], "disable_host_sanitize": true, "url_pattern": "/",
			"extra_config": {"backend/pubsub/subscriber": {"subscription_url": "inbox"}}}]}]}`)
	e := newEngine(t, raw)
	_, url := serve(t, e, ServerSettings{})
	swap := func() {
		if err := e.Apply(t.Context(), raw, ref(2)); err != nil {
			t.Fatal(err)
		}
	}
	for round, disturb := range []func(){swap, swap, broker.cut, swap} {
		disturb()
		missing := map[string]bool{}
		for i := range 10 {
			body := fmt.Sprintf(`{"n":%d}`, 10*round+i)
			missing[body] = true
			postUntilOK(t, url+"/publish", body)
		}
		testkit.WaitFor(t, fmt.Sprint("all messages of round ", round), func() bool {
			_, _, body := get(t, url+"/next")
			delete(missing, body)
			return len(missing) == 0
		})
	}
}

func postUntilOK(t *testing.T, url, body string) {
	t.Helper()
	testkit.WaitFor(t, "a message to be published", func() bool {
		resp, err := http.Post(url, "application/json", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	})
}

// testAMQP publishes requests, gets them back as answers and by an agent,
// over swaps and a lost connection.
func testAMQP(t *testing.T, broker *wire) {
	var mu sync.Mutex
	passed := map[string]int{}
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		mu.Lock()
		passed[string(b)]++
		mu.Unlock()
		io.WriteString(w, "{}")
	}))
	defer backend.Close()
	raw := []byte(strings.NewReplacer("BROKER", "amqp://guest:guest@"+broker.Addr().String()+"/", "BACKEND", backend.URL).Replace(`{"version": 3, "timeout": "1m", "endpoints": [
		{"endpoint": "/publish/{key}", "method": "POST", "backend": [{"host": ["BROKER"], "disable_host_sanitize": true, "url_pattern": "/", "extra_config": {
			"backend/amqp/producer": {"name": "a", "exchange": "shop", "durable": true, "routing_key": "Key"}}}]},
		{"endpoint": "/next", "backend": [{"host": ["BROKER"], "disable_host_sanitize": true, "url_pattern": "/", "extra_config": {
			"backend/amqp/consumer": {"name": "answers", "exchange": "shop", "durable": true, "routing_key": ["answer"], "prefetch_count": 1}}}]},
		{"endpoint": "/empty", "timeout": "100ms", "backend": [{"host": ["BROKER"], "disable_host_sanitize": true, "url_pattern": "/", "extra_config": {
			"backend/amqp/consumer": {"name": "empty", "exchange": "shop", "durable": true, "routing_key": ["none"]}}}]}],
		"async_agent": [{"name": "orders", "consumer": {"topic": "order.#", "workers": 4, "timeout": "1m"},
			"backend": [{"host": ["BACKEND"], "url_pattern": "/", "method": "POST"}],
			"extra_config": {"async/amqp": {"name": "orders", "host": "BROKER", "exchange": "shop", "durable": true, "prefetch_count": 10}}}]}`))
	e := newEngine(t, raw)
	_, url := serve(t, e, ServerSettings{})
	publish := func(key, body string) { postUntilOK(t, url+"/publish/"+key, body) }
	next := func(want string) {
		t.Helper()
		testkit.WaitFor(t, "the message as an answer", func() bool {
			status, _, body := get(t, url+"/next")
			return status == http.StatusOK && body == want
		})
	}
	testkit.WaitFor(t, "the agent to be connected", func() bool {
		_, _, body := get(t, url+"/__health")
		return strings.Contains(body, "orders")
	})
	if status, _, body := get(t, url+"/empty"); status == http.StatusOK {
		t.Errorf("an empty queue answered %s", body)
	}
	// The broker drops messages until the consumer has bound its queue.
	var answered atomic.Bool
	go func() {
		for !answered.Load() && t.Context().Err() == nil {
			if resp, err := http.Get(url + "/next"); err == nil {
				resp.Body.Close()
				answered.Store(resp.StatusCode == http.StatusOK)
			}
		}
	}()
	testkit.WaitFor(t, "the queue to be bound", func() bool {
		publish("answer", `{"n":0}`)
		return answered.Load()
	})
	publish("answer", `{"n":1}`)
	next(`{"n":1}`)

	const orders = 200
	for i := range orders {
		publish("order.new", fmt.Sprint(i))
		if i%50 == 25 {
			if err := e.Apply(t.Context(), raw, ref(i)); err != nil {
				t.Fatal(err)
			}
		}
	}
	testkit.WaitFor(t, "all orders to be passed on", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return len(passed) == orders
	})

	broker.cut()
	publish("answer", `{"n":2}`)
	next(`{"n":2}`)
}
