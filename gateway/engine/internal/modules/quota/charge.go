package quota

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/redislimit"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/tier"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// A request is charged before it goes on, so that no number of nodes and clients can exceed a
// quota. It is refunded if the gateway then rejects it before any backend has worked.

const headerLimit, headerRemaining = "X-Quota-Limit", "X-Quota-Remaining"

// A refusal is why a quota stops a request. Clients may see its text.
type refusal struct {
	status int
	reason reason.Reason
	text   string
	cause  error     // of Redis
	refill time.Time // if the quota is used up
}

var noTier = &refusal{status: http.StatusBadRequest, reason: reason.Denied, text: "the request matches no tier of its quota"}

func (r *refusal) Error() string { return r.text }

// StatusCode gives Lura the status of the response.
func (r *refusal) StatusCode() int { return r.status }

func reasonOf(err error) reason.Reason {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r.reason
	}
	return ""
}

// isFree reports whether a request or a call with that reason is refunded.
func isFree(r reason.Reason) bool {
	return r != "" && r.Describe().Kind == reason.Rejected || r == reason.RedisUnavailable || r == reason.Overloaded || r == reason.BreakerOpen
}

// An account says whom an attachment charges for a request. plan is nil if no tier matches.
type account struct {
	plan   *plan
	client string
}

func (a *attachment) accountOf(c *gin.Context) account {
	p, ok := a.tiers.Find(c.GetHeader(a.TierKey))
	if !ok {
		return account{}
	}
	return account{p, p.client.Of(c)}
}

func (a account) do(op redislimit.Op, n int64, windows []redislimit.Window) ([]int64, error) {
	p := a.plan.of.processor
	return p.counter.Do(op, n, p.redis.Namespace(), a.plan.ID(), a.client, windows)
}

// A charge is one unit that was taken from an account.
type charge struct {
	account
	windows []redislimit.Window
	was     []int64
}

// take charges an account. Both results are nil if the request passes free.
func (a *attachment) take(from account) (*charge, *refusal) {
	switch {
	case from.plan == nil && a.AllowUnmatched:
		return nil, nil
	case from.plan == nil:
		return nil, noTier
	case from.client == "":
		return nil, &refusal{status: http.StatusBadRequest, reason: reason.Denied, text: "the request lacks the key by which its quota counts"}
	}
	windows := from.plan.windows(time.Now())
	was, err := from.do(redislimit.Take, 1, windows)
	if err != nil {
		a.redis.Failures.Inc()
		if a.onFailureAllow {
			return nil, nil
		}
		return nil, &refusal{status: http.StatusInternalServerError, reason: reason.RedisUnavailable, text: "the quota cannot be checked", cause: err}
	}
	var over *refusal
	for i, w := range windows {
		if max(was[i], 0) >= w.Amount && (over == nil || w.End.After(over.refill)) {
			over = &refusal{status: http.StatusTooManyRequests, reason: reason.QuotaExceeded, text: "the quota for the " + w.Unit + " is used up", refill: w.End}
		}
	}
	if over != nil {
		return nil, over
	}
	return &charge{from, windows, was}, nil
}

// settle changes the charge to n units. c may be nil.
func (c *charge) settle(n int64) {
	if c == nil || n == 1 {
		return
	}
	if _, err := c.do(redislimit.Add, n-1, c.windows); err != nil { // the connection has logged it
		c.plan.of.redis.Failures.Inc()
	}
}

// charging wraps the handler of an endpoint in its own quota and that of the service.
func charging(env *module.Env, e *config.EndpointConfig, next gin.HandlerFunc) gin.HandlerFunc {
	all := module.Once(env, serviceQuota)
	isNil := func(a *attachment) bool { return a == nil }
	var atBackends []*attachment
	for _, remote := range e.Backend {
		atBackends = append(atBackends, all.of(env, remote))
	}
	own, atBackends := slices.DeleteFunc([]*attachment{all.of(env, e), all.of(env, nil)}, isNil), slices.DeleteFunc(atBackends, isNil)
	if len(own)+len(atBackends) == 0 {
		return next
	}
	for _, a := range slices.Concat(own, atBackends) {
		a.warnIfChosen(env, e)
	}
	adviseOnSkipped(env, e)
	return func(c *gin.Context) {
		if request.IsRecheck(c) {
			next(c)
			return
		}
		b := &bill{accounts: map[*attachment]account{}, weight: 1}
		for _, a := range atBackends {
			b.accounts[a] = a.accountOf(c)
		}
		c.Request = c.Request.WithContext(context.WithValue(c.Request.Context(), billKey{}, b))
		serve(c, own, b, next)
	}
}

