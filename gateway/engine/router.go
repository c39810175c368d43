package engine

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/textproto"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/gin-gonic/gin"
	rss "github.com/krakend/krakend-rss/v2"
	xml "github.com/krakend/krakend-xml/v2"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/core"
	"github.com/luraproject/lura/v2/encoding"
	"github.com/luraproject/lura/v2/proxy"
	luragin "github.com/luraproject/lura/v2/router/gin"
	"github.com/luraproject/lura/v2/transport/http/server"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/pitfalls"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// newRouter builds the gin engine with all endpoints. It does what Lura's own
// router does, but strictly (what Lura answers with 500 or leaves out is a
// fault) and without its process-wide state.
func (b *builder) newRouter() *gin.Engine {
	r := gin.New()
	r.RedirectTrailingSlash = !b.router.DisableRedirectTrailingSlash
	r.RedirectFixedPath = !b.router.DisableRedirectFixedPath
	r.HandleMethodNotAllowed = !b.router.DisableHandleMethodNotAllowed
	r.ContextWithFallback = true // endpoints run under the request's context
	r.AppEngine = b.router.AppEngine
	r.MaxMultipartMemory = b.router.MaxMultipartMemory
	r.RemoveExtraSlash = b.router.RemoveExtraSlash
	if f := b.router.ForwardedByClientIP; f != nil {
		r.ForwardedByClientIP = *f
	}
	if hs := b.router.RemoteIPHeaders; len(hs) > 0 {
		r.RemoteIPHeaders = nil
		for _, h := range hs {
			r.RemoteIPHeaders = append(r.RemoteIPHeaders, textproto.CanonicalMIMEHeaderKey(h))
		}
	}
	trusted := b.router.TrustedProxies
	if len(trusted) == 0 {
		for _, network := range b.router.ClientProxies(b.Env).Trusted {
			trusted = append(trusted, network.String())
		}
	}
	if len(trusted) > 0 {
		if err := r.SetTrustedProxies(trusted); err != nil {
			b.Fault("/extra_config/router/trusted_proxies", "want IP addresses or CIDR ranges: %v", err)
		}
	}
	for _, s := range b.steps {
		if s.Router != nil {
			s.Router(b.Env, r)
		}
	}
	b.endpoints(r)
	b.agents()
	return r
}

// unrouted adds what keeps a request from harm before it has an endpoint, or if it has none.
func (b *builder) unrouted(_ *module.Env, r *gin.Engine) {
	r.Use(b.recovery)
	if slices.ContainsFunc(b.Config.Endpoints, routing.IsCatchAll) {
		r.Use(dropUnmatchedParams)
	}
	if !b.router.DisablePathDecoding {
		r.Use(checkParams)
	}
	r.NoRoute(unmatched(http.StatusNotFound, b.router.ErrorBody.NotFound))
	r.NoMethod(unmatched(http.StatusMethodNotAllowed, b.router.ErrorBody.MethodNotAllowed))
}

// healthRoutes adds the health endpoint.
func (b *builder) healthRoutes(_ *module.Env, r *gin.Engine) {
	b.gen.health = b.router.ServedHealthPaths(b.Env)
	for _, path := range b.gen.health {
		b.Try("/extra_config/router/health_path", "the health endpoint", func() { r.GET(path, b.health) })
	}
}

func debugRoutes(env *module.Env, r *gin.Engine) {
	if env.Config.Debug {
		r.Any("/__debug/*param", luragin.DebugHandler(env.Lura))
	}
	if env.Config.Echo {
		r.Any("/__echo/*param", luragin.EchoHandler())
	}
}

// endpoints registers all endpoints, and OPTIONS for their paths when the
// router block says auto_options.
func (b *builder) endpoints(r *gin.Engine) {
	methods, caught := map[string][]string{}, false
	for _, e := range b.Config.Endpoints {
		path := b.Path(e)
		method := strings.ToUpper(e.Method)
		if method == http.MethodHead || method == http.MethodOptions {
			continue
		}
		b.checkEndpoint(path, e)
		if routing.IsCatchAll(e) && caught {
			continue
		}
		b.Try(path, method+" "+routing.Template(e.Endpoint), func() {
			p := b.newProxy(e, "endpoint")
			if p == nil {
				return
			}
			chain := b.handlers(e, p)
			if routing.IsCatchAll(e) {
				catchAll(r, chain, filledHeaders(b.Config.Endpoints), unmatched(http.StatusNotFound, b.router.ErrorBody.NotFound))
				caught = true
				return
			}
			route := routing.GinPath(e.Endpoint)
			r.Handle(method, route, chain...)
			if module.Once(b.Env, headTakers)[e] {
				if remote := e.Backend[0]; remote.Encoding == encoding.NOOP && strings.EqualFold(remote.Method, http.MethodGet) {
					chain = slices.Insert(chain, 0, askForHead)
				}
				r.HEAD(route, chain...)
			}
			methods[route] = append(methods[route], method)
		})
		b.LuraErrors(path)
	}
	if !b.router.AutoOptions {
		return
	}
	for path, ms := range methods {
		slices.Sort(ms)
		allow := strings.Join(ms, ", ")
		b.Try("/extra_config/router/auto_options", "OPTIONS "+routing.Template(path), func() {
			r.OPTIONS(path, func(c *gin.Context) {
				c.Header("Allow", allow)
				c.Header(core.KrakendHeaderName, core.KrakendHeaderValue)
			})
		})
	}
}

