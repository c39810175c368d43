package mistakes

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/paths/urlpattern"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// This file finds the placeholders of a url_pattern that nothing fills. KrakenD sends such a one to the backend as text.

// isScript reports whether a block can set parameters, and the fields of a response.
func isScript(block string) bool {
	return strings.HasPrefix(block, "modifier/lua") || strings.HasPrefix(block, "plugin/")
}

func hasScript(owners ...effective.Settings) bool {
	return slices.ContainsFunc(owners, func(s effective.Settings) bool {
		return slices.ContainsFunc(slices.Collect(maps.Keys(s.Blocks)), isScript)
	})
}

func (f *finder) placeholders(e *effective.Endpoint) {
	for _, c := range e.Calls {
		pointer, worst := c.Pointer+"/url_pattern", Broken
		if hasScript(e.Settings, c.Settings) || c.Blocks["modifier/martian"] != nil || routing.IsShadow(c.Config) || !speaksHTTP(c) {
			worst = Advice
		}
		if isMalformed(e, c.Config.URLPattern) {
			f.say(worst, e, pointer, "a url_pattern has a malformed placeholder, which the backend gets as text; write a name in one pair of braces, as in {id}")
		}
		for _, p := range urlpattern.Parse(c.Config.URLPattern).Placeholders {
			if p.Source == urlpattern.Parameter || p.Place == urlpattern.InFragment || f.mentions(e, c, p.Key, isScript) {
				continue
			}
			why, grade := whyNoClaim(e, p)
			if p.Source == urlpattern.Response {
				why, grade = whyNoField(e, c, p)
			}
			if why != "" {
				m := f.say(max(grade, worst), e, pointer, "a placeholder gets no value, so the call fails: %s", why)
				m.Placeholder, m.what = p.String(), p.Key
			}
		}
	}
}

// nearName matches a name in braces, with what a slip leaves around it.
var nearName = regexp.MustCompile(`\{[\s,;$]*([\w.-]+)[\s,;]*(\}|&|$)`)

// isMalformed reports whether an initialized pattern has braces left, or names a parameter otherwise. A query can mean them, as in JSON or GraphQL.
func isMalformed(e *effective.Endpoint, pattern string) bool {
	if strings.Contains(pattern, "${{.") { // It is written as in a shell.
		return true
	}
	target, _, _ := strings.Cut(routing.Param.ReplaceAllString(pattern, "x"), "#")
	path, query, _ := strings.Cut(target, "?")
	namesParameter := func(match []string) bool { return e.HasParameter(match[1]) }
	isOfRouter := func(segment string) bool { return strings.HasPrefix(segment, ":") && e.HasParameter(segment[1:]) }
	return strings.ContainsAny(path, "{}") || slices.ContainsFunc(strings.Split(path, "/"), isOfRouter) ||
		slices.ContainsFunc(nearName.FindAllStringSubmatch(query, -1), namesParameter)
}

// whyNoClaim says why the file leaves a claim without a value, or returns "".
func whyNoClaim(e *effective.Endpoint, p *urlpattern.Placeholder) (string, Grade) {
	isURL := strings.ContainsAny(p.Field, ":/")
	switch {
	case !e.HasClaims():
		return "the endpoint has neither auth/validator nor auth/introspection", Broken
	case strings.Contains(p.Field, ".") && !isURL:
		return "unless the claim's own name has the dot, it is nested, and only propagate_claims reads nested claims", Advice
	}
	return "", Advice
}

// whyNoField does the same for the field of a response.
func whyNoField(e *effective.Endpoint, c *effective.Call, p *urlpattern.Placeholder) (string, Grade) {
	// Lura counts the shadows of an endpoint apart from its other backends.
	sequence := slices.DeleteFunc(slices.Clone(e.Calls), func(other *effective.Call) bool {
		return routing.IsShadow(other.Config) != routing.IsShadow(c.Config)
	})
	place := slices.Index(sequence, c)
	switch {
	case !e.IsSequence():
		return "the endpoint's proxy block does not say sequential", Broken
	case p.Backend >= place:
		return "its number names no earlier backend; the first one is resp0", Broken
	case hasScript(sequence[p.Backend].Settings):
		return "", Advice
	}
	source := sequence[p.Backend].Config
	isIntroduced := slices.ContainsFunc(sequence[p.Backend+1:place], func(later *effective.Call) bool { return introduces(later.Config, p.Field) })
	switch why := whyFiltered(source, p.Field); {
	// Lura looks for the last part of a path wherever that breaks off, and merges later responses into the first.
	case why != "" && (strings.Contains(p.Field, ".") || place > p.Backend+1):
		return why, Advice
	case why != "":
		return why, Broken
	case isIntroduced && !declares(source, p.Field):
		return "the field comes from the group or mapping of a later backend, unless both responses have it; use the number of that backend", Advice
	}
	return "", Advice
}

// whyFiltered says which setting of a backend rules out a field of its response, or returns "".
// It undoes the settings from the last to the first.
func whyFiltered(source *config.Backend, field string) string {
	if source.Group != "" {
		inner, inGroup := strings.CutPrefix(field, source.Group+".")
		if !inGroup {
			return "its backend has a group, so write the group and a dot before the field"
		}
		field = inner
	}
	if !krakendfile.MeansOff(routing.ProxySetting(source.ExtraConfig, "flatmap_filter")) {
		return ""
	}
	field, kept := beforeMapping(source.Mapping, field)
	covers := func(listed string) bool { return isWithin(field, listed) }
	allowed := slices.ContainsFunc(source.AllowList, covers)
	switch {
	case !kept:
		return "the mapping of its backend renames the field, so use the new name"
	case allowed:
		return ""
	case source.Target != "" && strings.HasPrefix(field, source.Target+"."):
		return "it begins with the target of its backend, which the response no longer has; leave that part out"
	case len(source.AllowList) > 0:
		return "the allow list of its backend lacks the field"
	case slices.ContainsFunc(source.DenyList, covers):
		return "the deny list of its backend removes the field"
	}
	return ""
}

// beforeMapping returns the name that a field had before a mapping. kept is false if the mapping
// leaves no such field.
func beforeMapping(mapping map[string]string, field string) (_ string, kept bool) {
	top, _, _ := strings.Cut(field, ".")
	for _, from := range slices.Sorted(maps.Keys(mapping)) {
		if isWithin(mapping[from], top) { // Lura cuts a new name at its first dot
			return from + field[len(top):], true
		}
	}
	return field, mapping[top] == ""
}

// introduces reports whether the group or the mapping of a backend makes the name of a field.
func introduces(remote *config.Backend, field string) bool {
	if remote.Group != "" {
		return strings.HasPrefix(field, remote.Group+".")
	}
	before, _ := beforeMapping(remote.Mapping, field)
	return before != field
}

// declares reports whether the settings of a backend name a field that they do not rule out.
func declares(remote *config.Backend, field string) bool {
	return len(remote.AllowList) > 0 || introduces(remote, field)
}

// isWithin reports whether a dotted path equals outer or leads through it.
func isWithin(path, outer string) bool { return strings.HasPrefix(path+".", outer+".") }
