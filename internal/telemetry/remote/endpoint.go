package remote

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	vm "github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle/api"
)

// ErrUnavailable is wrapped by errors that are the engine's fault, not the query's.
var ErrUnavailable = errors.New("remote storage is not responding")

const (
	// maxAnswer bounds one answer, uncompressed. It holds some two million points.
	maxAnswer = 64 << 20
	// An engine is probed every probeEvery, and every probeAway while it is away.
	probeEvery = 15 * time.Second
	probeAway  = time.Second
)

// Endpoint says how to reach the query API of an engine. All fields are required.
type Endpoint struct {
	// URL is what stands before /api in the engine's paths.
	URL string
	// Authorize adds credentials to the headers of a request.
	Authorize func(http.Header) error
	// Timeout bounds one query.
	Timeout time.Duration

	Log     *slog.Logger
	Metrics *vm.Set
}

// client calls an engine and knows whether it is away. While it is, calls fail at
// once. Only probes decide that, so one expensive query locks nobody out.
type client struct {
	Endpoint
	http    *http.Client
	outage  atomic.Pointer[outage] // nil while the engine answers
	suspect chan struct{}          // asks for a probe now

	calls, failures *vm.Counter
}

type outage struct {
	since time.Time
	cause string
}

func newClient(e Endpoint, signal string) *client {
	e.Log = e.Log.With("component", "remote", "signal", signal)
	c := &client{
		Endpoint: e, suspect: make(chan struct{}, 1),
		http: &http.Client{
			Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, MaxIdleConnsPerHost: 16, IdleConnTimeout: time.Minute},
			// A redirect would carry the tenant and API keys to another host.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
		calls:    e.Metrics.GetOrCreateCounter(fmt.Sprintf("binnacle_remote_requests_total{signal=%q}", signal)),
		failures: e.Metrics.GetOrCreateCounter(fmt.Sprintf("binnacle_remote_requests_failed_total{signal=%q}", signal)),
	}
	e.Metrics.GetOrCreateGauge(fmt.Sprintf("binnacle_remote_up{signal=%q}", signal), func() float64 {
		if c.outage.Load() != nil {
			return 0
		}
		return 1
	})
	return c
}

// statusError is an answer other than 200.
type statusError struct {
	status int
	body   []byte
}

func (e *statusError) Error() string {
	return fmt.Sprintf("%d %s: %.300q", e.status, http.StatusText(e.status), bytes.TrimSpace(e.body))
}

func statusOf(err error) int {
	if e, ok := errors.AsType[*statusError](err); ok {
		return e.status
	}
	return 0
}

var errTooLarge = fmt.Errorf("the response of remote storage is larger than %d MiB: narrow the query", maxAnswer>>20)

// call makes one request and returns the body of its answer.
func (c *client) call(ctx context.Context, method, path string, form url.Values) ([]byte, error) {
	if o := c.outage.Load(); o != nil {
		return nil, fmt.Errorf("%w: %s", ErrUnavailable, o.cause)
	}
	c.calls.Inc()
	body, err := c.send(ctx, method, path, form)
	switch status := statusOf(err); {
	case err == nil, errors.Is(err, errTooLarge), errors.Is(err, context.Canceled):
		return body, err
	case status == http.StatusBadRequest, status == http.StatusNotFound, status == http.StatusUnprocessableEntity:
		return nil, fmt.Errorf("remote storage refused the query: %w", err)
	}
	c.failures.Inc()
	select {
	case c.suspect <- struct{}{}:
	default:
	}
	return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
}

func (c *client) send(ctx context.Context, method, path string, form url.Values) ([]byte, error) {
	ctx, cancel := c.bound(ctx)
	defer cancel()
	u, err := url.Parse(c.URL)
	if err != nil {
		return nil, withoutURL(err)
	}
	u = u.JoinPath(path)
	var payload io.Reader
	if method == http.MethodPost {
		payload = strings.NewReader(form.Encode())
	} else {
		u.RawQuery = strings.Trim(u.RawQuery+"&"+form.Encode(), "&")
	}
	req, err := http.NewRequestWithContext(ctx, method, u.String(), payload)
	if err != nil {
		return nil, withoutURL(err)
	}
	req.Header.Set("Accept", "application/json")
	if payload != nil {
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		req.Header["Idempotency-Key"] = nil // lets net/http retry on a stale connection
	}
	if err := c.Authorize(req.Header); err != nil {
		return nil, err
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, withoutURL(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer+1))
	switch {
	case err != nil:
		return nil, err
	case resp.StatusCode != http.StatusOK:
		return nil, &statusError{resp.StatusCode, body}
	case len(body) > maxAnswer:
		return nil, errTooLarge
	}
	return body, nil
}

func (c *client) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, c.Timeout, fmt.Errorf("timed out after %v", c.Timeout))
}

// withoutURL strips the URL from an error, since it may hold credentials.
func withoutURL(err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		return u.Err
	}
	return err
}

// watch probes the engine until ctx ends.
func (c *client) watch(ctx context.Context, probe func(context.Context) error) {
	defer c.http.CloseIdleConnections()
	for {
		since, pause := time.Now(), probeEvery
		err := probe(ctx)
		switch old := c.outage.Load(); {
		case ctx.Err() != nil:
			return
		case err != nil:
			if old != nil {
				since = old.since
			} else {
				c.Log.Warn("remote storage is not responding to queries", "err", err)
			}
			c.outage.Store(&outage{since, err.Error()})
			pause = probeAway
		case old != nil:
			c.outage.Store(nil)
			c.Log.Info("remote storage responds to queries again")
		}
		select {
		case <-time.After(pause):
		case <-c.suspect:
		case <-ctx.Done():
			return
		}
	}
}

func (c *client) status(window time.Duration) *api.RemoteRead {
	s := &api.RemoteRead{Window: window.Seconds()}
	if o := c.outage.Load(); o != nil {
		s.AwaySince, s.Problem = o.since, o.cause
	}
	return s
}
