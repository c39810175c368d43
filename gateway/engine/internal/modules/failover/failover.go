// Package failover is the module of @failover, @retry and @health_check, which send the calls of a
// backend to its healthy hosts. Package hostpool does the work.
package failover

import (
	"context"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/sd"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/discovery"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/failover/hostpool"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/httpbackend"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: "@failover", Levels: module.AtService | module.AtBackend, Preview: module.Stateful, Check: checkHostBlock("@failover"),
		Note: "Ejects [failing hosts](backend-hosts.md) of a backend. It is on by default.",
	}, {
		Name: "@retry", Levels: module.AtService | module.AtBackend, Preview: module.Stateful, Check: checkHostBlock("@retry"),
		Note: "Repeats failed calls to a [backend](backend-hosts.md).",
	}, {
		Name: "@health_check", Levels: module.AtService | module.AtBackend, Preview: module.Stateful, Check: checkHostBlock("@health_check"),
		Note: "Probes the [hosts of a backend](backend-hosts.md).",
	}},
	Steps: []module.Step{{Phase: module.Balance, Transport: pooled}},
}

// hostBlocks are the keys about failing hosts. They stand in the extra_config of a backend, or
// in that of the service for all backends. See docs/reference/backend-hosts.md.
var hostBlocks = map[string]func() hostpool.Block{
	"@failover":     func() hostpool.Block { return new(hostpool.FailoverBlock) },
	"@retry":        func() hostpool.Block { return new(hostpool.RetryBlock) },
	"@health_check": func() hostpool.Block { return new(hostpool.HealthCheckBlock) },
}

// applyHostBlock changes s as the value of one of hostBlocks says, and reports whether that is valid.
func applyHostBlock(s *hostpool.Settings, name string, value any, fault func(key, want string)) (valid bool) {
	block := hostBlocks[name]()
	if value == false {
		block.Disable(s)
		return true
	}
	if value != true && (value == nil || module.Decode(value, block) != nil) {
		return false
	}
	next, valid := *s, true
	block.Apply(&next, func(key, want string) {
		valid = false
		fault(key, want)
	})
	if valid {
		*s = next
	}
	return valid
}

// hostSettings returns the settings of a backend. Each of its blocks replaces that of the service.
func hostSettings(service, backend config.ExtraConfig) hostpool.Settings {
	s := hostpool.DefaultSettings()
	for name := range hostBlocks {
		for _, extra := range []config.ExtraConfig{service, backend} {
			if value, ok := extra[name]; ok {
				applyHostBlock(&s, name, value, func(string, string) {}) // the survey reports faults
			}
		}
	}
	return s
}

// pooled sends the calls of a backend to its healthy hosts. It returns next itself for a
// backend with one host and no settings.
func pooled(env *module.Env, remote *config.Backend, next http.RoundTripper) http.RoundTripper {
	s := hostSettings(env.Config.ExtraConfig, remote.ExtraConfig)
	s.SideEffects = httpbackend.HasSideEffects(remote)
	several := remote.SD == "dns" || slices.ContainsFunc(remote.Host, func(h string) bool { return h != remote.Host[0] })
	if (!several || s.Failover.Off) && s.Retry.Max == 0 && s.HealthCheck.Path == "" {
		return next
	}
	states := env.Store()
	o := hostpool.Options{
		Settings: s, Source: discovery.Hosts(env, remote).Hosts, Observer: hostObserver{env.Log, env.Scope},
		Health: func(host *url.URL) (*hostpool.Health, func()) {
			// Without failover, the ejections of other backends do not apply.
			return module.Acquire(states, func() (*hostpool.Health, func()) { return new(hostpool.Health), nil }, host.Scheme, host.Host, s.Failover.Off)
		},
	}
	if s.Retry.Max > 0 {
		o.Budget = module.Keep(env, func() (*hostpool.Budget, func()) { return new(hostpool.Budget), nil }, env.BackendPlace(remote))
	}
	if s.HealthCheck.Path != "" {
		o.CheckTransport = env.Transport.Clone()
		o.Checker = func(host *url.URL) (*hostpool.Checker, func()) {
			return module.Acquire(states, func() (*hostpool.Checker, func()) {
				return hostpool.NewChecker(host, s.HealthCheck)
			}, host.String(), s.HealthCheck)
		}
	}
	pool, ok := module.Open(env, func() (*hostpool.Pool, func()) {
		pool := hostpool.New(o)
		return pool, pool.Close
	})
	if !ok {
		return next
	}
	module.Once(env, newPools)[remote] = pool
	if o.Checker != nil {
		env.OnServe(func() { go pool.Check(env.Active().Done()) })
	}
	return &hostpool.Transport{Pool: pool, Next: next, Moved: func(ctx context.Context, to *url.URL) {
		if t := request.From(ctx); t != nil {
			t.NoteMove(remote, to)
		}
	}}
}

