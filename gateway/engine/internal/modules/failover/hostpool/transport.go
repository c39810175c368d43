package hostpool

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

const (
	// By default, a connection may take a third of the time that is left, within these bounds.
	minConnectTimeout = 50 * time.Millisecond
	maxConnectTimeout = 2 * time.Second
	// maxConnectTimeouts in one call suggest that connections are slow everywhere. The next
	// host gets all the time that is left.
	maxConnectTimeouts = 3
	// maxAttempts ends the search among ejected hosts, so that a dead backend with many hosts
	// costs a bounded number of dials. Hosts in use are all tried, since a failure ejects them.
	maxAttempts = 5
	// retryPause is the least wait before a retry on a host that has already failed the call.
	retryPause = 25 * time.Millisecond
)

// Transport sends each request through Next, and again if the pool's settings allow it.
// Unlike other transports it leaves the request's body open, since Lura closes that.
type Transport struct {
	Pool *Pool
	Next http.RoundTripper
	// Moved is told when a call goes to another host than its request names.
	Moved func(ctx context.Context, to *url.URL)
}

// call is the state of one RoundTrip.
type call struct {
	*Pool
	req      *http.Request
	tried    []*member
	timeouts int     // of connections
	slow     *member // the first host that was given up for that, until it is tried again

	retries int       // that are left
	held    []byte    // the body, if it can be sent again
	stream  io.Reader // the body otherwise
}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(req *http.Request) (*http.Response, error) {
	first := t.Pool.view.Load().find(req.URL)
	if first == nil {
		return t.Next.RoundTrip(req)
	}
	c := call{Pool: t.Pool, req: req, tried: make([]*member, 0, maxAttempts)}
	if err := c.prepare(); err != nil {
		return nil, err
	}
	for m, out := first, req; ; {
		c.tried = append(c.tried, m)
		a, visit := c.newAttempt(), m.health.visit()
		resp, err := a.send(t.Next, out)
		if err == nil && resp.StatusCode/100 == 3 {
			resp.Request = req // a relative redirect stays with the server of req
		}
		why := c.judge(m, visit, a, resp, err)
		if why == "" || req.Context().Err() != nil {
			return resp, err
		}
		next := c.next(a, resp)
		if next == nil {
			return resp, err
		}
		if resp != nil {
			resp.Body.Close()
		}
		c.o.Observer.Repeated(m.url, why, !a.unsent())
		if slices.Contains(c.tried, next) {
			pause := time.Duration(len(c.tried)) * retryPause
			if err := sleep.For(req.Context(), pause+rand.N(pause)); err != nil {
				return nil, err
			}
		}
		m, out = next, readdress(req, first.url, next.url)
		t.Moved(req.Context(), out.URL)
	}
}

// prepare settles whether the call can be retried.
func (c *call) prepare() (err error) {
	if c.req.Body != nil && c.req.Body != http.NoBody {
		c.stream = c.req.Body
	}
	if c.o.Retry.Max == 0 {
		return nil
	}
	c.o.Budget.earn(c.o.Retry.Budget)
	c.retries = c.o.Retry.Max
	if c.stream != nil && c.idempotent() {
		c.held, c.stream, err = holdBody(c.req)
	}
	return err
}

func (c *call) idempotent() bool { return isIdempotent(c.req.Method) && !c.o.SideEffects }

func (c *call) replayable() bool { return c.stream == nil && c.idempotent() }

// newAttempt gives an attempt timeouts only if another one can follow.
func (c *call) newAttempt() *attempt {
	a := &attempt{body: c.stream}
	if c.held != nil {
		a.body = bytes.NewReader(c.held)
	}
	if c.o.Retry.Timeout > 0 && c.retries > 0 && c.replayable() && c.o.Budget.available() {
		a.responseTimeout = c.o.Retry.Timeout
	}
	// An ejected host is no reason to give up on one that may only be slow.
	untried := func(m *member) bool { return !slices.Contains(c.tried, m) }
	if c.o.Failover.Off || c.timeouts >= maxConnectTimeouts || !slices.ContainsFunc(c.view.Load().used, untried) {
		return a
	}
	share := maxConnectTimeout
	if deadline, ok := c.req.Context().Deadline(); ok {
		share = min(max(time.Until(deadline)/3, minConnectTimeout), maxConnectTimeout)
	}
	a.connectTimeout = cmp.Or(c.o.Failover.ConnectTimeout, share)
	return a
}

