package program

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"
)

// settle waits until the program works: it lives for a second, and answers at
// its health address.
func (c *conductor) settle(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.pr.Settle)
	defer cancel()
	alive := time.NewTimer(aliveFor)
	defer alive.Stop()
	select {
	case <-alive.C:
	case <-c.p.Exited():
		return c.ended()
	case <-ctx.Done():
		return ctx.Err()
	}
	var reason error
	for {
		err := c.Probe(ctx)
		if err == nil {
			return nil
		}
		if reason == nil || !errors.Is(err, context.DeadlineExceeded) { // the last probe may only have run out of time
			reason = err
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-c.p.Exited():
			return c.ended()
		case <-ctx.Done():
			return fmt.Errorf("it did not pass its health check within %v: %w", c.pr.Settle, reason)
		}
	}
}

func (c *conductor) ended() error {
	return fmt.Errorf("it exited immediately: %w", c.p.Cause())
}

// healthClient keeps no connection: a program that is to end shall not wait.
var healthClient = &http.Client{
	Transport:     &http.Transport{DisableKeepAlives: true},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

func (c *conductor) Probe(ctx context.Context) error {
	if c.p.Gone() {
		return c.ended()
	}
	if c.pr.Health == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	if addr, ok := strings.CutPrefix(c.pr.Health, "tcp://"); ok {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		if err != nil {
			return err
		}
		return conn.Close()
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.pr.Health, nil)
	if err != nil {
		return err
	}
	resp, err := healthClient.Do(req)
	if err != nil {
		return err
	}
	resp.Body.Close()
	if resp.StatusCode >= http.StatusBadRequest {
		return fmt.Errorf("%s answers %s", c.pr.Health, resp.Status)
	}
	return nil
}
