// Package breaker is the module of qos/circuit-breaker, which stops calling a backend that keeps
// failing, and tries again later.
package breaker

import (
	"context"
	"errors"
	"sync/atomic"

	breakerconfig "github.com/krakend/krakend-circuitbreaker/v3/gobreaker"
	breakerproxy "github.com/krakend/krakend-circuitbreaker/v3/gobreaker/proxy"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/logging"
	"github.com/luraproject/lura/v2/proxy"
	"github.com/sony/gobreaker/v2"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/budget"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/luralog"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/failover"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/failover/hostpool"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/paths/urlpattern"
)

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: "qos/circuit-breaker", Library: breakerconfig.Namespace, Levels: module.AtBackend, Shape: shape{}, Exact: true,
		Note:    "its state [survives a swap](#what-a-swap-keeps)",
		Preview: module.Stateful, Traits: module.Fast,
	}},
	Steps:  []module.Step{{Phase: module.Break, Backend: withBreaker}},
	Reason: reasonOf,
}

// breaker is the circuit breaker of one backend. It is also the logger of the module's
// breaker, because that outlives the log of the generation that made it.
type breaker struct {
	logging.Logger // discards
	guard          proxy.Middleware
	log            atomic.Pointer[luralog.Log]
}

// Warning logs a change of state.
func (br *breaker) Warning(v ...any) { br.log.Load().Warning(v...) }

// withBreaker wraps p in the backend's circuit breaker, if it has one.
func withBreaker(env *module.Env, remote *config.Backend, p proxy.Proxy) proxy.Proxy {
	if remote.ExtraConfig[breakerconfig.Namespace] == nil {
		return p
	}
	br := module.Keep(env, func() (*breaker, func()) {
		br := &breaker{Logger: logging.NoOp}
		br.guard = breakerproxy.NewMiddleware(remote, br)
		br.log.Store(env.Lura)
		return br, nil
	}, env.BackendPlace(remote), breakerconfig.ConfigGetter(remote.ExtraConfig), env.CallSettings(remote), remote.Encoding, remote.IsCollection, remote.Timeout)
	env.OnServe(func() { br.log.Store(env.Lura) })
	return env.Limiting(remote, sparing(br.guard, p, failover.Pool(env, remote)), p)
}

// sparedError carries an error through the module's breaker, which does not count canceled calls.
type sparedError struct{ error }

// Is makes the error look like a cancellation.
func (sparedError) Is(target error) bool { return target == context.Canceled }

// sparing puts a circuit breaker around p, and hides from it the failures that are not those of
// the whole backend. Otherwise a few large uploads, or one failing host, would open it for
// everybody. pool may be nil.
func sparing(guard proxy.Middleware, p proxy.Proxy, pool *hostpool.Pool) proxy.Proxy {
	guarded := guard(func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		host := r.URL
		resp, err := p(ctx, r)
		_, unfilled := errors.AsType[*urlpattern.Error](err)
		own := err != nil && (errors.Is(err, context.Canceled) || errors.Is(err, budget.ErrExhausted) ||
			unfilled || request.UploadOf(ctx).Refusal() != nil)
		if own || pool != nil && pool.Outlier(host, err != nil) {
			return nil, sparedError{err}
		}
		return resp, err
	})
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		resp, err := guarded(ctx, r)
		if spared, ok := err.(sparedError); ok { //nolint:errorlint // it is not wrapped
			return nil, spared.error
		}
		return resp, err
	}
}

type shape struct {
	Name            string `json:"name"`
	Interval        int    `json:"interval"`
	Timeout         int    `json:"timeout"`
	MaxErrors       int    `json:"max_errors"`
	LogStatusChange bool   `json:"log_status_change"`
}

func reasonOf(err error) reason.Reason {
	if errors.Is(err, gobreaker.ErrOpenState) || errors.Is(err, gobreaker.ErrTooManyRequests) {
		return reason.BreakerOpen
	}
	return ""
}
