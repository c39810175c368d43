// Package websocket is the module of the websocket block, which connects a client to a backend.
// Package wsproxy relays the messages.
package websocket

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"
	"github.com/luraproject/lura/v2/transport/http/client"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/cors"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/hopbyhop"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/wsproxy"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: "websocket", Levels: module.AtEndpoint, Enterprise: true, Shape: shape{},
		Unread: []module.Unread{
			module.Ignore("a direct connection carries no messages of the gateway", "connect_event", "disconnect_event", "return_error_details"),
			module.Ignore("a client's connection ends with that to its backend", "max_retries", "backoff_strategy"),
			module.Ignore("buffers and metrics are not configurable", "read_buffer_size", "write_buffer_size", "message_buffer_size", "disable_otel_metrics"),
		},
		Note:    "only with `enable_direct_communication`; see [WebSockets](routes.md#websockets)",
		Preview: module.ReachesOut,
	}},
	Setup: func(env *module.Env) { module.Once(env, prepareWebSockets) },
	Steps: []module.Step{
		{Phase: module.CompareChecks, Filter: comparingChecks},
		{Phase: module.Upgrade, Handler: upgrading},
		{Phase: module.Accept, Proxy: accepting},
		{Phase: module.Call, Call: dialing},
	},
}

// A WebSocket's handshake is an ordinary no-op request, so authentication, limits, scripts,
// balancing and telemetry apply to it. The request ends with the status 101, and the session
// then runs without its generation; see request.Handshake. Other requests to the endpoint are
// passed on as by any no-op endpoint.

const nsWebSocket = "websocket"

var errOrigin = errors.New("the Origin of this WebSocket is not allowed; see security/cors")

// shape has the keys of KrakenD Enterprise that concern direct communication.
type shape struct {
	Direct         bool     `json:"enable_direct_communication"`
	InputHeaders   []string `json:"input_headers"`
	Subprotocols   []string `json:"subprotocols"`
	MaxMessageSize uint32   `json:"max_message_size"`
	PingPeriod     string   `json:"ping_period"`
	PongWait       string   `json:"pong_wait"`
	WriteWait      string   `json:"write_wait"`
	Timeout        string   `json:"timeout"`
}

// prepareWebSockets reads the websocket blocks, and turns their endpoints into no-op endpoints.
func prepareWebSockets(env *module.Env) map[*config.EndpointConfig]wsproxy.Options {
	options := map[*config.EndpointConfig]wsproxy.Options{}
	for _, e := range env.Config.Endpoints {
		var c shape
		settings, path, _ := env.Block(e, nsWebSocket)
		block, ok := settings.(map[string]any)
		if !ok || module.Decode(block, &c) != nil { // noted with its shape
			continue
		}
		switch remote := e.Backend[0]; {
		case !c.Direct:
			env.Fault(path, "multiplexed WebSockets are not supported; set enable_direct_communication to true, or %s", krakendfile.Supervise)
		case !strings.EqualFold(e.Method, http.MethodGet):
			env.Fault(path, "a WebSocket endpoint needs the method GET")
		case len(e.Backend) > 1 || e.ConcurrentCalls > 1:
			env.Fault(path, "a WebSocket endpoint makes one call to one backend; list several servers in its host")
		case env.Table.Has(remote.ExtraConfig, module.AtBackend, module.NoWebSocket) || env.Table.Has(e.ExtraConfig, module.AtEndpoint, module.NoWebSocket) || env.Table.ServiceName(remote) != "":
			env.Fault(path, "a WebSocket endpoint cannot have a cache, a signer, or a backend for GraphQL, Lambda or a broker")
		}
		duration := func(key, text string, usual time.Duration) time.Duration {
			d, err := time.ParseDuration(cmp.Or(text, usual.String()))
			if (err != nil || d <= 0) && !krakendfile.StandsForReference(text) {
				env.Fault(path+"/"+key, "want a positive duration such as 30s, found %q", text)
			}
			return d
		}
		options[e] = wsproxy.Options{
			MaxMessageSize: int64(cmp.Or(c.MaxMessageSize, 512)), Subprotocols: c.Subprotocols,
			PingPeriod: duration("ping_period", c.PingPeriod, 54*time.Second), PongWait: duration("pong_wait", c.PongWait, time.Minute),
			WriteWait: duration("write_wait", c.WriteWait, 10*time.Second), IdleTimeout: duration("timeout", c.Timeout, 5*time.Minute),
		}
		routing.PassAsIs(e)
		env.SetUpgrades(e)
		for _, name := range c.InputHeaders {
			e.HeadersToPass = append(e.HeadersToPass, http.CanonicalHeaderKey(name))
		}
		remote := e.Backend[0]
		remote.SDScheme, remote.Host = httpScheme(remote.SDScheme), slices.Clone(remote.Host)
		for i, host := range remote.Host {
			if scheme, address, ok := strings.Cut(host, "://"); ok {
				remote.Host[i] = httpScheme(scheme) + "://" + strings.TrimSuffix(address, "/")
			}
		}
		if routing.IsWildcard(e.Endpoint) && !routing.ServesSocketIO(e) {
			env.Advise(path, "this wildcard also passes plain GET requests on, so clients reach every page of the backend below url_pattern; narrow the path if only WebSockets are meant")
		}
		addPolling(env, e)
	}
	return options
}

