package main

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle/bench/internal/sample"
)

// turnTimeout ends a turn in which a contender hangs.
const turnTimeout = 2 * time.Minute

// client is one kept connection. It is leaner than http.Client, because it shares
// the processors with what it measures.
type client struct {
	net.Conn
	in *bufio.Reader
	h2 *http.ClientConn // after the first request of getHTTP2
}

// request makes one request on a connection.
type request func(*client) error

// get asks for path and copies the answer to w.
func get(path string, w io.Writer, fields ...string) request {
	wire := headOf("GET "+path, fields...)
	return func(c *client) error { return c.exchange(wire, http.StatusOK, w) }
}

// post sends a JSON document of so many bytes along with its header.
func post(path string, size int) request {
	body := (sample.Record(7) + strings.Repeat(" ", size))[:size]
	wire := append(headOf("POST "+path, "Content-Type: application/json", fmt.Sprint("Content-Length: ", size)), body...)
	return func(c *client) error { return c.exchange(wire, http.StatusOK, io.Discard) }
}

func headOf(line string, fields ...string) []byte {
	lines := append([]string{line + " HTTP/1.1", "Host: gateway", "User-Agent: bench", "Accept: */*"}, fields...)
	return []byte(strings.Join(lines, "\r\n") + "\r\n\r\n")
}

// getHTTP2 asks for path on a connection that has negotiated HTTP/2.
func getHTTP2(path string) request {
	return func(c *client) (err error) {
		if c.h2 == nil {
			t := &http.Transport{ForceAttemptHTTP2: true, DialTLSContext: func(context.Context, string, string) (net.Conn, error) { return c.Conn, nil }}
			if c.h2, err = t.NewClientConn(context.Background(), "https", "gateway:443"); err != nil {
				return err
			}
		}
		resp, err := c.h2.RoundTrip(&http.Request{URL: &url.URL{Scheme: "https", Host: "gateway", Path: path}, Header: http.Header{}})
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK || resp.ProtoMajor != 2 {
			return fmt.Errorf("%s: got %s by %s; want 200 by HTTP/2", path, resp.Status, resp.Proto)
		}
		_, err = io.Copy(io.Discard, resp.Body)
		return err
	}
}

// upload posts a record once the gateway has said 100 Continue.
func upload(path string) request {
	body := []byte(sample.Record(7))
	head := fmt.Appendf(nil, "POST %s HTTP/1.1\r\nHost: gateway\r\nExpect: 100-continue\r\nContent-Length: %d\r\n\r\n", path, len(body))
	return func(c *client) error {
		if err := c.exchange(head, http.StatusContinue, io.Discard); err != nil {
			return err
		}
		return c.exchange(body, http.StatusOK, io.Discard)
	}
}

func (c *client) exchange(wire []byte, status int, w io.Writer) error {
	if _, err := c.Write(wire); err != nil {
		return err
	}
	resp, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != status {
		return fmt.Errorf("%.30q: got %s; want %d", wire, resp.Status, status)
	}
	_, err = io.Copy(w, resp.Body)
	return err
}

// slowReader takes an answer at about 200 KB a second.
type slowReader struct{}

func (slowReader) Write(p []byte) (int, error) {
	time.Sleep(time.Duration(len(p)) * 5 * time.Microsecond)
	return len(p), nil
}

// clients are the connections of one turn.
type clients []*client

func connect(p *process, n int) (cs clients, err error) {
	for range n {
		c, err := net.Dial("tcp", p.addrs)
		if err == nil {
			if p.tls != nil {
				c = tls.Client(c, p.tls)
			}
			cs = append(cs, &client{Conn: c, in: bufio.NewReader(c)})
			err = c.SetDeadline(time.Now().Add(turnTimeout))
		}
		if err != nil {
			cs.close()
			return nil, err
		}
	}
	return cs, nil
}

func (cs clients) close() {
	for _, c := range cs {
		c.Close()
	}
}

// each runs f on all connections at once, and returns one of the errors.
func (cs clients) each(f request) error {
	errs := make([]error, len(cs))
	var wg sync.WaitGroup
	for i, c := range cs {
		wg.Go(func() { errs[i] = f(c) })
	}
	wg.Wait()
	return cmp.Or(errs...)
}

// saturate sends n requests over conns new connections as fast as they are answered.
func saturate(p *process, conns, n int, r request) error {
	cs, err := connect(p, conns)
	if err != nil {
		return err
	}
	defer cs.close()
	var sent atomic.Int64
	return cs.each(func(c *client) (err error) {
		for err == nil && sent.Add(1) <= int64(n) {
			err = r(c)
		}
		return err
	})
}

// pacedP99 sends requests at a fixed rate a second and returns the 99th percentile of
// their latency. It counts from when each was due, so that a stall shows in all the
// requests that it holds up.
func pacedP99(p *process, conns int, rate float64, length time.Duration, r request) (time.Duration, error) {
	cs, err := connect(p, conns)
	if err != nil {
		return 0, err
	}
	defer cs.close()
	if err := cs.each(r); err != nil { // so that connecting is not measured
		return 0, err
	}
	took := make([]time.Duration, 1+int(rate*length.Seconds()))
	var next atomic.Int64
	begin := time.Now()
	err = cs.each(func(c *client) error {
		for i := next.Add(1) - 1; i < int64(len(took)); i = next.Add(1) - 1 {
			due := begin.Add(time.Duration(float64(i) / rate * float64(time.Second)))
			time.Sleep(time.Until(due))
			if err := r(c); err != nil {
				return err
			}
			took[i] = time.Since(due)
		}
		return nil
	})
	slices.Sort(took)
	return took[len(took)*99/100], err
}