// checkEndpoint finds settings that Lura accepts but that would fail every request.
func (b *builder) checkEndpoint(path string, e *config.EndpointConfig) {
	switch strings.ToUpper(e.Method) {
	case http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete:
	default:
		b.Fault(path+"/method", "method %q is not supported; use GET, POST, PUT, PATCH or DELETE", e.Method)
	}
	switch e.OutputEncoding {
	case "", encoding.JSON, encoding.STRING, encoding.NOOP, "json-collection", "fast-json", luragin.NEGOTIATE, luragin.XML, luragin.YAML:
	default:
		if !isStream(e.OutputEncoding) { // see prepareStreams
			b.Mistake(path+"/output_encoding", "output_encoding is ignored unless it is json, json-collection, string, no-op, xml, yaml, negotiate or a stream encoding: found %q", e.OutputEncoding)
		}
	}
	for j, remote := range e.Backend {
		b.checkBackend(fmt.Sprintf("%s/backend/%d", path, j), e, remote)
	}
	pitfalls.AdviseOnOptional(b.Env, e)
}

func (b *builder) checkBackend(at string, e *config.EndpointConfig, remote *config.Backend) {
	for _, m := range b.modules {
		if m.Prepare != nil {
			m.Prepare(b.Env, remote)
		}
	}
	switch {
	case len(remote.Host) > 0:
	case routing.ProxySetting(e.ExtraConfig, "static") != nil:
		b.Warn(at, "the backend has no host and always fails; the endpoint responds with its static data")
	default:
		b.Fault(at, "the backend has no host; set host here or for the whole service")
	}
	if slices.ContainsFunc(remote.Host, func(h string) bool { return strings.HasPrefix(h, "ws://") || strings.HasPrefix(h, "wss://") }) {
		b.Warn(at+"/host", "every call to a ws:// or wss:// host fails unless the endpoint has a websocket block")
	}
	switch remote.SD {
	case "", "static", "dns":
	default:
		b.Fault(at+"/sd", "service discovery %q is not supported; use static or dns", remote.SD)
	}
	switch strings.ToLower(remote.Encoding) {
	case "", encoding.JSON, encoding.STRING, encoding.NOOP, "safejson", "fast-json", xml.Name, rss.Name:
	case "sse": // reading it as JSON would fail every request
		b.Fault(at+"/encoding", "%s", errStreamDecoded)
	case "ndjson", "eventstream", anyStream:
		b.file.Refuse(at+"/encoding", "%s", errStreamDecoded)
	case "yaml", "grpc", "protobuf": // reading these as JSON would fail every request
		b.Fault(at+"/encoding", "encoding %q is not supported; use no-op to pass responses through, or %s", krakendfile.Known(remote.Encoding), krakendfile.Supervise)
	default: // a made-up name does no harm in front of a JSON backend
		b.Mistake(at+"/encoding", "want json, safejson, string, no-op, xml or rss; responses are read as json, as in KrakenD: found %q", remote.Encoding)
	}
}

// agents builds the async agents, which forward messages to backends after the swap.
func (b *builder) agents() {
	for i, a := range b.Config.AsyncAgents {
		path := fmt.Sprintf("/async_agent/%d", b.file.Agents[i])
		a.Name = cmp.Or(a.Name, fmt.Sprintf("AsyncAgent-%02d", i))
		e := &config.EndpointConfig{Endpoint: a.Name, Timeout: a.Consumer.Timeout, Backend: a.Backend, ExtraConfig: a.ExtraConfig}
		b.Locate(e, path)
		for _, remote := range e.Backend {
			remote.ParentEndpoint = a.Name
			b.checkBackend(b.Path(remote), e, remote)
		}
		newProxy := func() proxy.Proxy { return b.newProxy(e, "agent") }
		b.Try(path, "async agent "+a.Name, func() {
			for _, m := range b.modules {
				if m.Agent != nil {
					m.Agent(b.Env, a, e, newProxy)
				}
			}
		})
		b.LuraErrors(path)
	}
}