// httpScheme returns the scheme of a WebSocket's handshake.
func httpScheme(scheme string) string {
	switch strings.ToLower(scheme) {
	case "ws":
		return "http"
	case "wss":
		return "https"
	}
	return scheme
}

// upgrading wraps the handler of a WebSocket endpoint in its sessions.
func upgrading(env *module.Env, e *config.EndpointConfig, handle gin.HandlerFunc) gin.HandlerFunc {
	o, ok := module.Once(env, prepareWebSockets)[e]
	if !ok {
		return func(c *gin.Context) {
			if h := request.Of(c).Handshake; h.IsRecheck() {
				h.Pass()
			} else {
				handle(c)
			}
		}
	}
	sockets, limit, active, hasCORS := env.Sockets, &env.Memory.Connections, env.Active(), cors.Covers(env, e)
	return func(c *gin.Context) {
		h := request.Of(c).Handshake
		if h == nil || !wsproxy.Asked(c.Request) && !h.IsRecheck() {
			handle(c)
			return
		}
		refuse := func(status int, why reason.Reason, err error) {
			request.Fail(c, why, err)
			c.String(status, "%v\n", err)
		}
		if !originAllowed(c, hasCORS) {
			refuse(http.StatusForbidden, reason.Denied, errOrigin)
			return
		}
		if h.IsRecheck() {
			handle(c)
			return
		}
		h.Generation = active
		o, last := o, new(request.LastHandshake)
		last.Store(h)
		o.Admission = last
		session, err := sockets.Open(c.Request, o, int(limit.Load()))
		switch {
		case errors.Is(err, wsproxy.ErrFull):
			c.Header("Retry-After", "1")
			refuse(http.StatusServiceUnavailable, reason.Overloaded, err)
		case err != nil:
			if c.Request.ProtoMajor == 1 { // HTTP/2 forbids this header
				c.Header("Upgrade", "websocket")
			}
			c.Header("Sec-WebSocket-Version", "13")
			refuse(http.StatusUpgradeRequired, reason.BadRequest, err)
		default:
			defer session.Abandon()
			request.Of(c).Session = session
			// A revocation or a swap since the checks has not found this session.
			if sockets.Revoked(h) {
				session.Expel(wsproxy.Revoked)
			} else if active.Err() != nil {
				go sockets.Recheck()
			}
			handle(c)
		}
	}
}

// originAllowed applies CORS to a handshake, which browsers do not. A page of another origin
// needs the permission of security/cors if there is such a block, and always to use cookies.
func originAllowed(c *gin.Context, hasCORS bool) bool {
	origin := c.GetHeader("Origin")
	if u, err := url.Parse(origin); origin == "" || err == nil && strings.EqualFold(u.Host, c.Request.Host) {
		return true
	}
	allowed := c.Writer.Header().Get("Access-Control-Allow-Origin")
	if c.GetHeader("Cookie") != "" {
		return allowed == origin && c.Writer.Header().Get("Access-Control-Allow-Credentials") == "true"
	}
	return allowed != "" || !hasCORS
}

// accepting completes the client's handshake if the endpoint's proxy has reached the backend.
func accepting(env *module.Env, e *config.EndpointConfig, p proxy.Proxy) proxy.Proxy {
	if !env.Upgrades(e) {
		return p
	}
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		resp, err := p(ctx, r)
		c := ctx.Value(gin.ContextKey).(*gin.Context)
		t := request.Of(c)
		if err != nil || resp == nil || resp.Metadata.StatusCode != http.StatusSwitchingProtocols || t.Session == nil || !t.Session.Dialed() {
			return resp, err
		}
		maps.Copy(t.Header(), resp.Metadata.Headers)
		if err := t.Session.Accept(t); err != nil {
			request.Fail(c, reason.Internal, err)
		}
		return &proxy.Response{IsComplete: true, Metadata: proxy.Metadata{StatusCode: t.Status()}}, nil
	}
}

