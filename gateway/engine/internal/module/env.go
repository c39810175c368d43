package module

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"
	"github.com/luraproject/lura/v2/transport/http/client"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/budget"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/grouplimit"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/httpcache"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/luralog"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/node"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/preview"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/wsproxy"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/paths/urlpattern"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Env is what the modules of one build work with. A check, a preview and real traffic differ only
// in what their Env grants.
type Env struct {
	Generation
	Table  *Table
	Config *config.ServiceConfig
	// Context ends when the generation is released.
	Context context.Context
	// Revision is 0 for a file. A revision was accepted earlier, and must keep running under stricter rules.
	Revision binnacle.Revision
	// TrustsEveryPeer is that of engine.Config.
	TrustsEveryPeer bool

	Log       *slog.Logger
	LogIsJSON bool
	Lura      *luralog.Log
	AccessLog io.Writer // nil is off
	Metrics   *metrics.Set
	Scope     *telemetry.Scope // nil when telemetry is off
	// Hidden has the secrets of the configuration, and Mask masks them. Whatever leaves the process passes it.
	Hidden telemetry.ScopeOptions
	Mask   redact.Masker

	Memory      *Memory
	Group       *Group
	Credentials Credentials
	Sockets     Sockets
	Scripts     Scripts

	// Transport has the service's settings for backends.
	Transport *http.Transport
	// ClientTLS returns the TLS settings of c, which stands at path. peer says whom they are for.
	ClientTLS func(path string, peer krakendfile.Known, c *config.ClientTLS) *tls.Config
	// HTTP builds the client of a backend, and the proxy that calls through it.
	HTTP func(*config.Backend) (client.HTTPRequestExecutor, proxy.Proxy)

	// Probes are those of the build so far.
	Probes []preview.Probe

	grants     Grants
	file       *krakendfile.File
	paths      map[any]string // of endpoints and backends
	endpointOf map[*config.Backend]*config.EndpointConfig
	patterns   map[string]*urlpattern.Pattern
	upgrades   map[*config.EndpointConfig]bool
	once       map[reflect.Type]any
	identities map[string]int // how often Keep has seen each
	said       map[string]bool
}

// Grants are what an Env lets modules reach.
type Grants struct {
	// Kept outlives generations and engines, and Claimed only generations. Without them, an Env
	// opens nothing that reaches beyond the process.
	Kept, Claimed *Store
	// Node restricts the files and credentials of the machine; nil permits all.
	Node *node.Access
	// Elsewhere says that the configuration is for other machines.
	Elsewhere bool
}

// AddProbe adds a probe if env builds for a preview. e is nil for an async agent, which has none.
func (env *Env) AddProbe(e *config.EndpointConfig, name, target string, run func(context.Context) error) {
	if env.Scripts.Preview && e != nil {
		env.Probes = append(env.Probes, preview.Probe{Endpoint: e, Name: name, Target: target, Run: run})
	}
}

// Generation is the configuration that is being built, as it will be served.
type Generation interface {
	// Active ends when another generation or process takes over.
	Active() context.Context
	// OnServe registers what happens just before the first request, if there ever is one.
	OnServe(func())
	// OnYield registers what happens when a successor process needs ports or queues.
	OnYield(func())
	// OnRelease registers what happens after the last request.
	OnRelease(func())
	// OnHandover is OnRelease for a consumer of messages whose requests end within timeout.
	OnHandover(timeout time.Duration, release func())
	// AddAgent adds an async agent, which runs while the generation is active.
	AddAgent(name string, a Agent)
	// AddGroupLimit declares a limit to the manager, and returns how many there are.
	AddGroupLimit(api.GroupLimit) int
	// NoteIgnored names a block that turns out to have no effect.
	NoteIgnored(name string)
}

// An Agent forwards messages to backends.
type Agent interface {
	Run(context.Context)
	Connected() bool
}

// Memory is what the requests of all generations share.
type Memory struct {
	Bodies      budget.Pool
	Caches      httpcache.Store
	SharedCache *httpcache.Cache
	Clients     Quota        // of rate limits
	Connections atomic.Int64 // the most that a server keeps open
}

// Quota bounds the entries of several stores together.
type Quota struct{ Max, Stores, Used atomic.Int64 }

// Group is what an engine knows of its node's group.
type Group struct {
	Name   atomic.Pointer[string] // nil outside a group
	Shares grouplimit.Table
}

// Credentials are the revoked tokens and the API keys of the group.
type Credentials struct {
	*credentials.List
	// AddLocal revokes an element on this node, and reports whether the list had room for it.
	AddLocal func(element []byte, life time.Duration) bool
	// CloseRevoked closes the WebSockets whose credentials are revoked.
	CloseRevoked func()
}

// Sockets are the open WebSockets of the engine.
type Sockets struct {
	*wsproxy.Set
	// Revoked reports whether a credential of a handshake is no longer good.
	Revoked func(*request.Handshake) bool
	// Recheck closes those that the current generation would refuse.
	Recheck func()
}

