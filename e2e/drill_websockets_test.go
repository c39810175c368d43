//go:build drill

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestDrillServiceWebSockets keeps clients of another library talking through a rollout and a drain.
func TestDrillServiceWebSockets(t *testing.T) {
	const clients = 30
	needDrill(t)
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c, err := new(websocket.Upgrader).Upgrade(w, r, nil)
		for err == nil {
			var message []byte
			if _, message, err = c.ReadMessage(); err == nil {
				err = c.WriteMessage(websocket.TextMessage, message)
			}
		}
	}))
	defer backend.Close()
	s := startService(t, drillConfig(object{
		"endpoint": "/chat", "extra_config": object{"websocket": object{"enable_direct_communication": true}},
		"backend": []object{{"host": []string{"ws://" + testkit.FreeAddr(t), "ws" + strings.TrimPrefix(backend.URL, "http")}, "disable_host_sanitize": true}},
	}))

	var echoed, goneAway, broken atomic.Int64
	var wg sync.WaitGroup
	defer wg.Wait()
	for range clients {
		c, _, err := websocket.DefaultDialer.Dial("ws"+strings.TrimPrefix(s.url, "http")+"/chat", nil)
		if err != nil {
			t.Fatalf("a handshake with one dead host of two: %v", err)
		}
		defer c.Close()
		wg.Go(func() {
			for range time.Tick(100 * time.Millisecond) {
				_ = c.WriteMessage(websocket.TextMessage, []byte("hello")) // the read tells why it fails
				if _, _, err := c.ReadMessage(); websocket.IsCloseError(err, websocket.CloseGoingAway) {
					goneAway.Add(1)
					return
				} else if err != nil {
					broken.Add(1)
					return
				}
				echoed.Add(1)
			}
		})
	}
	s.rollOut(s.renamed("second"), "--rollout", "all")
	if n := goneAway.Load() + broken.Load(); n > 0 {
		t.Errorf("the rollout closed %d WebSockets", n)
	}
	began := time.Now()
	s.must("drain", s.nodes[0].name)
	testkit.WaitFor(t, "the drained node closes its WebSockets", func() error {
		if n := goneAway.Load(); n != clients/3 {
			return fmt.Errorf("%d were closed", n)
		}
		return nil
	})
	t.Logf("%d WebSockets echoed %d messages through a rollout; a drain closed %d with 1001 within %.0f s; %d broke",
		clients, echoed.Load(), goneAway.Load(), time.Since(began).Seconds(), broken.Load())
	if broken.Load() > 0 {
		t.Fail()
	}
}
