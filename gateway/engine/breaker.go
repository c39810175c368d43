package engine

import (
	"context"
	"errors"
	"sync/atomic"

	breakerconfig "github.com/krakend/krakend-circuitbreaker/v3/gobreaker"
	breakerproxy "github.com/krakend/krakend-circuitbreaker/v3/gobreaker/proxy"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/logging"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/budget"
)

// breaker is the circuit breaker of one backend. It is also the logger of the module's
// breaker, because that outlives the log of the generation that made it.
type breaker struct {
	logging.Logger // discards
	guard          proxy.Middleware
	log            atomic.Pointer[luraLog]
}

// Warning logs a change of state.
func (br *breaker) Warning(v ...any) { br.log.Load().Warning(v...) }

// withBreaker wraps p in the backend's circuit breaker, if it has one.
func (b *builder) withBreaker(remote *config.Backend, p proxy.Proxy) proxy.Proxy {
	if !hasBlock(remote.ExtraConfig, "qos/circuit-breaker") {
		return p
	}
	br := keep(b, func() (*breaker, func()) {
		br := &breaker{Logger: logging.NoOp}
		br.guard = breakerproxy.NewMiddleware(remote, br)
		br.log.Store(b.lura)
		return br, nil
	}, b.backendPlace(remote), breakerconfig.ConfigGetter(remote.ExtraConfig), b.requestSettings(remote), remote.Encoding, remote.IsCollection, remote.Timeout)
	b.gen.onServe(func() { br.log.Store(b.lura) })
	return sparing(br.guard, p)
}

// ownFailure carries an error through a circuit breaker, as the body of a response.
type ownFailure struct{ err error }

// Read implements io.Reader.
func (f ownFailure) Read([]byte) (int, error) { return 0, f.err }

// sparing puts a circuit breaker around p, and hides from it the failures that are not
// the backend's. Otherwise a few large uploads would open it for everybody.
func sparing(breaker proxy.Middleware, p proxy.Proxy) proxy.Proxy {
	guarded := breaker(func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		resp, err := p(ctx, r)
		if err != nil && (errors.Is(err, budget.ErrExhausted) || uploadOf(ctx).refusal() != nil) {
			return &proxy.Response{Io: ownFailure{err}}, nil
		}
		return resp, err
	})
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		resp, err := guarded(ctx, r)
		if resp != nil {
			if f, ok := resp.Io.(ownFailure); ok {
				return nil, f.err
			}
		}
		return resp, err
	}
}