// judge records the outcome of an attempt. It returns why the host has failed it, or "".
func (c *call) judge(m *member, v visit, a *attempt, resp *http.Response, err error) reason.Reason {
	if err == nil && resp.StatusCode < http.StatusInternalServerError {
		if m.errors.Load() != 0 {
			m.errors.Store(0)
			m.ejections.Store(0)
		}
		if v.succeed() {
			c.o.Observer.Returned(m.url)
		}
		if slices.Contains(c.o.Retry.Statuses, resp.StatusCode) {
			return reason.BackendStatus
		}
		return ""
	}
	why, ended := reason.BackendStatus, c.req.Context().Err()
	if err != nil {
		why = cmp.Or(failure.Of(ended), failure.Of(err), reason.ConnectionLost)
	}
	if why == reason.ClientGaveUp || why == reason.Overloaded || a.waitedForClient(why == reason.BackendTimeout) {
		return ""
	}
	unreachable := ended == nil && a.unsent()
	if unreachable && why == reason.BackendTimeout {
		if c.timeouts++; c.timeouts == 1 && a.connectTimeout > 0 {
			c.slow = m
		}
	}
	if c.isOutlier(m, v, unreachable) && v.eject(unreachable, m.ejections.Load()) {
		m.ejections.Add(1)
		c.o.Observer.Ejected(m.url, why)
	}
	return why
}

// isOutlier counts a failure of m, and reports whether it calls for an ejection. Errors do
// only while another host has none, because otherwise the requests are the likely cause.
func (c *call) isOutlier(m *member, v visit, unreachable bool) bool {
	errs, all := m.errors.Add(1), c.view.Load()
	if c.o.Failover.Off || len(all.members) < 2 {
		return false
	}
	return unreachable || c.o.Failover.MaxErrors > 0 && (v.trial || errs >= c.o.Failover.MaxErrors) &&
		slices.ContainsFunc(all.used, func(other *member) bool { return other.errors.Load() == 0 })
}

// next returns the host for another attempt after a has failed, or nil.
func (c *call) next(a *attempt, resp *http.Response) *member {
	v := c.current()
	other := anyExcept(v.used, c.tried)
	if a.unsent() && !c.o.Failover.Off {
		host := cmp.Or(other, anyExcept(v.members, c.tried))
		if host != nil && (len(c.tried) < maxAttempts || host.standing() != offline) {
			return host
		}
		host, c.slow = c.slow, nil
		if host != nil { // no other host was better
			return host
		}
	}
	safe := a.unsent() || c.replayable() && (resp == nil || slices.Contains(c.o.Retry.Statuses, resp.StatusCode))
	if !safe || c.retries == 0 || !c.o.Budget.spend() {
		return nil
	}
	c.retries--
	return cmp.Or(other, anyExcept(v.used, c.tried[len(c.tried)-1:]), anyExcept(v.used, nil))
}

// readdress returns req, whose URL begins with from, as a request for to.
func readdress(req *http.Request, from, to *url.URL) *http.Request {
	out := req.Clone(req.Context())
	u := out.URL
	if u.RawPath != "" {
		u.RawPath = to.EscapedPath() + strings.TrimPrefix(u.RawPath, from.EscapedPath())
	}
	u.Scheme, u.User, u.Host, u.Path = to.Scheme, to.User, to.Host, to.Path+strings.TrimPrefix(u.Path, from.Path)
	if out.Host == from.Host { // else a modifier has set it
		out.Host = to.Host
	}
	// http.Client has turned the user in the URL into a header, unless there was one.
	if user, password, ok := out.BasicAuth(); ok && from.User != nil && user == from.User.Username() && password == passwordOf(from) {
		out.Header.Del("Authorization")
	}
	if to.User != nil && out.Header.Get("Authorization") == "" {
		out.SetBasicAuth(to.User.Username(), passwordOf(to))
	}
	return out
}

func passwordOf(u *url.URL) string {
	password, _ := u.User.Password()
	return password
}
