package filters

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/clients/credentiallists"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// This file lists the values that a caller may see. Viewers see all names in the traffic, apart from
// consumers. Only the operators of a group see what is merely configured in it.

// A dimension says where the values of one filter are known from.
type dimension struct {
	name string
	// of returns the value in a key. stored has keys in memory, which are quick to search.
	of     func(tally.Key) string
	stored iter.Seq[tally.Key]
	// others returns all further values. It is called only for a value that stored lacks.
	others func() []string
}

func (r *resolver) storedSenders() iter.Seq[tally.Key] {
	if store := r.reader.Store(); store != nil {
		return store.SeenSenders()
	}
	return func(func(tally.Key) bool) {}
}

func (r *resolver) storedKeys(signals ...tally.Signal) iter.Seq[tally.Key] {
	if store := r.reader.Store(); store != nil {
		return store.SeenKeys(signals...)
	}
	return func(func(tally.Key) bool) {}
}

// keysElsewhere returns the keys of the range if the store lacks a part of it, as it may beside a remote engine.
func (r *resolver) keysElsewhere(by tally.By) []tally.Key {
	if r.reader.StoreHas(r.since, r.until) {
		return nil
	}
	t, err := r.reader.Read(r.ctx, tally.Query{Scope: tally.Scope{Calls: by == tally.ByBackend}, By: by, Since: r.since, Until: r.until})
	r.noteFailure(err)
	return slices.Collect(maps.Keys(t.Rows))
}

func (r *resolver) allGroups() []api.Group {
	if r.Configs == nil {
		return nil
	}
	groups, err := r.Configs.Groups(r.ctx)
	r.noteFailure(err)
	return groups
}

func (r *resolver) visibleConfigs() (all []*config) {
	for _, g := range r.allGroups() {
		if !r.caller.Operates(g.Name) {
			continue
		}
		c, err := r.configOf(r.ctx, g)
		r.noteFailure(err)
		if err == nil {
			all = append(all, c)
		}
	}
	return all
}

func (r *resolver) allNodes() []api.Node {
	if r.Nodes == nil {
		return nil
	}
	return r.Nodes()
}

func (r *resolver) groups() dimension {
	of := func(k tally.Key) string { return string(k.Group) }
	return dimension{filter.Group, of, r.storedSenders(), func() []string {
		names := mapped(r.allNodes(), func(n api.Node) string { return string(n.Group) })
		for _, g := range r.allGroups() {
			if r.caller.Operates(g.Name) {
				names = append(names, string(g.Name))
			}
		}
		return append(names, mapped(r.keysElsewhere(tally.ByGroup), of)...)
	}}
}

func (r *resolver) nodes() dimension {
	of := func(k tally.Key) string { return string(k.Node) }
	return dimension{filter.Node, of, r.storedSenders(), func() (names []string) {
		for _, n := range r.allNodes() {
			names = append(names, string(n.ID))
			if n.Managed { // Only these can be selected by name.
				names = append(names, n.Name)
			}
		}
		return append(names, mapped(r.keysElsewhere(tally.ByNode), of)...)
	}}
}

func (r *resolver) backends() dimension {
	of := func(k tally.Key) string { return string(k.Backend) }
	return dimension{filter.Backend, of, r.storedKeys(tally.Calls, tally.ExplainedCalls), func() (names []string) {
		for _, c := range r.visibleConfigs() {
			names = append(names, c.backends...)
		}
		return append(names, mapped(r.keysElsewhere(tally.ByBackend), of)...)
	}}
}

func (r *resolver) methods() dimension {
	of := func(k tally.Key) string { return k.Method }
	return dimension{filter.Method, of, r.storedKeys(tally.Responses), func() []string {
		return strings.Fields("GET HEAD POST PUT DELETE CONNECT OPTIONS TRACE PATCH QUERY _OTHER")
	}}
}

// reasons includes those that only newer nodes know.
func (r *resolver) reasons() dimension {
	of := func(k tally.Key) string { return string(k.Reason) }
	return dimension{filter.Reason, of, r.storedKeys(tally.ExplainedResponses, tally.ExplainedCalls), func() (names []string) {
		for _, d := range reason.All {
			names = append(names, string(d.Reason))
		}
		return names
	}}
}

// hasRevision reports whether any group has reached a number. Old revisions may have been pruned.
func (r *resolver) hasRevision(n binnacle.Revision) bool {
	return n == 0 || slices.ContainsFunc(r.allGroups(), func(g api.Group) bool {
		if n <= max(g.Current, g.Desired) {
			return true
		}
		all, err := r.Configs.Revisions(r.ctx, g.Name)
		r.noteFailure(err)
		return len(all) > 0 && n <= all[len(all)-1].Number
	})
}

// hasCalled reports whether a consumer has called a group whose consumers the caller may see.
func (r *resolver) hasCalled(name string) bool {
	var groups []binnacle.Group
	if !feature.SeesConsumers(r.caller) {
		groups = append([]binnacle.Group{}, r.caller.Groups()...) // Nil would stand for all.
	}
	found, err := r.Consumers.HasCalled(name, groups)
	r.noteFailure(err)
	return found
}

// consumerNames returns the consumers that have called, and the names of API keys.
func (r *resolver) consumerNames() []string {
	names := slices.DeleteFunc(r.Consumers.Names(), func(name string) bool { return !r.hasCalled(name) })
	if r.Keys == nil {
		return names
	}
	for _, c := range r.visibleConfigs() {
		keys, _ := r.Keys.Keys(c.group, credentiallists.FileKeys(c.keys))
		names = append(names, mapped(keys, func(k api.APIKey) string { return k.Name })...)
	}
	return names
}

func mapped[T any](all []T, name func(T) string) []string {
	names := make([]string, len(all))
	for i, v := range all {
		names[i] = name(v)
	}
	return names
}
