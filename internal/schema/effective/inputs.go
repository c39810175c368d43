package effective

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/internal/paths/routing"
)

// Names is a set of headers, parameters or the like. The member [Unlisted] stands for all others.
type Names map[string]bool

// Unlisted is the wildcard in a set of names.
const Unlisted = "*"

func namesOf(list ...string) Names {
	names := Names{}
	for _, name := range list {
		names[name] = true
	}
	return names
}

// Has reports whether the set has a name or the wildcard.
func (n Names) Has(name string) bool { return n[name] || n[Unlisted] }

// Without returns the sorted members of n that other does not have.
func (n Names) Without(other Names) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(n)), other.Has)
}

// The headers that have rules of their own.
const (
	ContentType  = "Content-Type"
	ForwardedFor = "X-Forwarded-For"
)

// Headers returns those that reach a backend.
func (e *Endpoint) Headers(c *Call) Names {
	listed := e.Config.HeadersToPass
	switch {
	case len(listed) > 0:
	case e.IsCatchAll():
		listed = []string{Unlisted}
	default:
		listed = []string{ContentType}
	}
	passed := namesOf(listed...)
	// Lura adds these before it applies the list of the backend.
	passed[ForwardedFor] = true
	passed["X-Forwarded-Host"] = true
	if passed[Unlisted] { // These are worth a name of their own when they get lost.
		passed[ContentType] = true
		for header := range e.ClaimHeaders() {
			passed[header] = true
		}
	}
	return narrow(passed, c.Config.HeadersToPass)
}

// Parameters returns those of the query that reach a backend.
func (e *Endpoint) Parameters(c *Call) Names {
	listed := e.Config.QueryString
	if len(listed) == 0 && e.IsCatchAll() {
		listed = []string{Unlisted}
	}
	return narrow(namesOf(listed...), c.Config.QueryStringsToPass)
}

// narrow applies the list of a backend. Lura has no wildcard there, so * matches nothing.
func narrow(passed Names, list []string) Names {
	if len(list) == 0 {
		return passed
	}
	narrowed := Names{}
	for _, name := range list {
		if name != Unlisted && passed.Has(name) {
			narrowed[name] = true
		}
	}
	return narrowed
}

// HasParameter reports whether the path of the endpoint has a parameter.
func (e *Endpoint) HasParameter(name string) bool {
	return slices.Contains(strings.Split(routing.GinPath(e.Config.Endpoint), "/"), ":"+name)
}

// IsSequence reports whether the endpoint calls each backend with the responses of the earlier ones.
func (e *Endpoint) IsSequence() bool {
	setting := routing.ProxySetting(e.Blocks, "sequential")
	if strategy, _ := routing.ProxySetting(e.Blocks, "strategy").(string); strategy != "" && e.file.Gateway != Community {
		return strategy == "sequential" || HasReference(strategy)
	}
	return isOn(setting)
}

// IsCatchAll reports whether the endpoint gets the requests that no other matches.
func (e *Endpoint) IsCatchAll() bool {
	return e.file.Gateway != Community && routing.IsCatchAll(e.Config)
}

// Method returns the method in upper case.
func (e *Endpoint) Method() string { return strings.ToUpper(e.Config.Method) }

// IsRegistered reports whether the router gets the endpoint. Lura skips those with other methods.
func (e *Endpoint) IsRegistered() bool {
	return e.isWrite() || e.Method() == http.MethodGet || e.Method() == http.MethodDelete
}

// ExpectsBody reports whether requests usually have a body, or the file names its type.
func (e *Endpoint) ExpectsBody() bool {
	listsType := func(c *Call) bool { return slices.Contains(c.Config.HeadersToPass, ContentType) }
	return e.isWrite() || slices.Contains(e.Config.HeadersToPass, ContentType) || slices.ContainsFunc(e.Calls, listsType)
}

func (e *Endpoint) isWrite() bool {
	return slices.Contains([]string{http.MethodPost, http.MethodPut, http.MethodPatch}, e.Method())
}

// router has the settings of the block router that decide whom the gateway trusts, who answers preflights, and which
// routes the gateway has of its own.
type router struct {
	ReadsHeaders   *bool    `json:"forwarded_by_client_ip"`
	TrustedProxies []string `json:"trusted_proxies"`
	AutoOptions    bool     `json:"auto_options"`
	HidesHealth    bool     `json:"disable_health"`
	HealthPath     string   `json:"health_path"`
}

// HealthPath returns the path of the health endpoint, or "" if that is disabled.
func (f *File) HealthPath() string {
	if f.router.HidesHealth {
		return ""
	}
	return cmp.Or(f.router.HealthPath, "/__health")
}

// AnswersOptions reports whether the gateway has a route with the method OPTIONS for each path.
func (f *File) AnswersOptions() bool { return f.router.AutoOptions }

// TrustsEveryPeer reports whether any client can name its own address in a header, as it can by default in KrakenD.
func (f *File) TrustsEveryPeer() bool {
	r := f.router
	if r.ReadsHeaders != nil && !*r.ReadsHeaders {
		return false
	}
	byDefault := len(r.TrustedProxies) == 0 && f.Gateway != Binnacle
	return byDefault || slices.Contains(r.TrustedProxies, "0.0.0.0/0") || slices.Contains(r.TrustedProxies, "::/0")
}

// TrustsPrivatePeers reports whether the peers in all private networks can name the client, as they can by default
// in binnacle-gateway.
func (f *File) TrustsPrivatePeers() bool {
	r := f.router
	return f.Gateway == Binnacle && len(r.TrustedProxies) == 0 && (r.ReadsHeaders == nil || *r.ReadsHeaders)
}