// serve charges each of the quotas, calls next, and settles the charges.
func serve(c *gin.Context, quotas []*attachment, b *bill, next gin.HandlerFunc) {
	if len(quotas) == 0 {
		next(c)
		return
	}
	a, header := quotas[0], c.Writer.Header()
	charge, refused := a.take(a.accountOf(c))
	if refused != nil {
		if !refused.refill.IsZero() && !a.DisableHeaders {
			header.Set("Retry-After", strconv.Itoa(max(1, int(math.Ceil(time.Until(refused.refill).Seconds())))))
		}
		header.Del(headerLimit) // of an earlier quota, which is refunded
		header.Del(headerRemaining)
		request.Fail(c, refused.reason, cmp.Or(refused.cause, error(refused)))
		c.AbortWithStatus(refused.status)
		return
	}
	if charge != nil && !a.DisableHeaders && a.WeightKey == "" {
		for i, w := range charge.windows {
			header.Add(headerLimit, fmt.Sprintf("%q;n=%d", w.Unit, w.Amount))
			header.Add(headerRemaining, fmt.Sprintf("%q;n=%d", w.Unit, w.Amount-max(charge.was[i], 0)-1))
		}
	}
	serve(c, quotas[1:], b, next)
	if t := request.Of(c); t.Status() >= http.StatusBadRequest && isFree(t.Conclusion(c).Reason) && !b.hasWorked(nil) {
		charge.settle(0)
		header.Del(headerLimit)
		header.Del(headerRemaining)
	} else if a.WeightKey != "" {
		charge.settle(b.weight)
	}
}

// warnIfChosen reports what the clients of e can choose for themselves.
func (a *attachment) warnIfChosen(env *module.Env, e *config.EndpointConfig) {
	a.tiers.WarnIfChosen(env, e)
	for i, p := range a.plans {
		if p.client.Header != "" && !a.advised && !tier.IsVerified(env, e, p.client.Header) {
			a.advised = true
			env.Advise(fmt.Sprintf("%s/tiers/%d/key", a.path, i), "a client can get a new quota, or use up another's, by changing this header; fill it by propagate_claims, or set strategy to consumer")
		}
	}
}

// weighing notes the weight of an endpoint's response.
func weighing(env *module.Env, e *config.EndpointConfig, next proxy.Proxy) proxy.Proxy {
	a := module.Once(env, serviceQuota).of(env, e)
	if a != nil && len(e.Backend) > 0 {
		a.refuseInAgent(env, e.Backend[0])
	}
	if a == nil || a.WeightKey == "" {
		return next
	}
	a.checkWeight(env, e.OutputEncoding)
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		resp, err := next(ctx, r)
		if b, ok := ctx.Value(billKey{}).(*bill); ok {
			b.weight = b.weigh(a, resp)
		}
		return resp, err
	}
}

func (a *attachment) refuseInAgent(env *module.Env, remote *config.Backend) {
	if env.EndpointOf(remote) == nil {
		env.Fault(a.path, "the messages of an async agent have no client to charge; use qos/ratelimit/proxy instead")
	}
}

// chargingBackend wraps the calls to a backend in its quota.
func chargingBackend(env *module.Env, remote *config.Backend, next proxy.Proxy) proxy.Proxy {
	a, table := module.Once(env, serviceQuota).of(env, remote), env.Table
	if a == nil {
		return next
	}
	a.refuseInAgent(env, remote)
	a.checkWeight(env, remote.Encoding)
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		b, ok := ctx.Value(billKey{}).(*bill)
		if !ok { // the recheck of a WebSocket
			return next(ctx, r)
		}
		charge, refused := a.take(b.accounts[a])
		if refused != nil {
			return nil, refused
		}
		resp, err := next(ctx, r)
		if err != nil && isFree(cmp.Or(table.ReasonOf(err), failure.Of(err))) && !b.hasWorked(remote) {
			charge.settle(0)
		} else {
			charge.settle(b.weigh(a, resp))
		}
		return resp, err
	}
}
