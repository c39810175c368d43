package authorizer

import (
	"cmp"
	"maps"
	"net/url"
	"time"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Settings are the keys that the blocks of all authorizers have.
type Settings struct {
	URL      string `json:"url"`
	Timeout  string `json:"timeout"`
	CacheTTL string `json:"cache_ttl"`
}

// Inherit completes the blocks of endpoints by the keys of the service's, so that the engine
// compares what applies. It returns the endpoints that have a block.
func Inherit(env *module.Env, name string) (protected []*config.EndpointConfig) {
	service, path, hasService := env.Block(nil, name)
	for _, e := range env.Config.Endpoints {
		own, at, ok := env.Block(e, name)
		if !ok {
			continue
		}
		if own == nil {
			env.Fault(at, "want an object; {} takes the settings of the service's block")
		}
		merged := map[string]any{}
		for _, block := range []any{service, own} {
			keys, _ := block.(map[string]any) // the survey refuses anything else
			maps.Copy(merged, keys)
		}
		e.ExtraConfig[name], protected = merged, append(protected, e)
	}
	if hasService && protected == nil && !env.Scripts.Preview { // a preview may have removed them
		env.Fault(path, "this block protects nothing by itself; add %q: {} to each endpoint that needs it", krakendfile.Known(name))
	}
	return protected
}

// New returns the client for the block of e at path, and records its faults. cacheable says
// which answers may be used again.
func New(env *module.Env, e *config.EndpointConfig, path string, s Settings, cacheable func(*Answer) bool) *Client {
	duration := func(key krakendfile.Known, text string) time.Duration {
		d, err := time.ParseDuration(cmp.Or(text, "0"))
		if (err != nil || d < 0) && !env.Unresolved(text) {
			env.Fault(path, `%s must be a duration such as "2s": found %q`, key, text)
		}
		return d
	}
	u, err := url.Parse(s.URL)
	if (err != nil || u.Host == "" || u.User != nil || u.Scheme != "http" && u.Scheme != "https") && !env.Unresolved(s.URL) {
		env.Fault(path, "set url, here or in the service's block, to an address without a password, such as https://auth.example.com/check")
	}
	return &Client{
		answers: module.Share(env, newAnswers), transport: env.Transport, url: u, scope: env.Scope, identity: module.Identity(s.URL, env.Config.ClientTLS),
		timeout: cmp.Or(duration("timeout", s.Timeout), e.Timeout), ttl: duration("cache_ttl", s.CacheTTL), cacheable: cacheable,
	}
}
