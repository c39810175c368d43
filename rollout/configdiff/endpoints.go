package configdiff

import (
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/paths/doors"
	"github.com/binnacle-project/binnacle/krakendfile"
)

// endpointPair is an endpoint that both configurations have.
type endpointPair struct{ was, is *config.EndpointConfig }

func pairsOf(old, now *krakendfile.File) (pairs []endpointPair) {
	byIdentity := map[string]*config.EndpointConfig{}
	for _, e := range old.Config.Endpoints {
		byIdentity[route.Identity(doors.Name(e))] = e
	}
	for _, e := range now.Config.Endpoints {
		if was := byIdentity[route.Identity(doors.Name(e))]; was != nil {
			pairs = append(pairs, endpointPair{was, e})
		}
	}
	return pairs
}

// lostInputs names the headers and query parameters that no longer reach a backend.
func (p endpointPair) lostInputs() (lost []string) {
	for i, from := range p.was.Backend {
		j := slices.IndexFunc(p.is.Backend, func(b *config.Backend) bool { return b.URLPattern == from.URLPattern && b.Group == from.Group })
		if j < 0 && len(p.is.Backend) != len(p.was.Backend) {
			continue
		}
		if j < 0 {
			j = i
		}
		to := p.is.Backend[j]
		lost = append(lost, lostNames("header", headersOf(p.was, from), headersOf(p.is, to))...)
		lost = append(lost, lostNames("parameter", parametersOf(p.was, from), parametersOf(p.is, to))...)
	}
	slices.Sort(lost)
	return slices.Compact(lost)
}

func headersOf(e *config.EndpointConfig, b *config.Backend) map[string]bool {
	return forwarded(e.HeadersToPass, b.HeadersToPass, http.CanonicalHeaderKey)
}

func parametersOf(e *config.EndpointConfig, b *config.Backend) map[string]bool {
	return forwarded(e.QueryString, b.QueryStringsToPass, func(name string) string { return name })
}

// forwarded returns the canonical names that pass the lists of an endpoint and of its backend. * stands for all.
func forwarded(endpoint, backend []string, canonical func(string) string) map[string]bool {
	passed := map[string]bool{}
	for _, name := range endpoint {
		passed[canonical(name)] = true
	}
	if len(backend) == 0 || slices.Contains(backend, "*") {
		return passed
	}
	narrowed := map[string]bool{}
	for _, name := range backend {
		if passed["*"] || passed[canonical(name)] {
			narrowed[canonical(name)] = true
		}
	}
	return narrowed
}

func lostNames(kind string, was, is map[string]bool) (lost []string) {
	for name := range was {
		switch {
		case is["*"], is[name]:
		case name == "*":
			lost = append(lost, "unlisted "+kind+"s")
		default:
			lost = append(lost, "the "+kind+" "+name)
		}
	}
	return lost
}

// Timeout is the time that an endpoint has for a response, and the key that sets it.
type Timeout struct {
	Endpoint, Key string
	Limit         time.Duration
}

// ShorterTimeouts returns the new timeouts of the endpoints that get less time.
func ShorterTimeouts(before, after []byte) (shorter []Timeout) {
	old, now := read(before), read(after)
	if old == nil || now == nil {
		return nil
	}
	for _, p := range pairsOf(old, now) {
		if t := timeoutOf(now, p.is); t.Limit < timeoutOf(old, p.was).Limit {
			shorter = append(shorter, t)
		}
	}
	return shorter
}

// Timeouts returns those of all endpoints of a configuration.
func Timeouts(raw []byte) (all []Timeout) {
	f := read(raw)
	if f == nil {
		return nil
	}
	for _, e := range f.Config.Endpoints {
		all = append(all, timeoutOf(f, e))
	}
	return all
}

// CutsOffTooMany reports whether a timeout that some of all requests have exceeded is too short.
func CutsOffTooMany(slower, all float64) bool {
	// Cutting off rare outliers is what a timeout is for.
	const minShare = 0.001
	return math.Round(slower) >= max(1, minShare*all)
}

func timeoutOf(f *krakendfile.File, e *config.EndpointConfig) Timeout {
	if limit := f.Config.WriteTimeout; limit > 0 && limit < e.Timeout {
		return Timeout{doors.Name(e), "write_timeout", limit}
	}
	return Timeout{doors.Name(e), "timeout", e.Timeout}
}
