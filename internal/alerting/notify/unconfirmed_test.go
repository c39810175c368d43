package notify

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// slowHook shows each message at once, and responds after a delay. It speaks HTTP over pipes, so
// that the real transport works in virtual time.
type slowHook struct {
	mu     sync.Mutex
	delay  time.Duration
	bodies []string
}

func (h *slowHook) options(t *testing.T) Options {
	dial := func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go h.serve(t.Context(), server)
		return client, nil
	}
	o := Options{Dir: t.TempDir(), Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	o.Webhooks = []string{"slack=" + hookURL}
	return o
}

func (h *slowHook) serve(ctx context.Context, conn net.Conn) {
	defer conn.Close()
	r, err := http.ReadRequest(bufio.NewReader(conn))
	if err != nil {
		return
	}
	body, _ := io.ReadAll(r.Body)
	var ofSlack struct{ Text string }
	if json.Unmarshal(body, &ofSlack) == nil && ofSlack.Text != "" { // Its block has the same words.
		body = []byte(ofSlack.Text)
	}
	h.mu.Lock()
	h.bodies = append(h.bodies, string(body))
	delay := h.delay
	h.mu.Unlock()
	if sleep.For(ctx, delay) == nil {
		_, _ = io.WriteString(conn, "HTTP/1.1 204 No Content\r\n\r\n") // The client may have left.
	}
}

func (h *slowHook) wantCopies(t *testing.T, after time.Duration, text string, want int) {
	t.Helper()
	testkit.Step(after)
	h.mu.Lock()
	defer h.mu.Unlock()
	if got := strings.Count(strings.Join(h.bodies, ""), text); got != want {
		t.Fatalf("got %d copies of %q; want %d", got, text, want)
	}
}

func TestSlowReceiverWithinTheTimeoutGetsOneCopy(t *testing.T) {
	for timeout, delay := range map[time.Duration]time.Duration{0: 12 * time.Second, 2 * time.Minute: 90 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			h := &slowHook{delay: delay}
			o := h.options(t)
			o.Timeout = timeout
			n, _ := start(t, o)
			n.Update(down("a"))
			h.wantCopies(t, time.Hour, "a is down", 1)
		})
	}
}

func TestSlowerReceiverGetsNoFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &slowHook{delay: 45 * time.Second}
		n, _ := start(t, h.options(t))
		alerts := down("a", "b")
		n.Update(alerts[:1])
		h.wantCopies(t, 80*time.Second, "a is down", 1)
		h.wantCopies(t, 40*time.Minute, "a is down", 6)
		if s := n.Receivers()[0]; s.Waiting != 1 || !strings.Contains(s.Error, "--alert-timeout") {
			t.Errorf("got %+v; want one waiting message, and advice", s)
		}

		// Another alert does not wait, and its delivery releases the first.
		h.mu.Lock()
		h.delay = 0
		h.mu.Unlock()
		n.Update(alerts)
		h.wantCopies(t, 0, "b is down", 1)
		h.wantCopies(t, 0, "a is down", 7)
		h.wantCopies(t, 2*time.Hour, "a is down", 7)
	})
}

func TestAlertmanagerIsNotHeldBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &slowHook{delay: time.Hour}
		o := h.options(t)
		o.Webhooks, o.Alertmanagers = nil, []string{hookURL}
		n, _ := start(t, o)
		n.Update(down("a"))
		h.wantCopies(t, 70*time.Second, "a is down", 3)
	})
}