// NewEnv returns the Env for a file. The engine fills in the other exported fields.
func NewEnv(file *krakendfile.File, table *Table, grants Grants) *Env {
	env := &Env{
		Table: table, Config: new(file.Config), grants: grants, file: file, paths: map[any]string{}, once: map[reflect.Type]any{}, identities: map[string]int{},
		endpointOf: map[*config.Backend]*config.EndpointConfig{}, upgrades: map[*config.EndpointConfig]bool{}, said: map[string]bool{},
		patterns: map[string]*urlpattern.Pattern{},
	}
	for i, e := range env.Config.Endpoints {
		env.Locate(e, fmt.Sprintf("/endpoints/%d", file.Endpoints[i]))
		for _, remote := range e.Backend {
			env.endpointOf[remote] = e
		}
	}
	return env
}

// Locate notes the pointer to an endpoint, or to the agent for which it stands.
func (env *Env) Locate(e *config.EndpointConfig, path string) {
	env.paths[e] = path
	for j, remote := range e.Backend {
		env.paths[remote] = fmt.Sprintf("%s/backend/%d", path, j)
	}
}

// AddTwin adds an endpoint that has the blocks of e. An Env that serves nothing leaves it out,
// because it has no faults of its own.
func (env *Env) AddTwin(e, twin *config.EndpointConfig) {
	if env.grants.Kept != nil {
		env.Config.Endpoints = append(slices.Clip(env.Config.Endpoints), twin)
		env.Locate(twin, env.paths[e])
		env.endpointOf[twin.Backend[0]] = twin
	}
}

// Path returns the pointer to an endpoint or a backend.
func (env *Env) Path(owner any) string { return env.paths[owner] }

// EndpointOf returns the endpoint of a backend, or nil if it is that of an async agent.
func (env *Env) EndpointOf(remote *config.Backend) *config.EndpointConfig {
	return env.endpointOf[remote]
}

// Pattern returns the parsed url_pattern of a backend. The build parses all of them, so that
// later calls are safe for concurrent use.
func (env *Env) Pattern(remote *config.Backend) *urlpattern.Pattern {
	if env.patterns[remote.URLPattern] == nil {
		env.patterns[remote.URLPattern] = urlpattern.Parse(remote.URLPattern)
	}
	return env.patterns[remote.URLPattern]
}

// Applies reports whether the service, e or a backend of e has a block with one of the traits.
func (env *Env) Applies(e *config.EndpointConfig, traits Trait) bool {
	has := func(extra config.ExtraConfig) bool { return env.Table.Has(extra, AnyLevel, traits) }
	return has(env.Config.ExtraConfig) || has(e.ExtraConfig) ||
		slices.ContainsFunc(e.Backend, func(remote *config.Backend) bool { return has(remote.ExtraConfig) })
}

// SetUpgrades marks an endpoint whose requests open WebSockets.
func (env *Env) SetUpgrades(e *config.EndpointConfig) { env.upgrades[e] = true }

// Upgrades reports whether the requests of an endpoint open WebSockets.
func (env *Env) Upgrades(e *config.EndpointConfig) bool { return env.upgrades[e] }

// Block returns a block of an endpoint, a backend or, if owner is nil, the service. path points at
// it by the name that the file uses, or else at the owner.
func (env *Env) Block(owner any, name string) (block any, path string, ok bool) {
	extra, n := env.Config.ExtraConfig, env.Table.Find(name)
	switch o := owner.(type) {
	case *config.EndpointConfig:
		extra = o.ExtraConfig
	case *config.Backend:
		extra = o.ExtraConfig
	}
	if block, ok = extra[n.Key()]; ok {
		for _, name := range n.Names() {
			if path = env.paths[owner] + "/" + ExtraConfig + "/" + krakendfile.EscapePointer(name); env.file.Has(path) {
				return block, path, true
			}
		}
	}
	return block, env.paths[owner], ok
}

// Everywhere returns the blocks under a key that the service and the endpoints have.
func (env *Env) Everywhere(key string) []any {
	found := []any{env.Config.ExtraConfig[key]}
	for _, e := range env.Config.Endpoints {
		found = append(found, e.ExtraConfig[key])
	}
	return slices.DeleteFunc(found, func(block any) bool { return block == nil })
}

// Covered returns the endpoints to which the setting at path applies.
func (env *Env) Covered(path string) []*config.EndpointConfig {
	return slices.DeleteFunc(slices.Clone(env.Config.Endpoints), func(e *config.EndpointConfig) bool {
		return !strings.HasPrefix(path, "/"+ExtraConfig) && !strings.HasPrefix(path, env.paths[e]+"/")
	})
}

// Read decodes a Block. ok is also false if it does not fit, which the survey has reported.
func (env *Env) Read(owner any, name string, into any) (path string, ok bool) {
	block, path, ok := env.Block(owner, name)
	return path, ok && Decode(block, into) == nil
}