func (all pools) hostStates() []telemetry.HostState {
	states := map[url.URL]telemetry.HostState{}
	for _, pool := range all {
		pool.Each(func(host *url.URL, ejected bool) {
			key := url.URL{Scheme: host.Scheme, Host: host.Host}
			states[key] = telemetry.HostState{URL: &key, Ejected: ejected || states[key].Ejected}
		})
	}
	return slices.Collect(maps.Values(states))
}

// hostObserver logs and counts what happens to hosts.
type hostObserver struct {
	log   *slog.Logger
	scope *telemetry.Scope // nil when telemetry is off
}

// Ejected implements hostpool.Observer.
func (o hostObserver) Ejected(host *url.URL, why reason.Reason) {
	o.log.Warn("a backend host is ejected", "host", telemetry.BackendName(host), "reason", why)
	o.scope.CountEjection(host, why)
}

// Returned implements hostpool.Observer.
func (o hostObserver) Returned(host *url.URL) {
	o.log.Info("a backend host has recovered", "host", telemetry.BackendName(host))
}

// Repeated implements hostpool.Observer.
func (o hostObserver) Repeated(host *url.URL, why reason.Reason, sent bool) {
	o.scope.CountRepeatedCall(host, why, sent)
}

// checkHostBlock returns the check of one of hostBlocks. Earlier versions took them for comments.
func checkHostBlock(name string) func(*module.Survey, string, module.Level, any) {
	return func(s *module.Survey, path string, l module.Level, value any) {
		if l != module.AtService && l != module.AtBackend {
			s.Warn(path, "%s is ignored here; move it to the extra_config of a backend or of the service", krakendfile.Known(name))
			return
		}
		if _, isBool := value.(bool); !isBool && !s.Stored {
			krakendfile.Fit{Report: &s.Report, Stage: krakendfile.StageSchema}.Value(path, value, reflect.TypeOf(hostBlocks[name]()))
		}
		applyHostBlock(new(hostpool.Settings), name, value, func(key, want string) {
			if block, _ := value.(map[string]any); !module.IsReference(block[key]) {
				s.FaultUnlessStored(path+"/"+key, "%s of %s must be %s", krakendfile.Known(strings.Split(key, "/")[0]), krakendfile.Known(name), krakendfile.Known(want))
			}
		})
	}

}

// pools holds the hosts of the backends that have several, or settings about them.
type pools map[*config.Backend]*hostpool.Pool

func newPools(*module.Env) pools { return pools{} }

// Pool returns the pool of a backend whose client has been built, or nil if it needs none.
func Pool(env *module.Env, remote *config.Backend) *hostpool.Pool {
	return module.Once(env, newPools)[remote]
}

// Hosts returns the hosts from which Lura chooses for a backend.
func Hosts(env *module.Env, remote *config.Backend) sd.Subscriber {
	if pool := Pool(env, remote); pool != nil {
		return pool
	}
	return discovery.Hosts(env, remote)
}

// States returns a function that lists the hosts of all pools.
func States(env *module.Env) func() []telemetry.HostState {
	return module.Once(env, newPools).hostStates
}
