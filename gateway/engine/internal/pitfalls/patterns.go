// Package pitfalls gives advice on the calls that binnacle-gateway builds otherwise than KrakenD, and on the keys
// that choose between both ways. Package mistakes has the rules for what is wrong in a file.
package pitfalls

import (
	"regexp"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/callrules"
	"github.com/binnacle-project/binnacle/internal/paths/spelling"
	"github.com/binnacle-project/binnacle/internal/paths/urlpattern"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// pathClaim matches the names of claims that often have slashes.
var pathClaim = regexp.MustCompile(`(?i)(path|prefix|folder|dir|directory|home|url|uri|route|org|organi[sz]ation|group|namespace|project|repo|repository|realm|tenant|resource|^iss)s?$`)

// patternAdvisor gives advice on the url_pattern of one backend.
type patternAdvisor struct {
	env      *module.Env
	endpoint *config.EndpointConfig
	remote   *config.Backend
	options  urlpattern.Options
}

// AdviseOnPattern names the placeholders of a backend whose calls differ from KrakenD's in a way on which a file may rely.
func AdviseOnPattern(env *module.Env, remote *config.Backend, calls *urlpattern.Builder, options urlpattern.Options) {
	a := patternAdvisor{env, env.EndpointOf(remote), remote, options}
	if a.endpoint == nil {
		return
	}
	for _, p := range env.Pattern(remote).Placeholders {
		if p.Source == urlpattern.Parameter || p.Place == urlpattern.InFragment {
			continue
		}
		if advice := a.adviceOn(p); advice != "" && (p.Place == urlpattern.InQuery || env.First(string(advice)+p.Key)) {
			a.advise("%s: found {%s}", advice, p)
		}
	}
	if options.Repeatable == nil {
		a.adviseOnRepeats(calls)
		a.adviseOnLinks(calls)
	}
	a.adviseOnRepeatableClaims()
}

// adviseOnRepeatableClaims names the items of @repeatable that let a client add a value to a claim.
func (a patternAdvisor) adviseOnRepeatableClaims() {
	const advice = `"@repeatable" lets a client add its own value to a name that a claim fills, and many backends read the last one; remove the name from that list, or if the backend combines both values, also list it in "@repeatable_claims"`

	claimed := a.env.Pattern(a.remote).ClaimedNames()
	for _, name := range callrules.UnconfirmedRepeatable(a.endpoint) {
		if !slices.Contains(claimed, name) {
			continue
		}
		a.advise(advice+": found %q", name)
		// A start logs the advice on a file. A revision may have been pushed before this advice existed.
		if a.env.Revision != 0 {
			a.env.Log.Warn("the configuration has a warning", "revision", a.env.Revision, "path", a.env.Path(a.remote), "warning", advice)
		}
	}
}

// adviseOnLinks names the links of a backend that gets all the names which its endpoint forwards.
func (a patternAdvisor) adviseOnLinks(calls *urlpattern.Builder) {
	if len(a.endpoint.QueryString) == 0 || len(a.remote.QueryStringsToPass) > 0 {
		return
	}
	for _, p := range calls.Links() {
		a.advise(`if this value has a query with a name that input_query_strings forwards, a request with another value gets 400; list only other names in this backend's own input_query_strings, or if the backend combines both, list the name in "@repeatable" in the endpoint's extra_config, or else set that to []: found {%s}`, p)
	}
}

// adviseOnRepeats names the pairs of the pattern whose names a client can send too.
func (a patternAdvisor) adviseOnRepeats(calls *urlpattern.Builder) {
	constant, filled := a.env.Pattern(a.remote).QueryNames()
	forwarded := func(name string) bool {
		return forwards(a.endpoint.QueryString, a.remote.QueryStringsToPass, name)
	}
	for _, name := range filled {
		if forwarded(name) && calls.Reserves(name) {
			a.advise(`url_pattern fills a name that input_query_strings forwards, so a request with another value gets 400; if that value is for another backend, list only other names in this backend's own input_query_strings; if the backend combines both, list the name in "@repeatable" in the endpoint's extra_config, or else set that to []: found %q`, name)
		}
	}
	if i := slices.IndexFunc(constant, forwarded); i >= 0 && a.env.First("a constant that clients repeat") {
		a.advise(`a client can add its own value to a constant of this query, and many backends read the last one; list only other names in input_query_strings, or for a default, list this one in "@repeatable" in the endpoint's extra_config: found %q`, constant[i])
	}
}

func (a patternAdvisor) advise(format string, args ...any) {
	a.env.Advise(a.env.Path(a.remote)+"/url_pattern", format, args...)
}

// adviceOn returns the advice on a placeholder that can have a value, or "". A list in the file,
// even an empty one, shows that its author has decided.
func (a patternAdvisor) adviceOn(p *urlpattern.Placeholder) krakendfile.Known {
	switch {
	case p.Place == urlpattern.InPath && a.options.AsPath == nil:
		return a.adviceInPath(p)
	case p.Place == urlpattern.InQuery && a.options.Optional == nil:
		return a.adviceInQuery(p)
	}
	return ""
}

func (a patternAdvisor) adviceInPath(p *urlpattern.Placeholder) krakendfile.Known {
	if p.Source == urlpattern.Claim {
		if pathClaim.MatchString(p.Field) {
			return `a claim in a path is escaped as one segment, unlike in KrakenD; if it holds a path, list it in "@as_path" in the endpoint's extra_config`
		}
		return ""
	}
	switch {
	case strings.HasSuffix(strings.ToLower(p.Field), "id"), p.NamesLink(), a.env.Pattern(a.remote).IsOnlyPlaceholder():
	case p.Joined:
		return `the call fails if this value is empty, and can fail if it has a query; if it is a suffix or a link, list it in "@as_path" in the endpoint's extra_config`
	case p.Last:
		return `the call can fail if this value has a query; if it is a link, list it in "@as_path" in the endpoint's extra_config`
	}
	return ""
}

func (a patternAdvisor) adviceInQuery(p *urlpattern.Placeholder) krakendfile.Known {
	requiredByPath := slices.ContainsFunc(a.env.Pattern(a.remote).Placeholders, func(other *urlpattern.Placeholder) bool {
		return other.Key == p.Key && other.Place == urlpattern.InPath
	})
	switch {
	case requiredByPath:
	case p.Source == urlpattern.Response:
		return `the call fails if this field is missing, null or empty; if the backend can do without it, list it in "@optional" in the endpoint's extra_config, or else set that to []`
	case p.Source == urlpattern.Claim:
		return `the call fails if this claim is missing, null or empty; if some tokens lack it, send it by propagate_claims; if it may be empty, list it in "@optional" in the endpoint's extra_config, or else set that to []`
	}
	return ""
}

// AdviseOnOptional names the items of @optional that have no effect.
func AdviseOnOptional(env *module.Env, e *config.EndpointConfig) {
	var all []*urlpattern.Placeholder
	for _, remote := range e.Backend {
		all = append(all, env.Pattern(remote).Placeholders...)
	}
	for _, name := range callrules.Options(e).Optional {
		if !slices.ContainsFunc(all, func(p *urlpattern.Placeholder) bool { return p.CanBeOptional() && p.In([]string{name}) }) {
			env.Advise(env.Path(e)+"/extra_config/@optional", "this item has no effect: only a claim or a field of an earlier response can be optional, and only in the query of a url_pattern: found %q", name)
		}
	}
}

// forwards reports whether a name passes the list of an endpoint and that of its backend.
func forwards(ofEndpoint, ofBackend []string, name string) bool {
	matches := func(listed string) bool { return listed == "*" || spelling.SameQueryName(listed, name) }
	return slices.ContainsFunc(ofEndpoint, matches) && (len(ofBackend) == 0 || slices.ContainsFunc(ofBackend, matches))
}
