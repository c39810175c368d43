package httpbackend

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/encoding"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/paths/spelling"
)

// maxRedirects is the default of net/http.
const maxRedirects = 10

// RedirectPolicy returns the CheckRedirect function of a backend's client. It reads no_redirect,
// which is on by default for the catch-all.
func RedirectPolicy(env *module.Env, remote *config.Backend) func(*http.Request, []*http.Request) error {
	settings, path, _ := env.Block(remote, clientName)
	block, _ := settings.(map[string]any)
	keep, set := block["no_redirect"].(bool)
	if e := env.EndpointOf(remote); !set && e != nil {
		keep = routing.IsCatchAll(e)
	}
	if !keep && !env.Upgrades(env.EndpointOf(remote)) {
		return newFollower(env, remote).check
	}
	if remote.Encoding != encoding.NOOP {
		env.Warn(path+"/no_redirect", "a redirect reaches the client only if the endpoint's output_encoding is no-op; here it fails the call")
	}
	return routing.KeepRedirect
}

// FollowWithoutSecrets is the CheckRedirect function for calls that have no client's headers, such as
// those of scripts and for keys. Another server gets neither their URL nor their credentials.
func FollowWithoutSecrets(req *http.Request, via []*http.Request) error {
	return (&follower{anyAdded: true}).check(req, via)
}

// A follower follows the redirects of one backend, and keeps what the gateway has added to a call
// from other servers.
type follower struct {
	// trusted has the hosts of the backend, and those of @trusted_redirects.
	trusted []string
	// filled has the headers that authenticators set.
	filled []string
	// anyAdded says that a script or a modifier may have added any header.
	anyAdded bool
}

func newFollower(env *module.Env, remote *config.Backend) *follower {
	f := &follower{anyAdded: true}
	_ = module.Decode(remote.ExtraConfig[trustedRedirectsName], &f.trusted) // the survey gives advice
	f.trusted = append(f.trusted, remote.Host...)
	e := env.EndpointOf(remote)
	if e == nil { // an async agent has no client
		return f
	}
	f.anyAdded = env.Applies(e, module.AddsHeaders)
	for n := range env.Table.Blocks(e.ExtraConfig, module.AtEndpoint) {
		if n.Auth != nil && n.Auth.Sets != nil {
			f.filled = append(f.filled, n.Auth.Sets(env, e)...)
		}
	}
	return f
}

// describesRequest matches the headers that hold no secret, and that any server needs to respond rightly.
var describesRequest = regexp.MustCompile(`(?i)^(accept(-.*)?|content-.*|if-.*|range|cache-control|user-agent|x-forwarded-(for|host|proto|via)|traceparent|tracestate)$`)

func (f *follower) check(req *http.Request, via []*http.Request) error {
	if len(via) >= maxRedirects {
		return fmt.Errorf("stopped after %d redirects", maxRedirects)
	}
	// A foreign server that redirects back has chosen the path, so the secrets do not return either.
	foreign := func(hop *http.Request) bool { return !routing.SameServer(via[0].URL, hop.URL) && !f.trusts(hop.URL) }
	if !foreign(req) && !slices.ContainsFunc(via, foreign) {
		return nil
	}
	if via[0].Header.Get("Referer") == "" { // net/http has set it to the previous URL
		req.Header.Del("Referer")
	}
	spelling.RemoveHeaders(req.Header, f.filled...)
	if !f.anyAdded {
		return nil
	}
	var sent http.Header
	if t := request.From(req.Context()); t != nil {
		sent = t.ClientHeader
	}
	maps.DeleteFunc(req.Header, func(name string, values []string) bool {
		return !describesRequest.MatchString(name) && !slices.Equal(values, sent.Values(name))
	})
	return nil
}

func (f *follower) trusts(to *url.URL) bool {
	return slices.ContainsFunc(f.trusted, func(host string) bool {
		server, err := url.Parse(host)
		return err == nil && routing.SameServer(server, to)
	})
}

// NoteClientHeaders keeps the client's headers before the service's script can change them.
func NoteClientHeaders(env *module.Env, r *gin.Engine) {
	if env.Table.Has(env.Config.ExtraConfig, module.AtService, module.AddsHeaders) {
		r.Use(noteClientHeaders)
	}
}

// NotingClientHeaders is NoteClientHeaders for the scripts and modifiers of an endpoint.
func NotingClientHeaders(env *module.Env, e *config.EndpointConfig) gin.HandlerFunc {
	if !env.Applies(e, module.AddsHeaders) {
		return nil
	}
	return noteClientHeaders
}

func noteClientHeaders(c *gin.Context) {
	if t := request.Of(c); t.ClientHeader == nil {
		t.ClientHeader = maps.Clone(c.Request.Header)
	}
}

func checkTrustedRedirects(s *module.Survey, path string, l module.Level, value any) {
	invalid := func(host string) bool {
		u, err := url.Parse(host)
		return (err != nil || u.Host == "") && !module.IsReference(host)
	}
	var hosts []string
	if l == module.AtBackend && (module.Decode(value, &hosts) != nil || slices.ContainsFunc(hosts, invalid)) {
		s.Advise(path, `@trusted_redirects has no effect unless it lists servers with their scheme, as in ["https://eu.example.com"]`)
	}
}
