package pitfalls

import (
	"regexp"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/callrules"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/urlpattern"
	"github.com/binnacle-project/binnacle/krakendfile"
)

var (
	// pathClaim matches the names of claims that often have slashes.
	pathClaim = regexp.MustCompile(`(?i)(path|prefix|folder|dir|directory|home|url|uri|route|org|organi[sz]ation|group|namespace|project|repo|repository|realm|tenant|resource|^iss)s?$`)
	// identityClaim matches the names of claims that say whose records a call is about.
	identityClaim = regexp.MustCompile(`(?i)(^sub|^iss|^aud|^azp|^jti|id|email|user|username|owner|account|customer|tenant|org)$`)
)

// patternAdvisor gives advice on the url_pattern of one backend.
type patternAdvisor struct {
	env      *module.Env
	endpoint *config.EndpointConfig
	remote   *config.Backend
	options  urlpattern.Options
}

// AdviseOnPattern names the placeholders of a backend that cannot be filled in, and those whose
// calls differ from KrakenD's in a way on which a file may rely.
func AdviseOnPattern(env *module.Env, remote *config.Backend, calls *urlpattern.Builder, options urlpattern.Options) {
	a := patternAdvisor{env, env.EndpointOf(remote), remote, options}
	if a.endpoint == nil {
		return
	}
	for _, p := range env.Pattern(remote).Placeholders {
		if p.Source == urlpattern.Parameter || p.Place == urlpattern.InFragment {
			continue
		}
		if why := a.whyMissing(p); why != "" {
			a.advise("this placeholder gets no value, so the call fails: %s: found {%s}", why, p)
		} else if advice := a.adviceOn(p); advice != "" && env.First(string(advice)+p.Key) {
			a.advise("%s: found {%s}", advice, p)
		}
	}
	forwarded := a.endpoint.QueryString
	if len(remote.QueryStringsToPass) > 0 {
		forwarded = remote.QueryStringsToPass
	}
	for _, name := range forwarded {
		if options.Repeatable == nil && calls.Reserves(name) {
			a.advise(`url_pattern fills a name of input_query_strings, so this backend does not get the client's value; unless a claim fills it, you can list it in "@repeatable" in the endpoint's extra_config: found %q`, name)
		}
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
	case p.Source == urlpattern.Response && !strings.EqualFold(p.Field, "id"):
		return `the call fails if this field is missing, null or empty; if the backend can do without it, list it in "@optional" in the endpoint's extra_config, or else set that to []`
	case p.Source == urlpattern.Claim && !identityClaim.MatchString(p.Field):
		return `the call fails if this claim is missing, null or empty; if some tokens lack it, send it by propagate_claims, or else set "@optional": [] in the endpoint's extra_config`
	}
	return ""
}

// adviseOnOptional names the items of @optional that have no effect.
func adviseOnOptional(env *module.Env, e *config.EndpointConfig) {
	var all []*urlpattern.Placeholder
	for _, remote := range e.Backend {
		all = append(all, env.Pattern(remote).Placeholders...)
	}
	for _, name := range callrules.Options(e).Optional {
		if !slices.ContainsFunc(all, func(p *urlpattern.Placeholder) bool { return p.CanBeOptional() && p.In([]string{name}) }) {
			env.Advise(env.Path(e)+"/extra_config/@optional", "this item has no effect: only a field of an earlier response can be optional, and only in the query of a url_pattern: found %q", name)
		}
	}
}
