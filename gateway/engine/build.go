package engine

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/VictoriaMetrics/metrics"
	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/core"
	"github.com/luraproject/lura/v2/transport/http/server"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/budget"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/discovery"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/dnswatch"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/luralog"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/failover"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/otel"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/quota"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/routerblock"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/refusals"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/try"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/wsproxy"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/logs/nodelog"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// setUpLura initializes the process-wide state of Lura and gin, once, before the first
// read. No configuration changes it later, so that generations share no mutable state;
// what KrakenD would change here is done per generation.
var setUpLura = sync.OnceFunc(func() {
	gin.SetMode(gin.ReleaseMode)
	core.KrakendHeaderValue = "Version " + binnacle.Version
	core.KrakendUserAgent = "Binnacle Version " + binnacle.Version
	server.UserAgentHeaderValue = []string{core.KrakendUserAgent}
	if err := registerEncodings(); err != nil {
		panic(fmt.Sprintf("BUG: register the encodings: %v", err)) // it says no such thing
	}
})

// buildMu makes builds serial: some krakend modules write process-wide maps
// while they are built.
var buildMu sync.Mutex

// buildOptions are what a build needs of the engine around it.
type buildOptions struct {
	log       *slog.Logger
	telemetry *telemetry.Telemetry
	other     *Instrumentation // nil is none
	accessLog io.Writer
	draining  *atomic.Bool
	ref       api.RevisionRef
	leave     *Leave // nil is for everything
	// shared is what generations hand on to each other; nil when dry.
	shared *sharedResources
	// sockets are the engine's WebSockets; nil when dry.
	sockets *wsproxy.Set
	// recheckSockets is the engine's method; nil when dry.
	recheckSockets func()
	// memory and metrics are the engine's; nil when dry.
	memory  *module.Memory
	metrics *metrics.Set
	// dry builds for a check: nothing is looked up on the network. Files are
	// looked at if the configuration is to run here.
	dry, here bool
	// candidate builds the candidate of a preview, which answers copies of requests and must
	// have no side effects. isolate has removed its blocks that are not contained, and their
	// modules are left out.
	candidate bool
	// lifetime ends when a candidate is to be released.
	lifetime context.Context
	// tried, unless nil, gets the Env of a candidate, which is then built with the steps of package try.
	tried *try.Gateway
	// file is the configuration to build.
	file *krakendfile.File
	// substitutions are those of Config.
	substitutions map[string]string
	// trustsEveryPeer is that of Config.
	trustsEveryPeer bool
}

// sharedResources holds the resources that outlive a generation if its successor
// configures them the same way.
type sharedResources struct {
	claimed module.Store // module.Grants.Claimed
	*lookups
}

// lookups holds what outside services have answered, so that it stays known while they are down,
// and the state of blocks. It also outlives an engine; see Options.Previous.
type lookups struct {
	states        module.Store // module.Grants.Kept
	group         module.Group
	lastAddresses dnswatch.Fallback
	credentials   *Credentials
}

// builder builds the engine's own parts of a generation, and has the modules build theirs.
type builder struct {
	*module.Env
	buildOptions
	modules   []module.Module
	steps     []module.Step // see chain
	gen       *generation
	router    routerblock.Config
	transfers *request.Transfers
	certs     *certificateStore
	fast      fastPath
	addresses *dnswatch.Watcher
	streaming map[*config.Backend]bool // those with a stream encoding
}

// newBuilder decides what the modules of a build can reach.
func newBuilder(o buildOptions) *builder {
	grants, shared := module.Grants{Node: o.leave.access(), Elsewhere: o.dry && !o.here}, &sharedResources{lookups: new(lookups)}
	if !o.dry {
		shared = o.shared
		grants.Kept, grants.Claimed = &shared.states, &shared.claimed
	}
	env, g := module.NewEnv(o.file, table, grants), newGeneration()
	b := &builder{Env: env, buildOptions: o, gen: g, modules: table.Modules}
	if o.candidate {
		b.modules = slices.DeleteFunc(slices.Clone(b.modules), func(m module.Module) bool {
			return !slices.ContainsFunc(m.Namespaces, func(n module.Namespace) bool { return n.Preview == module.Contained })
		})
	}
	ctx, cancel := context.WithCancel(context.Background())
	g.OnRelease(cancel)
	env.Generation, env.Context, env.Revision = g, ctx, o.ref.Number
	env.TrustsEveryPeer = o.trustsEveryPeer
	env.Log, env.Lura, env.AccessLog = o.log, luralog.New(o.log.With("source", "lura")), o.accessLog
	_, env.LogIsJSON = nodelog.Output(o.log).(*slog.JSONHandler)
	env.Metrics, env.Memory, env.Group = cmp.Or(o.metrics, metrics.NewSet()), cmp.Or(o.memory, newMemory()), &shared.group
	env.Credentials = cmp.Or(shared.credentials, NewCredentials()).forModules()
	env.Sockets = module.Sockets{Set: o.sockets, Recheck: o.recheckSockets}
	env.Scripts = module.Scripts{Libs: o.leave == nil || o.leave.LuaLibs, Output: o.accessLog, Preview: o.candidate}
	env.ClientTLS, env.HTTP = b.clientTLS, b.overHTTP
	return b
}

