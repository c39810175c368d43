package wsproxy

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/gorilla/websocket"
	"google.golang.org/grpc/test/bufconn"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

var defaults = Options{MaxMessageSize: 1 << 20, PingPeriod: 54 * time.Second, PongWait: time.Minute, WriteWait: 10 * time.Second, IdleTimeout: 5 * time.Minute}

// A rig has a client, a gateway and a backend on connections in memory. Client and backend
// use another library than the gateway.
type rig struct {
	set             *Set
	metrics         *metrics.Set
	client, backend *websocket.Conn
}

func listen(t *testing.T, h http.HandlerFunc) func(context.Context, string, string) (net.Conn, error) {
	ln, server := bufconn.Listen(64<<10), &http.Server{Handler: h}
	go server.Serve(ln)
	t.Cleanup(func() { server.Close() })
	return func(ctx context.Context, _, _ string) (net.Conn, error) { return ln.DialContext(ctx) }
}

func newRig(t *testing.T, o Options) *rig {
	r := &rig{metrics: metrics.NewSet()}
	r.set = NewSet(r.metrics)
	backends := make(chan *websocket.Conn, 1)
	toBackend := &http.Client{Transport: &http.Transport{DialContext: listen(t, func(w http.ResponseWriter, req *http.Request) {
		c, err := new(websocket.Upgrader).Upgrade(w, req, nil)
		if err != nil {
			t.Error(err)
		}
		backends <- c
	})}}
	dialer := websocket.Dialer{NetDialContext: listen(t, func(w http.ResponseWriter, req *http.Request) {
		s, err := r.set.Open(req, o, 1)
		if err != nil {
			t.Error(err)
			return
		}
		defer s.Abandon()
		if _, err = s.Dial(req.Context(), toBackend, "http://backend/", http.Header{}); err == nil {
			err = s.Accept(w)
		}
		if err != nil {
			t.Error(err)
		}
	})}
	var err error
	if r.client, _, err = dialer.Dial("ws://gateway/", nil); err != nil {
		t.Fatal(err)
	}
	r.backend = <-backends
	// Hijack sets a past deadline and clears it. If data arrives in between, bufconn can apply
	// that deadline late.
	synctest.Wait()
	t.Cleanup(func() {
		r.client.Close()
		r.backend.Close()
		r.set.Close(context.Background())
	})
	return r
}

// closing reads from c, which responds to pings, and delivers the status with which it is closed.
func closing(c *websocket.Conn) <-chan int {
	status := make(chan int, 1)
	go func() {
		for {
			if _, _, err := c.ReadMessage(); err != nil {
				code := websocket.CloseAbnormalClosure
				if closed, ok := errors.AsType[*websocket.CloseError](err); ok {
					code = closed.Code
				}
				status <- code
				return
			}
		}
	}()
	return status
}

func TestMessagesPassWhole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, defaults)
		for _, size := range []int{0, 1, 32<<10 - 1, 32 << 10, 32<<10 + 1, 1 << 20} {
			for _, way := range []struct {
				from, to *websocket.Conn
				kind     int
			}{{r.client, r.backend, websocket.TextMessage}, {r.backend, r.client, websocket.BinaryMessage}} {
				sent := bytes.Repeat([]byte("0123456"), size/7+1)[:size]
				go way.from.WriteMessage(way.kind, sent)
				if kind, got, err := way.to.ReadMessage(); err != nil || kind != way.kind || !bytes.Equal(got, sent) {
					t.Fatalf("%d bytes of type %d: got %d bytes of type %d, %v", size, way.kind, len(got), kind, err)
				}
				synctest.Wait()
			}
		}
	})
}

func TestPingsReachTheOtherSide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, defaults)
		var atClient, atBackend atomic.Int32
		r.client.SetPingHandler(func(data string) error {
			atClient.Add(1)
			return r.client.WriteControl(websocket.PongMessage, []byte(data), time.Time{})
		})
		r.backend.SetPingHandler(func(string) error { atBackend.Add(1); return nil }) // it need not respond
		closing(r.client)
		closed := closing(r.backend)
		for range 20 {
			r.client.WriteControl(websocket.PingMessage, nil, time.Time{})
			time.Sleep(time.Second / 2)
		}
		r.backend.WriteControl(websocket.PingMessage, nil, time.Time{})
		time.Sleep(2 * defaults.PingPeriod)
		if atClient.Load() != 1+2 || atBackend.Load() != 20+2 || len(closed) > 0 {
			t.Errorf("the client got %d pings and the backend %d, closed: %t; want 3 and 22, open", atClient.Load(), atBackend.Load(), len(closed) > 0)
		}
	})
}

