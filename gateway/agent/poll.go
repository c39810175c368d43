package agent

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/wait/nodetiming"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/membership/pki"
)

const (
	// revokedPause is the time between polls of a revoked node.
	revokedPause = time.Minute
	// shortPollTimeout bounds a poll that asks for an answer at once.
	shortPollTimeout = 20 * time.Second
	// behindWait is the longest poll at a manager that is behind. The node looks
	// for a better manager as often.
	behindWait = 5 * time.Second
	// returnAfter is the least time before a node tries the managers that it prefers
	// again. Up to as much is added at random, so that they fill gradually.
	returnAfter = 2 * time.Minute
)

// errForgotten ends a poll loop: the node must enroll again.
var errForgotten = errors.New("the manager no longer knows this node")

// poll asks for the plan until ctx ends or the managers have forgotten the node.
// After a failure the node keeps the plan that it has and tries the other managers.
func (a *Agent) poll(ctx context.Context, id *identity) error {
	p := &poller{a: a, id: id, paths: map[string]*longPolls{}}
	candidates := a.managers.ranking()
	for {
		p.renewIfDue(ctx)
		r := bestReply(ctx, candidates, p.askNow)
		l := a.managers.moveTo(r.addr)
		better, err := "", r.err
		if err == nil {
			better, err = p.follow(ctx, l, r)
		}
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil:
			candidates = distinct([]string{better, l.addr})
		case errors.Is(err, errPollBroken):
			a.log.Debug("a poll was interrupted; retrying", "manager", l.addr, "err", err)
			candidates = []string{l.addr}
		default:
			if err := p.backOff(ctx, l, err); err != nil {
				return err
			}
			candidates = a.managers.ranking()
			if slices.Contains(candidates, l.addr) {
				candidates = append(without(candidates, l.addr), l.addr)
			}
		}
	}
}

func without(addrs []string, addr string) []string {
	return slices.DeleteFunc(slices.Clone(addrs), func(a string) bool { return a == addr })
}

// poller is the state of the poll loop.
type poller struct {
	a        *Agent
	id       *identity
	paths    map[string]*longPolls // by address
	last     string                // the address that answered last
	failures int                   // in a row

	triedRenewal time.Time
	leftBehind   bool // the last poll found another cluster key
}

// request returns a poll with the node's epoch and lease expiry.
func (p *poller) request(etag string) api.PlanPoll {
	return api.PlanPoll{ETag: etag, Epoch: p.a.epoch(), LeaseExpires: p.a.lease.expires()}
}

// askNow polls addr for an answer at once. It is safe for concurrent use.
func (p *poller) askNow(ctx context.Context, addr string) reply {
	ctx, cancel := context.WithTimeout(ctx, shortPollTimeout)
	defer cancel()
	ans, err := p.a.managers.clientOf(addr).Plan(ctx, p.id.NodeID, p.request(""))
	if ans.Plan != nil && comparePlans(p.a.plan.Load(), *ans.Plan) == planOlder {
		ans.Behind = true
	}
	return reply{ans, addr, err}
}

// follow handles a manager's first reply and then long-polls it. It returns when a poll
// fails, or with the address to use next. The node switches voluntarily only between
// polls, because a manager treats a broken poll as a sign that the node died.
func (p *poller) follow(ctx context.Context, l *link, first reply) (next string, err error) {
	a := p.a
	p.connected(l.addr)
	ctx, release := l.bind(ctx)
	defer release()
	scout := newScout(l.addr, a.managers.ranking(), p.askNow)
	defer scout.stop()
	var began time.Time // of the last held poll
	older := false      // this manager's plan is older than the node's
	for ans := first.PlanAnswer; ; {
		v := p.handleAnswer(ans)
		if ans.Plan != nil {
			older = v == planOlder
		}
		if v != planNew {
			spacing := pollSpacing
			if ans.Plan != nil && v == planSame { // the credential list has changed, and may again
				spacing = credentialsSpacing
			}
			if sleep.For(ctx, time.Until(began.Add(spacing))) != nil {
				return "", context.Cause(ctx)
			}
		}
		if r, ok := scout.found(); ok {
			p.handleAnswer(r.PlanAnswer)
			return r.addr, nil
		}
		if !began.IsZero() && p.renewalDue() || p.moveDue() {
			return l.addr, nil
		}
		req, behind := p.request(ans.ETag), ans.Behind || older
		if behind {
			req.Wait = behindWait
		} else if p.mustMove() {
			req.Wait = moveRetry
		}
		scout.searchIfDue(ctx, a.managers.ranking(), behind, a.phase())
		began = time.Now()
		if ans, err = p.paths[l.addr].ask(ctx, a.managers.clientOf(l.addr), p.id.NodeID, req); err != nil {
			return "", err
		}
	}
}

// connected handles the first answer after a start, a failure or a move.
func (p *poller) connected(addr string) {
	a := p.a
	switch {
	case p.last != "" && p.last != addr:
		a.metric("binnacle_agent_manager_moves_total").Inc()
		a.log.Info("switched to another manager", "manager", addr, "from", p.last)
	case p.failures > 0:
		a.log.Info("the manager responds to polls again", "manager", addr, "failures", p.failures)
	}
	p.last, p.failures, p.leftBehind = addr, 0, false
	if p.paths[addr] == nil {
		p.paths[addr] = &longPolls{log: a.log}
	}
	// Even the same address may lead to a restarted manager, or to another one.
	a.reporter.resend()
	a.diagnostics.resend()
	a.credentials.checkProofs()
	signal(a.peer.wake)
}

