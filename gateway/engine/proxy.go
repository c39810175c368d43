package engine

import (
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/encoding"
	"github.com/luraproject/lura/v2/proxy"
	"github.com/luraproject/lura/v2/sd"
	"github.com/luraproject/lura/v2/transport/http/client"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/httpbackend"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/proxyblock"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/paths/urlpattern"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// maxDrainBytes is how much of a refused answer is read so that its connection
// can be used again.
const maxDrainBytes = 64 << 10

// newProxy builds the proxy of an endpoint or an async agent, and returns nil after a fault.
func (b *builder) newProxy(e *config.EndpointConfig, what krakendfile.Known) proxy.Proxy {
	p, err := proxyblock.Factory(b.Env, b.newBackend).New(e)
	if err != nil {
		b.Fault(b.Path(e), "the %s cannot be built: %v", what, err)
		return nil
	}
	return wrap(b, e, p, func(s *module.Step) wrapper[*config.EndpointConfig, proxy.Proxy] { return s.Proxy })
}

// newBackend builds the proxy of a backend.
func (b *builder) newBackend(remote *config.Backend) (p proxy.Proxy) {
	for i := 0; p == nil; i++ { // the last one calls by HTTP
		if call := b.steps[i].Call; call != nil {
			p = call(b.Env, remote)
		}
	}
	return wrap(b, remote, p, func(s *module.Step) wrapper[*config.Backend, proxy.Proxy] { return s.Backend })
}

func (b *builder) notingFailures(_ *module.Env, remote *config.Backend, p proxy.Proxy) proxy.Proxy {
	return b.transfers.NotingFailures(remote, table.ServiceName(remote), p)
}

func callHTTP(env *module.Env, remote *config.Backend) proxy.Proxy {
	_, p := env.HTTP(remote)
	return p
}

// overHTTP builds the client of a backend, and its innermost proxy. KrakenD makes a client for each request.
func (b *builder) overHTTP(remote *config.Backend) (client.HTTPRequestExecutor, proxy.Proxy) {
	status, parser := client.NoOpHTTPStatusHandler, b.passThrough(remote)
	if remote.Encoding != encoding.NOOP {
		status, parser = closing(b.boundingErrors(remote, client.GetHTTPStatusHandler(remote))), b.decoding(remote)
	}
	c := &http.Client{Transport: b.roundTripper(remote), CheckRedirect: httpbackend.RedirectPolicy(b.Env, remote)}
	send := wrap(b, remote, newExecutor(remote, c, b.other), func(s *module.Step) wrapper[*config.Backend, client.HTTPRequestExecutor] { return s.Send })
	plain := proxy.NewHTTPProxyDetailed(remote, send, status, parser)
	if b.fast.endpoints[remote] == nil || b.other != nil {
		return send, plain
	}
	call := &fastCall{
		transport: c.Transport, setsHeaders: b.Scope != nil, parse: parser, plain: plain,
		passes: remote.Encoding == encoding.NOOP, keepsBodies: httpbackend.KeepsBodies(remote),
		plainWith: func(other *http.Client) proxy.Proxy {
			other.CheckRedirect = c.CheckRedirect
			return proxy.NewHTTPProxyDetailed(remote, newExecutor(remote, other, nil), status, parser)
		},
	}
	return send, call.do
}

// roundTripper builds the transport of a backend's client.
func (b *builder) roundTripper(remote *config.Backend) http.RoundTripper {
	for _, m := range b.modules {
		if m.Local == nil {
			continue
		}
		if local := m.Local(b.Env, remote); local != nil {
			return local
		}
	}
	return wrap(b, remote, b.transportOf(remote), func(s *module.Step) wrapper[*config.Backend, http.RoundTripper] { return s.Transport })
}

// newExecutor sends the requests of one backend through c. Lura's default asks for a
// client for each request. other may be nil.
func newExecutor(remote *config.Backend, c *http.Client, other *Instrumentation) client.HTTPRequestExecutor {
	send := func(ctx context.Context, req *http.Request) (*http.Response, error) {
		return c.Do(req.WithContext(ctx))
	}
	if other != nil {
		send = other.Executor(func(context.Context) *http.Client { return c }, remote)
	}
	return func(ctx context.Context, req *http.Request) (*http.Response, error) {
		if err := request.Sending(ctx, req); err != nil {
			return nil, err
		}
		resp, err := send(ctx, req)
		if err == nil && ctx.Err() != nil {
			// Lura drops the answer of an ended context without closing it.
			resp.Body.Close()
			return nil, ctx.Err()
		}
		return resp, err
	}
}

// closing closes the answers that handle refuses. Lura leaves them open, so
// that each costs a connection.
func closing(handle client.HTTPStatusHandler) client.HTTPStatusHandler {
	return func(ctx context.Context, resp *http.Response) (*http.Response, error) {
		body := resp.Body
		out, err := handle(ctx, resp)
		if err != nil {
			if n := resp.ContentLength; out == nil && n > 0 && n <= maxDrainBytes {
				_, _ = io.CopyN(io.Discard, body, n) // only to keep the connection
			}
			body.Close()
		}
		return out, err
	}
}

// reasonOf returns the reason for an error of Lura, a module or the engine, or "".
func reasonOf(err error) reason.Reason {
	if _, ok := err.(*urlpattern.Error); ok { //nolint:errorlint // Lura does not unwrap it either
		return reason.BadRequest
	} else if errors.Is(err, sd.ErrNoHosts) {
		return reason.DNS
	}
	return table.ReasonOf(err)
}
