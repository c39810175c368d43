package module

import (
	"net/http"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"
	"github.com/luraproject/lura/v2/transport/http/client"
)

// A Phase is a place in the path of a request. The engine's chain.go has their order, and the
// reasons for it. Within a phase, modules run in the order of the table.
type Phase string

// The phases.
const (
	Export      Phase = "export"
	Compress    Phase = "compress"
	KeepPrivate Phase = "keep private"
	EditHeaders Phase = "edit headers"
	Reserve     Phase = "reserve headers"
	Origins     Phase = "origins"

	LogAccess     Phase = "log access"
	Identify      Phase = "identify"
	SecureService Phase = "secure the service"
	ScriptService Phase = "script of the service"
	ScreenService Phase = "screen clients of the service"
	ServeFiles    Phase = "serve files"

	Count         Phase = "count"
	Secure        Phase = "secure"
	CompareChecks Phase = "compare checks"
	Screen        Phase = "screen clients"

	Authenticate Phase = "authenticate"
	Script       Phase = "script"
	Limit        Phase = "limit"
	Charge       Phase = "charge"
	Upgrade      Phase = "upgrade"
	Respond      Phase = "respond"

	Accept         Phase = "accept"
	Weigh          Phase = "weigh"
	Introduce      Phase = "introduce"
	TraceProxy     Phase = "trace the proxy"
	ScriptProxy    Phase = "script of the proxy"
	ConditionProxy Phase = "conditions of the proxy"
	Validate       Phase = "validate"

	Translate        Phase = "translate the call"
	TraceBackend     Phase = "trace the backend"
	ShareBackend     Phase = "share of the backend"
	ChargeBackend    Phase = "charge the backend"
	Break            Phase = "break"
	LimitBackend     Phase = "limit the backend"
	ScriptBackend    Phase = "script of the backend"
	ConditionBackend Phase = "conditions of the backend"
	Deliver          Phase = "deliver"
	Call             Phase = "call"

	Modify    Phase = "modify"
	Cache     Phase = "cache"
	Authorize Phase = "authorize"
	Balance   Phase = "balance"
	Measure   Phase = "measure"
)

// A Step is a part of the path of a request. It has one of the functions, as its phase demands.
// Each is called for every endpoint or backend, and returns next where it has nothing to do, or
// nil if it gets no next. So a request pays only for what its endpoint has.
type Step struct {
	Phase Phase
	// Server returns what stands before the router. The endpoints have been built.
	Server func(*Env) func(next http.Handler) http.Handler
	// Router adds handlers for all requests, whether they match an endpoint or not.
	Router func(*Env, *gin.Engine)
	// Filter returns a handler that runs before those of the endpoint, and may abort.
	Filter func(*Env, *config.EndpointConfig) gin.HandlerFunc
	// Handler wraps the handler of an endpoint.
	Handler func(env *Env, e *config.EndpointConfig, next gin.HandlerFunc) gin.HandlerFunc
	// Render returns the handler that calls p and writes the response. The first one counts.
	Render func(env *Env, e *config.EndpointConfig, p proxy.Proxy) gin.HandlerFunc
	// Proxy wraps the proxy of an endpoint or an async agent.
	Proxy func(env *Env, e *config.EndpointConfig, next proxy.Proxy) proxy.Proxy
	// Backend wraps the proxy of a backend.
	Backend func(env *Env, remote *config.Backend, next proxy.Proxy) proxy.Proxy
	// Call returns the proxy that calls a backend. The first one counts.
	Call func(*Env, *config.Backend) proxy.Proxy
	// Send wraps the HTTP client of a backend, which follows redirects.
	Send func(env *Env, remote *config.Backend, next client.HTTPRequestExecutor) client.HTTPRequestExecutor
	// Transport wraps the transport of that client.
	Transport func(env *Env, remote *config.Backend, next http.RoundTripper) http.RoundTripper
}
