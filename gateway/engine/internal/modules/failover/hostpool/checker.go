package hostpool

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// Checker runs one health check of one host. Backends with equal checks share it.
type Checker struct {
	check HealthCheck
	host  *url.URL
	ctx   context.Context

	pool    atomic.Pointer[Options] // of the newest pool that has started it
	failing atomic.Bool
}

// NewChecker returns a checker and a function that stops it. It sends nothing before Pool.Check.
func NewChecker(host *url.URL, check HealthCheck) (*Checker, func()) {
	ctx, cancel := context.WithCancel(context.Background())
	return &Checker{check: check, host: host, ctx: ctx}, cancel
}

// isFailing returns the verdict. c may be nil.
func (c *Checker) isFailing() bool { return c != nil && c.failing.Load() }

// start uses the transport and the observer of o from now on, and begins the checks unless they
// run. c may be nil.
func (c *Checker) start(o *Options) {
	if c != nil && c.pool.Swap(o) == nil {
		go c.run()
	}
}

func (c *Checker) run() {
	contrary := 0 // results in a row that contradict the verdict
	for {
		why := c.probe()
		if c.ctx.Err() != nil {
			return
		}
		passing := !c.isFailing()
		contrary++
		if passing == (why == "") {
			contrary = 0
		}
		switch o := c.pool.Load().Observer; {
		case passing && contrary >= c.check.UnhealthyAfter:
			contrary = 0
			c.failing.Store(true)
			o.Ejected(c.host, why)
		case !passing && contrary >= c.check.HealthyAfter:
			contrary = 0
			c.failing.Store(false)
			o.Returned(c.host)
		}
		if sleep.For(c.ctx, c.check.Interval-rand.N(c.check.Interval/10)) != nil { // nodes drift apart
			return
		}
	}
}

// probe returns why one check has failed, or "".
func (c *Checker) probe() reason.Reason {
	req, err := http.NewRequestWithContext(c.ctx, http.MethodGet, strings.TrimSuffix(c.host.String(), "/")+c.check.Path, nil)
	if err != nil {
		return reason.Internal
	}
	req.Header.Set("User-Agent", "Binnacle health check")
	req.Close = true // so that each check shows whether the host accepts connections
	client := http.Client{
		Transport: c.pool.Load().CheckTransport, Timeout: c.check.Timeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	resp, err := client.Do(req)
	if err != nil {
		return cmp.Or(failure.Of(err), reason.ConnectionLost)
	}
	resp.Body.Close()
	if slices.Contains(c.check.Statuses, resp.StatusCode) || len(c.check.Statuses) == 0 && resp.StatusCode/100 == 2 {
		return ""
	}
	return reason.BackendStatus
}