// Fault adds a reason to refuse the configuration; see krakendfile.Report. What a
// block is refused for already needs no second reason.
func (env *Env) Fault(path, format string, args ...any) {
	if !strings.Contains(path, "/"+ExtraConfig+"/") || !slices.ContainsFunc(env.file.Faults, func(f api.Fault) bool {
		return f.Stage == krakendfile.StageSchema && (f.Path == path || strings.HasPrefix(f.Path, path+"/"))
	}) {
		env.file.Fault(krakendfile.StageBuild, path, format, args...)
	}
}

// Faults returns the number of faults so far.
func (env *Env) Faults() int { return len(env.file.Faults) }

// Warn adds a warning; see krakendfile.Report.
func (env *Env) Warn(path, format string, args ...any) { env.file.Warn(path, format, args...) }

// Mistake adds a warning of a mistake; see krakendfile.Report.
func (env *Env) Mistake(path, format string, args ...any) { env.file.Mistake(path, format, args...) }

// Advise adds advice; see krakendfile.Report.
func (env *Env) Advise(path, format string, args ...any) { env.file.Advise(path, format, args...) }

// First is as that of a Survey.
func (env *Env) First(subject string) bool {
	defer func() { env.said[subject] = true }()
	return !env.said[subject]
}

// Tightened runs a step that earlier releases did not have; see krakendfile.File.Tightened.
func (env *Env) Tightened(step func()) { env.file.Tightened(step) }

// LuraErrors turns what Lura logged as errors since the last call into faults.
func (env *Env) LuraErrors(path string) {
	for _, e := range env.Lura.DrainErrors() {
		env.Fault(path, "a module cannot load its settings or files: %s", e)
	}
}

// Try runs f, which builds what is at path. gin panics on conflicts, and libraries on some blocks.
func (env *Env) Try(path, what string, f func()) {
	defer func() {
		r := recover()
		if r == nil {
			return
		}
		text := fmt.Sprint(what, ": ", r)
		if strings.Contains(text, "*rest") && strings.Contains(text, "conflicts with") {
			env.Fault(path, "a wildcard matches all paths below it, so no other endpoint with the same method can be below it: %s", strings.ReplaceAll(text, "*rest", "*"))
		} else if strings.Contains(text, "already registered") || strings.Contains(text, "conflicts with") { // gin's words
			env.Fault(path, "the route conflicts with another one: %s", text)
		} else {
			env.Fault(path, "a module rejects these settings: %s", text)
		}
	}()
	f()
}

// Unresolved reports whether text stands for a reference, whose value only a node knows.
func (env *Env) Unresolved(text string) bool {
	return env.grants.Kept == nil && krakendfile.StandsForReference(text)
}

// Node returns the way to the files and credentials of the machine that will serve. ok is false
// if the Env cannot reach that machine.
func (env *Env) Node() (_ *node.Access, ok bool) { return env.grants.Node, !env.grants.Elsewhere }

// MayName reports whether the configuration may name the file or folder, and
// records a fault at path if not. For other machines it only warns, because their owners decide.
func (env *Env) MayName(path, file string) bool {
	if env.grants.Elsewhere && file != "" {
		env.Warn(path, "each node must have this file and list it in allow.files of its cluster block: found %q", file)
	}
	err := env.grants.Node.Check(file)
	switch {
	case errors.Is(err, fs.ErrNotExist): // The node's owner has allowed this path, so it is no secret.
		env.Fault(path, "the node lacks this file: open %s: no such file or directory", krakendfile.Known(file))
	case err != nil:
		env.Fault(path, "add this file to allow.files in the node's cluster block: %s: %v", file, err)
	}
	return err == nil
}

// MayAuthenticate is MayName for a block that sends the node's credentials to d.
func (env *Env) MayAuthenticate(path string, d node.Destination) bool {
	const text = "this block sends the node's credentials to an address set by the revision; to permit that, add %s to allow.env in the node's cluster block"
	if needed := new(node.Access).Missing(d); len(needed) > 0 && env.grants.Elsewhere {
		env.Warn(path, text, krakendfile.Known(strings.Join(needed, ", ")))
	}
	missing := env.grants.Node.Missing(d)
	if len(missing) > 0 {
		env.Fault(path, text, krakendfile.Known(strings.Join(missing, ", ")))
	}
	return len(missing) == 0
}

// Limiting returns limited, or a proxy that lets the rechecks of WebSockets go straight to next.
// They neither use up nor obey the limits of a backend.
func (env *Env) Limiting(remote *config.Backend, limited, next proxy.Proxy) proxy.Proxy {
	if !env.upgrades[env.endpointOf[remote]] {
		return limited
	}
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		if request.From(ctx).Handshake.IsRecheck() {
			return next(ctx, r)
		}
		return limited(ctx, r)
	}
}

// Scripts says what the scripts of a configuration may do. It converts to script.Limits, which
// explains the fields. Importing that package here would link Lua into every module.
type Scripts struct {
	Libs      bool
	Output    io.Writer
	Responses *budget.Rule
	Preview   bool
}
