//go:build e2e

package e2e

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"time"
)

// startStrictLoad asks addr for /x, rate times a second in all. Its clients send
// nothing twice: half of them keep their connections, a fifth post, and a fifth ask for
// what takes 300 ms. A connection that ends without having said so is a loss.
func startStrictLoad(addr string, clients, rate int) *frontLoad {
	return startStrictLoadFrom(new(net.Dialer).DialContext, addr, clients, rate)
}

type dialFunc func(ctx context.Context, network, addr string) (net.Conn, error)

// startStrictLoadFrom is startStrictLoad on another machine.
func startStrictLoadFrom(dial dialFunc, addr string, clients, rate int) *frontLoad {
	l := &frontLoad{quit: make(chan struct{})}
	pace := time.Second * time.Duration(clients) / time.Duration(rate)
	for i := range clients {
		c := strictClient{dial: dial, addr: addr, request: "GET /x HTTP/1.1\r\nHost: g\r\n"}
		switch i / 2 % 5 {
		case 0:
			c.request = "POST /x HTTP/1.1\r\nHost: g\r\nContent-Length: 9\r\n"
		case 1:
			c.request = "GET /x?wait=300ms HTTP/1.1\r\nHost: g\r\n"
		}
		if i%2 == 1 {
			c.request += "Connection: close\r\n"
		}
		c.request += "\r\n"
		if i/2%5 == 0 {
			c.request += `{"a": 12}`
		}
		l.wg.Go(func() {
			defer c.hangUp()
			for next := time.Now(); ; {
				// At random, or a balancer that takes turns gives each node clients of its own.
				next = next.Add(rand.N(2 * pace))
				select {
				case <-time.After(time.Until(next)):
				case <-l.quit:
					return
				}
				call := frontCall{began: time.Now()}
				call.err = c.call()
				call.ended = time.Now()
				l.mu.Lock()
				l.calls = append(l.calls, call)
				l.mu.Unlock()
			}
		})
	}
	return l
}

// strictClient sends one request again and again, on one connection as long as that
// is kept.
type strictClient struct {
	dial          dialFunc
	addr, request string
	conn          net.Conn
	answers       *bufio.Reader
}

// statusError is a whole answer that is not 200.
type statusError int

func (e statusError) Error() string { return fmt.Sprintf("status %d", int(e)) }

func (c *strictClient) call() (err error) {
	defer func() {
		if err != nil {
			c.hangUp()
		}
	}()
	if c.conn == nil {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if c.conn, err = c.dial(ctx, "tcp", c.addr); err != nil {
			return err
		}
		c.answers = bufio.NewReader(c.conn)
	}
	if err := c.conn.SetDeadline(time.Now().Add(20 * time.Second)); err != nil {
		return err
	}
	if _, err := io.WriteString(c.conn, c.request); err != nil {
		return err
	}
	resp, err := http.ReadResponse(c.answers, nil)
	if err != nil {
		return err
	}
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		return err
	}
	if resp.Close {
		c.hangUp()
	}
	if resp.StatusCode != http.StatusOK {
		return statusError(resp.StatusCode)
	}
	return nil
}

func (c *strictClient) hangUp() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}