func TestEndings(t *testing.T) {
	closeWith := func(c *websocket.Conn, code int) {
		c.WriteControl(websocket.CloseMessage, websocket.FormatCloseMessage(code, "bye"), time.Time{})
	}
	for _, tt := range []struct {
		name string
		// play returns the side that must be told.
		play        func(*rig) *websocket.Conn
		status      int
		cause       string
		least, most time.Duration
	}{
		{"client closes", func(r *rig) *websocket.Conn { closeWith(r.client, 4001); return r.backend }, 4001, "client", 0, 0},
		{"backend closes", func(r *rig) *websocket.Conn { closeWith(r.backend, 4002); return r.client }, 4002, "backend", 0, 0},
		{"client vanishes", func(r *rig) *websocket.Conn { r.client.Close(); return r.backend }, 1001, "client_lost", 0, 0},
		{"backend vanishes", func(r *rig) *websocket.Conn { r.backend.Close(); return r.client }, 1011, "backend_lost", 0, 0},
		{"client ignores pings", func(r *rig) *websocket.Conn { return r.backend }, 1001, "client_lost", 114 * time.Second, 114 * time.Second},
		{"client does not read", func(r *rig) *websocket.Conn {
			go r.backend.WriteMessage(websocket.BinaryMessage, make([]byte, 1<<20))
			return r.backend
		}, 1001, "client_lost", 10 * time.Second, 10 * time.Second},
		{"message too large", func(r *rig) *websocket.Conn {
			closing(r.backend)
			go r.client.WriteMessage(websocket.BinaryMessage, make([]byte, 1<<20+1))
			return r.client
		}, 1009, "message_too_large", 0, 0},
		{"idle", func(r *rig) *websocket.Conn { closing(r.backend); return r.client }, 1001, "idle", 5 * time.Minute, 5 * time.Minute},
		{"idle after a ping of the backend", func(r *rig) *websocket.Conn {
			closing(r.backend)
			time.AfterFunc(4*time.Minute, func() { r.backend.WriteControl(websocket.PingMessage, nil, time.Time{}) })
			return r.client
		}, 1001, "idle", 9 * time.Minute, 9 * time.Minute},
		{"drain", func(r *rig) *websocket.Conn { r.set.SetDraining(true); return r.client }, 1001, "drain", drainAfter, 2 * drainAfter},
		{"canceled drain", func(r *rig) *websocket.Conn {
			r.set.SetDraining(true)
			r.set.SetDraining(false)
			return r.client
		}, 1001, "idle", 5 * time.Minute, 5 * time.Minute},
		{"revoked", func(r *rig) *websocket.Conn { r.set.Sessions()[0].Expel(Revoked); return r.client }, 1008, "revoked", 0, 0},
		{"revoked in a drain", func(r *rig) *websocket.Conn {
			r.set.SetDraining(true)
			r.set.Sessions()[0].Expel(Revoked)
			return r.client
		}, 1008, "revoked", 0, 0},
		{"stop", func(r *rig) *websocket.Conn { go r.set.Close(context.Background()); return r.client }, 1001, "drain", 0, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, began := newRig(t, defaults), time.Now()
				status := <-closing(tt.play(r))
				if took := time.Since(began); status != tt.status || took < tt.least || took > tt.most {
					t.Errorf("got status %d after %v; want %d after %v to %v", status, took, tt.status, tt.least, tt.most)
				}
				testkit.Step(time.Minute)
				var text strings.Builder
				r.metrics.WritePrometheus(&text)
				if want := `binnacle_gateway_websocket_closes_total{cause="` + tt.cause + "\"} 1\nbinnacle_gateway_websockets 0\n"; text.String() != want {
					t.Errorf("got the metrics\n%s\nwant\n%s", &text, want)
				}
			})
		})
	}
}
