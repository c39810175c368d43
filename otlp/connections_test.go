package otlp

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestConnectionLimit opens more connections to a real server than may be, and
// wants those over the limit closed, counted, and let in again once there is
// room.
func TestConnectionLimit(t *testing.T) {
	for _, bound := range []string{"in all", "per peer"} {
		t.Run(bound, func(t *testing.T) {
			r := newRig(t, Options{}, anyone)
			ln, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			limited := r.LimitConnections(ln, "test").(*limitedListener)
			if bound == "in all" {
				limited.max = 3
			} else {
				limited.maxPerPeer = 3
			}
			srv := r.HTTPServer(anyone)
			done := make(chan error, 1)
			go func() { done <- srv.Serve(limited) }()
			t.Cleanup(func() {
				srv.Close()
				if err := testkit.Receive(t, done); !errors.Is(err, http.ErrServerClosed) {
					t.Error(err)
				}
				testkit.WaitFor(t, "all connections to be released", func() bool {
					limited.mu.Lock()
					defer limited.mu.Unlock()
					return limited.open.Load() == 0 && len(limited.peers) == 0
				})
			})
			// alive says whether the server answers on a connection.
			alive := func(c net.Conn) bool {
				c.SetDeadline(time.Now().Add(testkit.Timeout))
				fmt.Fprint(c, "GET /v1/traces HTTP/1.1\r\nHost: x\r\n\r\n")
				_, err := io.ReadFull(c, make([]byte, 12))
				return err == nil
			}
			dial := func() net.Conn {
				c, err := net.Dial("tcp", ln.Addr().String())
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { c.Close() })
				return c
			}
			var conns []net.Conn
			for i := range 3 {
				c := dial()
				if !alive(c) {
					t.Fatalf("connection %d is not served", i)
				}
				conns = append(conns, c)
			}
			if alive(dial()) {
				t.Error("a connection over the limit is served")
			}
			if got := r.counter(`binnacle_otlp_connections_refused_total{listener="test"}`); got != 1 {
				t.Errorf("refused: counted %d; want 1", got)
			}
			conns[0].Close()
			testkit.WaitFor(t, "a new connection after one was closed", func() bool { return alive(dial()) })
		})
	}
}
