package pitfalls

import (
	"maps"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/proxyblock"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/urlpattern"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// whyMissing says why the file leaves a claim or a field without a value, or returns "".
func (a patternAdvisor) whyMissing(p *urlpattern.Placeholder) krakendfile.Known {
	for _, extra := range []config.ExtraConfig{a.env.Config.ExtraConfig, a.endpoint.ExtraConfig, a.remote.ExtraConfig} {
		if a.env.Table.Has(extra, module.AnyLevel, module.RunsScripts) && strings.Contains(module.JSONText(extra), p.Key) {
			return "" // a script may set the parameter
		}
	}
	if p.Source == urlpattern.Claim {
		return a.whyNoClaim(p)
	}
	// Lura counts the shadows of an endpoint apart from its other backends.
	sequence := slices.DeleteFunc(slices.Clone(a.endpoint.Backend), func(other *config.Backend) bool {
		return routing.IsShadow(other) != routing.IsShadow(a.remote)
	})
	switch {
	case !proxyblock.IsSequence(a.endpoint):
		return "the endpoint's proxy block does not say sequential"
	case p.Backend >= slices.Index(sequence, a.remote):
		return "its number names no earlier backend; the first one is resp0"
	}
	source := sequence[p.Backend]
	if a.env.Table.Has(source.ExtraConfig, module.AtBackend, module.RunsScripts) {
		return ""
	}
	if why := whyFiltered(source, p.Field); why != "" {
		return why
	}
	between := sequence[p.Backend+1 : slices.Index(sequence, a.remote)]
	if !declares(source, p.Field) && slices.ContainsFunc(between, func(later *config.Backend) bool { return introduces(later, p.Field) }) {
		return "the field comes from the group or mapping of a later backend, unless both responses have it; use the number of that backend"
	}
	return ""
}

func (a patternAdvisor) whyNoClaim(p *urlpattern.Placeholder) krakendfile.Known {
	isURL := strings.ContainsAny(p.Field, ":/")
	switch {
	case !a.env.Table.Has(a.endpoint.ExtraConfig, module.AtEndpoint, module.HasClaims):
		return "the endpoint has neither auth/validator nor auth/introspection"
	case strings.Contains(p.Field, ".") && !isURL:
		return "unless the claim's own name has the dot, it is nested, and only propagate_claims reads nested claims"
	}
	return ""
}

// whyFiltered says which setting of a backend rules out a field of its response, or returns "".
// It undoes the settings from the last to the first.
func whyFiltered(source *config.Backend, field string) krakendfile.Known {
	if source.Group != "" {
		inner, inGroup := strings.CutPrefix(field, source.Group+".")
		if !inGroup {
			return "its backend has a group, so write the group and a dot before the field"
		}
		field = inner
	}
	if hasFlatmap(source) {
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
