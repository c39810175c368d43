package configdiff

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/paths/doors"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/blocks"
	"github.com/binnacle-project/binnacle/krakendfile"
)

// corsPolicy is a block security/cors.
type corsPolicy map[string]any

// policyOf returns the policy that covers an endpoint, or nil.
func policyOf(f *krakendfile.File, e *config.EndpointConfig) corsPolicy {
	cors := blocks.Such(func(b blocks.Block) bool { return b.ForBrowsers })
	for _, extra := range []config.ExtraConfig{e.ExtraConfig, f.Config.ExtraConfig} {
		if policy, ok := cors.In(extra).(map[string]any); ok {
			return policy
		}
	}
	return nil
}

func (p corsPolicy) list(key string, canonical func(string) string) (names []string) {
	items, _ := p[key].([]any)
	for _, item := range items {
		names = append(names, canonical(fmt.Sprint(item)))
	}
	return names
}

func (p corsPolicy) allowsMethod(method string) bool {
	allowed := p.list("allow_methods", strings.ToUpper)
	if len(allowed) == 0 {
		allowed = []string{http.MethodGet, http.MethodPost, http.MethodHead} // This is the default of the library.
	}
	return slices.Contains(allowed, method)
}

func (p corsPolicy) headers() []string { return p.list("allow_headers", http.CanonicalHeaderKey) }

// lostByBrowsers returns the methods and headers that a policy no longer allows. lostOrigins names a policy that is gone.
func lostByBrowsers(old, now *krakendfile.File) (found []api.Impact) {
	methods, headers := map[string][]string{}, map[string][]string{}
	for _, p := range pairsOf(old, now) {
		was, is := policyOf(old, p.was), policyOf(now, p.is)
		if was == nil || is == nil {
			continue
		}
		method := strings.ToUpper(p.is.Method)
		if was.allowsMethod(method) && !is.allowsMethod(method) && method != http.MethodOptions {
			methods[method] = append(methods[method], doors.Name(p.is))
		}
		kept := is.headers()
		allowsAll := len(kept) == 0 || slices.Contains(kept, "*")
		for _, header := range was.headers() {
			if !allowsAll && header != "*" && !slices.Contains(kept, header) {
				headers[header] = append(headers[header], doors.Name(p.is))
			}
		}
	}
	add := func(kind, noun string, lost map[string][]string) {
		for _, name := range slices.Sorted(maps.Keys(lost)) {
			text := fmt.Sprintf("no longer allows the %s %s in security/cors for %s, so browsers cannot send it", noun, name, someEndpoints(lost[name]))
			found = append(found, api.Impact{Kind: kind, Subject: name, Text: text})
		}
	}
	add(api.ImpactCORSMethodLost, "method", methods)
	add(api.ImpactCORSHeaderLost, "header", headers)
	return found
}

// someEndpoints names one endpoint, and counts several.
func someEndpoints(names []string) string {
	if len(names) == 1 {
		return names[0]
	}
	return words.Plural(len(names), "endpoint")
}