// onCopy runs an endpoint's last handler on a copy of gin's context. It derives its timeout from
// that context, and an expired timer may still read it when gin has reused the original.
func onCopy(h gin.HandlerFunc) gin.HandlerFunc {
	return func(c *gin.Context) {
		own := shallowCopy(c) // c.Copy would have no writer, and count as aborted
		h(own)
		c.Errors = own.Errors
		if own.IsAborted() {
			c.Abort()
		}
	}
}

func shallowCopy[T any](p *T) *T { return new(*p) }

// unmatched answers requests that match no endpoint. body is error_body, or nil for
// gin's default text.
func unmatched(status int, body any) gin.HandlerFunc {
	f := &failure.Failure{Reason: reason.NoRoute, Err: errors.New("no endpoint has this path")}
	if status == http.StatusMethodNotAllowed {
		f.Err = errors.New("no endpoint with this path has this method")
	}
	return func(c *gin.Context) {
		request.Of(c).Failure = f
		c.Header(core.KrakendHeaderName, core.KrakendHeaderValue)
		c.Header(server.CompleteResponseHeaderName, server.HeaderIncompleteResponseValue)
		if body != nil {
			c.JSON(status, body)
		}
	}
}

func (b *builder) errorMessages(*module.Env, *config.EndpointConfig) gin.HandlerFunc {
	if !b.router.ReturnErrorMsg {
		return nil
	}
	return writeErrors
}

// writeErrors is return_error_msg: a request that failed without an answer is
// answered with its errors. Lura does the same by a process-wide switch.
func writeErrors(c *gin.Context) {
	c.Next()
	if c.Writer.Written() || len(c.Errors) == 0 {
		return
	}
	if len(c.Errors) == 1 {
		luragin.ErrorResponseWriter(c, c.Errors[0].Err)
		return
	}
	texts := make([]string, len(c.Errors))
	for i, e := range c.Errors {
		texts[i] = e.Error()
	}
	_, _ = c.Writer.WriteString(strings.Join(texts, "\n")) // the client may be gone
}

// health answers as KrakenD does, and 503 while the node drains, so that load
// balancers notice.
func (b *builder) health(c *gin.Context) {
	if b.draining != nil && b.draining.Load() {
		c.JSON(http.StatusServiceUnavailable, gin.H{"status": "draining"})
		return
	}
	c.JSON(http.StatusOK, gin.H{"status": "ok", "agents": b.gen.agentTimes(), "now": time.Now().String()})
}

// recovery turns a panic of one request into a 500 and a log entry.
func (b *builder) recovery(c *gin.Context) {
	defer func() {
		r := recover()
		switch {
		case r == nil:
			return
		case r == http.ErrAbortHandler: //nolint:errorlint // compared as net/http does
			panic(r)
		}
		b.Log.Error("a request panicked", "method", c.Request.Method, "path", c.Request.URL.Path, "panic", r, "stack", string(debug.Stack()))
		request.Fail(c, reason.Internal, fmt.Errorf("panic: %v", r))
		c.AbortWithStatus(http.StatusInternalServerError)
	}()
	c.Next()
}

// hideVersion is hide_version_header.
func hideVersion(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(&versionHider{request.Writer{ResponseWriter: w}}, r)
	})
}

type versionHider struct{ request.Writer }

// WriteHeader hides the version just before the header goes out; gin always
// calls it.
func (w *versionHider) WriteHeader(code int) {
	if h := w.Header(); h.Get(core.KrakendHeaderName) != "" {
		h.Set(core.KrakendHeaderName, "Version undefined")
	}
	w.ResponseWriter.WriteHeader(code)
}

// observing returns the telemetry around the router, and what decides what it sees.
func (b *builder) observing(*module.Env) func(http.Handler) http.Handler {
	proxies := b.router.ClientProxies(b.Env)
	b.gen.trustsEveryPeer = b.router.UsesDefaultProxies() && b.TrustsEveryPeer
	if b.router.UsesDefaultProxies() && !b.TrustsEveryPeer {
		b.gen.proxyWatch = &proxyWatch{log: b.Log}
	}
	return func(h http.Handler) http.Handler {
		if b.router.HideVersionHeader {
			h = hideVersion(h)
		}
		if b.other != nil {
			h = b.other.Handler(h)
		}
		if b.Scope != nil {
			h = b.Scope.Handler(h)
		}
		if watch := b.gen.proxyWatch; watch != nil {
			h = watch.around(b.router.HealthPaths(), h)
		}
		return removingPorts(proxies, h)
	}
}