// build turns a configuration into a generation with one reference, the caller's, or
// returns a *BuildError with every fault. When ctx ends first, the build is
// abandoned, and cleans up after itself whenever it comes back.
func build(ctx context.Context, o buildOptions) (*generation, error) {
	type result struct {
		g   *generation
		err error
	}
	done := make(chan result, 1)
	go func() {
		buildMu.Lock()
		defer buildMu.Unlock()
		if ctx.Err() != nil { // waited too long for the build before
			done <- result{err: ctx.Err()}
			return
		}
		g, err := checkAndBuild(o)
		if err == nil && ctx.Err() != nil {
			g.release()
			g, err = nil, ctx.Err()
		}
		done <- result{g, err}
	}()
	select {
	case r := <-done:
		return r.g, r.err
	case <-ctx.Done():
		go func() {
			if r := <-done; r.g != nil {
				r.g.release()
			}
		}()
		return nil, fmt.Errorf("the build did not finish in time, which need not be a fault of the configuration; check the load of this machine: %w", ctx.Err())
	}
}

// checkAndBuild builds a configuration that passes its check. A dry build goes on after
// faults, to find all.
func checkAndBuild(o buildOptions) (*generation, error) {
	ignored := table.Survey(o.file, o.ref.Number != 0)
	if len(o.file.Faults) > 0 && !o.dry {
		return nil, &BuildError{Faults: o.file.Faults}
	}
	g, err := buildNow(o)
	if err == nil {
		g.warnings = append(ignored, g.warnings...)
	}
	return g, err
}

// buildNow runs the steps of a build in order.
func buildNow(o buildOptions) (g *generation, err error) {
	b := newBuilder(o)
	defer func() {
		if r := recover(); r != nil {
			o.log.Error("building a configuration panicked", "stack", string(debug.Stack())) // what it says may be a secret
			b.Fault("", "the build panicked: %v", r)
		}
		b.Lura.Built()
		if b.Faults() > 0 {
			b.gen.release()
			g, err = nil, &BuildError{Faults: b.file.Faults}
		}
	}()

	for _, extra := range allExtraConfigs(b.Config) {
		b.VoidUnreplaced(extra)
	}
	b.settings()
	b.prepareStreams()
	b.prepareWildcards()
	cfg := *b.Config
	cfg.ClientTLS = nil // Lura would open its files
	b.Transport = newTransport(cfg, b.Lura)
	b.Transport.TLSClientConfig = b.clientTLS("/client_tls", "backends", b.Config.ClientTLS)
	b.OnRelease(b.Transport.CloseIdleConnections)
	if !b.dry {
		b.Transport.DialContext = refusals.Wrap(b.shared.lastAddresses.Wrap(b.Transport.DialContext))
	}
	b.Transport.DialContext = awaitingResponses(b.Transport.DialContext)
	aliases, err := dnswatch.ParseAliases(os.Getenv(dnswatch.AliasesEnv))
	if err != nil {
		b.Fault("", "%v", err)
	}
	b.addresses = dnswatch.New(b.Transport, aliases)
	for _, m := range b.modules {
		if m.Setup != nil {
			m.Setup(b.Env)
		}
	}
	b.chooseFastPath()
	chain := b.chain()
	if b.tried != nil {
		b.tried.Env, b.tried.File, chain, b.modules = b.Env, b.file, withTry(chain, b.tried), try.Watched(b.modules)
	}
	b.steps = b.withModules(chain)
	b.gen.router, b.gen.outer = withCapitalMethods(b.Config.Endpoints, b.newRouter()), b.outer()
	b.gen.hostStates, b.gen.quotas = failover.States(b.Env), quota.LedgerOf(b.Env)
	b.gen.probes = b.Probes
	discovery.Wait(b.Env)
	go b.addresses.Run(b.Context, discovery.TTL(b.Env))
	return b.gen, nil
}

// settings reads what belongs to the service as a whole.
func (b *builder) settings() {
	var err error
	if b.router, err = routerblock.Read(b.Config.ExtraConfig); err != nil {
		b.Fault("/extra_config/router", "%v", err)
	}
	b.gen.limits, b.Scripts.Responses = b.router.Limits, b.responseRule(budget.Bytes)
	b.gen.ref = b.ref
	b.gen.settings = settingsOf(*b.Config)
	b.loadCertificates()
	if b.here && (b.Config.Port < 0 || b.Config.Port > 65535) { // a revision's port is never used
		b.Fault("/port", "want a port from 1 to 65535, found %d", b.Config.Port)
	}
	b.gen.revoked = revocationCheck(b.Env)
	b.Sockets.Revoked = b.gen.revoked

	ts := otel.Service(b.Env)
	b.gen.sampleRatio = ts.SampleRatio
	b.FindSecrets(b.substitutions)
	if b.telemetry != nil {
		o := telemetry.ScopeOptions{
			Revision: b.Revision, SkipPaths: slices.Concat(ts.SkipPaths, b.router.HealthPaths()),
			Server: ts.Server, Headers: ts.ServerHeaders, Proxies: b.router.ClientProxies(b.Env), KeepRate: ts.KeepRate, BoostRate: ts.BoostRate,
			Secrets: b.Hidden.Secrets, SecretHeaders: b.Hidden.SecretHeaders, SecretParams: b.Hidden.SecretParams,
		}
		b.Scope = b.telemetry.NewScope(o)
		b.gen.scope = b.Scope
	}
	b.transfers = &request.Transfers{Pool: &b.Memory.Bodies, WriteTimeout: b.Config.WriteTimeout, Scope: b.Scope, Mask: b.Mask, ReasonOf: reasonOf, Concluded: b.concluded}
}