// handleAnswer acts on the lease and the plan of an answer.
func (p *poller) handleAnswer(ans api.PlanAnswer) planOrder {
	a := p.a
	a.metric(`binnacle_agent_polls_total{result="ok"}`).Inc()
	if ans.Behind {
		a.setJoin(joinMember, "its manager has no quorum or lags behind")
	} else {
		a.setJoin(joinMember, "")
	}
	if ans.Report != "" && !strings.HasPrefix(ans.Report, a.reporter.runID+".") {
		a.reporter.resend() // the manager has the status of a copy of this node
	}
	a.lastPoll.Store(time.Now().UnixNano())
	a.relay.NoteManagerTime(ans.Date, ans.Asked)
	a.lease.offer(ans.Lease, p.id, a.epoch(), ans.Date)
	if ans.Plan == nil {
		return planSame
	}
	return a.acceptPlan(*ans.Plan)
}

func (p *poller) renewalDue() bool { return time.Now().After(pki.RenewAt(p.id.cert)) }

func (p *poller) renewIfDue(ctx context.Context) {
	if !p.renewalDue() && !p.moveDue() {
		return
	}
	p.triedRenewal = time.Now()
	if err := p.renew(ctx, p.a.managers.current().addr); err != nil && ctx.Err() == nil {
		p.a.log.Warn("could not renew the node's certificate; will retry with the next poll", "until", p.id.cert.Leaf.NotAfter, "err", err)
	}
}

func (p *poller) renew(ctx context.Context, addr string) error {
	id, err := p.a.renew(ctx, p.id, p.a.managers.clientOf(addr))
	if err == nil {
		p.id = id
	}
	return err
}

// backOff handles a failed poll and waits until the next one is due. An error ends
// the poll loop.
func (p *poller) backOff(ctx context.Context, l *link, cause error) error {
	a := p.a
	a.metric(`binnacle_agent_polls_total{result="failed"}`).Inc()
	// A 401 may only mean that the certificate has expired by the manager's clock.
	if forgotten(cause) && forgotten(p.renew(ctx, l.addr)) {
		return errors.Join(errForgotten, cause)
	}
	if missedRotation(cause) {
		err := p.enrollAgain(ctx)
		if err == nil {
			return nil
		}
		if !p.leftBehind {
			a.log.Error(leftBehindAdvice, "token_file", a.opts.TokenFile, "err", err)
		}
		p.leftBehind, cause = true, fmt.Errorf("%s: %w", leftBehindAdvice, cause)
	} else if p.failures == 0 {
		a.log.Warn("the manager does not respond to polls; keeping the current plan", "manager", l.addr, "err", cause)
	}
	a.credentials.settle()
	a.setJoin(joinAway, cause.Error())
	a.managers.failed(l, cause)
	phase := a.phase()
	if a.managers.several() && timedOut(cause) {
		phase = 0 // unlike a reset, a time-out reaches each node at another moment
	}
	longest := nodetiming.RetryDelay(p.failures, phase, rand.Float64())
	least := min(longest, pollSpacing)
	if r, ok := errors.AsType[*api.Refusal](cause); ok {
		if r.Status == http.StatusForbidden {
			least = revokedPause
			a.markTurnedAway()
		}
		// The first Retry-After of a group speaks for one manager only.
		if p.failures > 0 || !a.managers.several() {
			least = max(least, min(r.RetryAfter, time.Minute))
		}
	}
	p.failures++
	// A node whose reports arrive looks connected, so it must not sit out its backoff
	// while revocations and plans wait for it.
	return a.managers.awaitSuccess(ctx, least, longest)
}

// exportPause is the relay's pause before retry n. In a group the first retry goes
// to another manager, and exports are already spread over their interval.
func (a *Agent) exportPause(n int) time.Duration {
	if a.managers.several() {
		return nodetiming.RetryDelay(n, 0, rand.Float64())
	}
	return nodetiming.RetryDelay(n, a.phase(), rand.Float64())
}

// acceptPlan judges a plan and passes a new one on.
func (a *Agent) acceptPlan(p api.Plan) planOrder {
	v := comparePlans(a.plan.Load(), p)
	if v != planOlder {
		a.credentials.want(p.Credentials)
	}
	switch v {
	case planOlder:
		held := a.plan.Load()
		if p.Epoch == held.Epoch && len(held.Managers) > 1 {
			a.log.Debug("ignored the plan of a manager that lags behind", "serial", p.Serial, "held_serial", held.Serial)
			break
		}
		a.metric("binnacle_agent_plans_refused_total").Inc()
		a.log.Warn("rejected a plan older than the current one; a manager is behind, or its state was restored without raising the epoch",
			"epoch", p.Epoch, "serial", p.Serial, "held_epoch", held.Epoch, "held_serial", held.Serial)
	case planNew:
		if err := a.state.saveJSON(filePlan, p); err != nil {
			// Apply it anyway. Only the next start needs the file.
			a.log.Error("could not save the plan; it will be lost on restart", "err", err)
		}
		a.setPlan(&p)
		a.log.Info("new plan", "epoch", p.Epoch, "serial", p.Serial, "revision", planRevision(p), "drain", p.Drain)
		a.supervisor.wakeUp()
		a.gossip.wakeUp()
		signal(a.peer.wake)
	}
	return v
}

func (a *Agent) setPlan(p *api.Plan) {
	a.plan.Store(p)
	a.managers.setPlanned(a.nodeID(), p.Managers)
}

func planRevision(p api.Plan) uint64 {
	if p.Revision == nil {
		return 0
	}
	return uint64(p.Revision.Number)
}

// phase returns the node's offset within the period over which retries are spread.
func (a *Agent) phase() time.Duration {
	if p := a.plan.Load(); p != nil {
		return time.Duration(p.Poll.Phase * float64(time.Second))
	}
	return 0
}
