package engine

import (
	"maps"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/paths/doors"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
)

// diffSettings finds in the files what samples may miss, because few requests show it. What
// exposes data is breaking. What may take something from clients is untested.
func diffSettings(before, after isolated) (exposed []api.PreviewDifference, untested []string) {
	was, is := before.config, after.config
	lose := func(setting, how string, names []string) {
		if len(names) > 0 {
			untested = append(untested, setting+" (`"+strings.Join(names[:min(len(names), maxLostNames)], "`, `")+"` "+how+")")
		}
	}
	lose("input_query_strings", "no longer forwarded", missing(was.QueryString, is.QueryString, func(have, name string) bool { return have == "*" || have == name }))
	lose("input_headers", "no longer forwarded", missing(was.HeadersToPass, is.HeadersToPass, forwardsHeader))
	if is.Timeout < was.Timeout {
		untested = append(untested, "timeout for slower requests that were not sampled")
	}
	if is.CacheTTL > 0 && was.CacheTTL == 0 && len(after.auth) > 0 {
		exposed = append(exposed, api.PreviewDifference{Kind: api.DiffCachePublic, Breaking: true})
	}
	for i, from := range was.Backend {
		to := counterpart(was.Backend, is.Backend, i)
		if to == nil || routing.IsShadow(from) {
			continue
		}
		name, _, _ := strings.Cut(routing.BackendTemplate(from), "?")
		for _, field := range from.DenyList {
			if doors.Hides(was, from, field) && !doors.Hides(is, to, field) {
				exposed = append(exposed, api.PreviewDifference{Kind: api.DiffFilterLost, Backend: name, Name: field, Detail: "deny", Breaking: true})
			}
		}
		if len(from.AllowList) > 0 && len(to.AllowList)+len(to.DenyList) == 0 {
			exposed = append(exposed, api.PreviewDifference{Kind: api.DiffFilterLost, Backend: name, Detail: "allow", Breaking: true})
		}
		if len(to.AllowList) > 0 {
			lose("allow", "no longer returned", missing(orAll(from.AllowList), to.AllowList, doors.HasField))
		} else {
			lose("deny", "no longer returned", missing(to.DenyList, from.DenyList, doors.HasField))
		}
		renamed := slices.AppendSeq(slices.Collect(maps.Keys(from.Mapping)), maps.Keys(to.Mapping))
		slices.Sort(renamed)
		lose("mapping", "renamed", slices.DeleteFunc(slices.Compact(renamed), func(field string) bool { return from.Mapping[field] == to.Mapping[field] }))
		lose("input_query_strings of a backend", "no longer forwarded", missing(orAll(from.QueryStringsToPass), orAll(to.QueryStringsToPass), doors.HasField))
		lose("input_headers of a backend", "no longer forwarded", missing(orAll(from.HeadersToPass), orAll(to.HeadersToPass), forwardsHeader))
	}
	return exposed, untested
}

// maxLostNames bounds the names of one setting in a sentence.
const maxLostNames = 10

// counterpart returns the backend that takes the place of was[i], or nil.
func counterpart(was, is []*config.Backend, i int) *config.Backend {
	same := func(b *config.Backend) bool { return b.URLPattern == was[i].URLPattern && b.Group == was[i].Group }
	if j := slices.IndexFunc(is, same); j >= 0 && (i >= len(is) || !same(is[i])) {
		return is[j]
	}
	if i < len(is) && (same(is[i]) || !slices.ContainsFunc(was, func(b *config.Backend) bool { return b != was[i] && b.URLPattern == is[i].URLPattern })) {
		return is[i]
	}
	return nil
}

// missing returns the names that no entry of a list covers.
func missing(names, list []string, covers func(entry, name string) bool) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return slices.ContainsFunc(list, func(entry string) bool { return covers(entry, name) })
	})
}

// orAll spells out a filter that lets everything through while it is empty.
func orAll(list []string) []string {
	if len(list) == 0 {
		return []string{"*"}
	}
	return list
}

func forwardsHeader(entry, name string) bool { return entry == "*" || strings.EqualFold(entry, name) }

// diffDoors returns a function that marks an endpoint as changed if it loses requests to another.
// Few samples would show it.
func diffDoors(running, candidate *config.ServiceConfig) func(*api.PreviewEndpoint) {
	was, is := doors.NewPlan(running.Endpoints, nil), doors.NewPlan(candidate.Endpoints, nil)
	lost := map[string][]string{}
	for _, c := range is.NewClosures(was) {
		at := routeOf(previewName(c.Endpoint))
		if c.Door.Backend != nil {
			lost[at] = append(lost[at], "the requests that it now refuses as a side door to "+doors.Name(c.Door.Endpoint))
		}
	}
	for _, t := range is.Takeovers(was) {
		at := routeOf(previewName(t.Old))
		if !routing.IsCatchAll(t.Old) { // which is there to be replaced
			lost[at] = append(lost[at], "the requests that now go to "+doors.Name(t.New))
		}
	}
	return func(e *api.PreviewEndpoint) {
		if requests := lost[routeOf(e.Endpoint)]; requests != nil {
			e.Change, e.Untested = api.PreviewChanged, append(e.Untested, requests[:min(len(requests), maxLostNames)]...)
		}
	}
}
