package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http/httptrace"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/membership"
)

const (
	// pollWait is how long the manager may hold an answer back.
	pollWait = 30 * time.Second
	// pollSlack is the extra time allowed before the connection counts as dead.
	pollSlack = 15 * time.Second
	// pollSpacing is the minimum interval between polls that bring no new plan.
	pollSpacing = time.Second
)

// longPolls sends long polls to one manager. It learns the idle timeout of any proxy on
// the way, and keeps the wait below it.
type longPolls struct {
	path   membership.Path
	logged time.Duration // the wait that was logged last
	log    *slog.Logger
}

// errPollBroken is returned for a poll that was held and then lost its connection. The
// manager is not at fault, so the next poll can follow at once.
var errPollBroken = errors.New("the poll's connection was closed")

// errSilent ends a request that nobody answers.
var errSilent = errors.New("timed out waiting for a response")

// timedOut reports whether err is a timeout, as opposed to a reset or a refusal.
func timedOut(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Timeout() || errors.Is(err, errSilent) || errors.Is(err, context.DeadlineExceeded)
}

// ask makes one poll. p.Wait, if set, shortens it.
func (l *longPolls) ask(ctx context.Context, c *api.NodeClient, id binnacle.NodeID, p api.PlanPoll) (api.PlanAnswer, error) {
	longest := cmp.Or(p.Wait, pollWait)
	p.Wait = l.path.Wait(pollWait, time.Now())
	if p.Wait < pollWait && (p.Wait-l.logged).Abs() > pollSpacing {
		l.log.Info("a proxy or firewall closes idle connections to the manager; using shorter polls", "manager", c.Addr(), "wait", p.Wait)
		l.logged = p.Wait
	}
	p.Wait = min(p.Wait, longest)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silent := time.AfterFunc(p.Wait+pollSlack, func() { cancel(errSilent) })
	defer silent.Stop()
	// net/http retries when a reused connection breaks, so one poll may be held several
	// times.
	var began time.Time
	ended := func(broken bool) (held time.Duration) {
		now := time.Now()
		if !began.IsZero() && p.ETag != "" {
			if held = now.Sub(began); !broken || held >= pollSpacing {
				l.path.Ended(held, broken, now)
			}
		}
		began = now
		return held
	}
	ans, err := c.Plan(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) {
		ended(true)
		silent.Reset(p.Wait + pollSlack)
	}}), id, p)
	switch {
	case err == nil:
		ended(false)
	case context.Cause(ctx) != nil:
		err = fmt.Errorf("poll %s: %w", c.Addr(), context.Cause(ctx))
	case api.RefusedWith(err) == 0 && !timedOut(err) && ended(true) >= pollSpacing:
		err = fmt.Errorf("%w: %w", errPollBroken, err)
	}
	return ans, err
}