// executorTransport sends requests through a backend's modifiers and client.
type executorTransport client.HTTPRequestExecutor

// RoundTrip implements http.RoundTripper.
func (send executorTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	return send(req.Context(), req)
}

// dialing returns the innermost proxy of a WebSocket's backend. The client gets an error status
// of the backend as it is. Requests that are no handshakes go on as plain HTTP.
func dialing(env *module.Env, remote *config.Backend) proxy.Proxy {
	if !env.Upgrades(env.EndpointOf(remote)) {
		return nil
	}
	send, plain := env.HTTP(remote)
	through := &http.Client{Transport: executorTransport(send), CheckRedirect: routing.KeepRedirect}
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		t := request.From(ctx)
		if t.Handshake.IsRecheck() {
			t.Handshake.Pass()
			return &proxy.Response{Data: map[string]any{}, IsComplete: true, Metadata: proxy.Metadata{StatusCode: http.StatusSwitchingProtocols, Headers: http.Header{}}}, nil
		}
		if t.Session == nil {
			return plain(ctx, r)
		}
		resp, err := t.Session.Dial(ctx, through, r.URL.String(), r.Headers)
		if err != nil {
			return nil, failure.Mark(cmp.Or(failure.Of(err), reason.Undecodable), err)
		}
		hopbyhop.Remove(resp.Header)
		out := &proxy.Response{Data: map[string]any{}, IsComplete: true, Metadata: proxy.Metadata{StatusCode: resp.StatusCode, Headers: resp.Header}}
		switch {
		case resp.StatusCode == http.StatusSwitchingProtocols:
		case resp.StatusCode < http.StatusMultipleChoices:
			return nil, failure.Mark(reason.Undecodable, errors.New("the backend responded to a WebSocket handshake with "+resp.Status))
		default:
			body, _ := io.ReadAll(resp.Body) // it is in memory
			out.Io = bytes.NewReader(body)
		}
		return out, nil
	}
}

// comparingChecks returns the first handler of a WebSocket endpoint. It ends a recheck if
// nothing has changed that could refuse the client. Otherwise any swap would close those whose
// one-time ticket is used up, or whose token's signing key has been retired.
func comparingChecks(env *module.Env, e *config.EndpointConfig) gin.HandlerFunc {
	if !env.Upgrades(e) {
		return nil
	}
	remote := e.Backend[0]
	settings := []any{e.Endpoint, e.HeadersToPass, e.QueryString, remote.URLPattern}
	for _, extra := range []config.ExtraConfig{env.Config.ExtraConfig, e.ExtraConfig, remote.ExtraConfig} {
		checks := map[string]any{}
		for n, block := range env.Table.Blocks(extra, module.AnyLevel) {
			if n.Is(module.Admits) {
				checks[n.Name] = []any{deciding(n, block), filesOf(env, n, block)}
			}
		}
		settings = append(settings, checks)
	}
	sum := sha256.Sum256([]byte(module.Identity(settings...)))
	return func(c *gin.Context) {
		h := request.Of(c).Handshake
		if h == nil {
			return
		}
		if h.Compare(sum) {
			c.Abort()
		}
	}
}

// deciding returns a block without the keys, such as a timeout, on which no check of a client depends.
func deciding(n *module.Namespace, block any) any {
	keys, ok := block.(map[string]any)
	if !ok || n.Auth == nil {
		return block
	}
	keys = maps.Clone(keys)
	maps.DeleteFunc(keys, func(key string, _ any) bool {
		return slices.Contains(n.Auth.Neutral, key) && !strings.HasPrefix(key, "propagate_") // later checks read those headers
	})
	return keys
}

// filesOf returns the content of the files that a block names.
func filesOf(env *module.Env, n *module.Namespace, block any) (contents [][]byte) {
	object, _ := block.(map[string]any)
	files, ok := env.Node()
	for _, key := range n.Files {
		names, _ := object[key].([]any)
		for _, name := range append([]any{object[key]}, names...) {
			if path, isText := name.(string); isText && ok {
				content, _ := files.ReadFile(path) // the block reports its own faults
				contents = append(contents, content)
			}
		}
	}
	return contents
}
