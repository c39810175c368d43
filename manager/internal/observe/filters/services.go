package filters

import (
	"net/http"
	"net/url"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/services"
)

// This file turns the names of services and environments into groups.

// noGroup takes the place of an empty selection, because a filter without values selects all. No group can have that name.
const noGroup = "--"

func choiceOf(params url.Values) services.Choice {
	setOf := func(name string) (set filter.Set[string]) {
		for _, v := range params[name] {
			if v != "" {
				set.Only = append(set.Only, v)
			}
		}
		for _, v := range params[filter.Not+name] {
			if v != "" {
				set.Not = append(set.Not, v)
			}
		}
		return set
	}
	return services.Choice{Services: setOf(filter.Service), Environments: setOf(filter.Environment)}
}

func (c *Catalog) directory() services.Directory {
	if c == nil || c.Services == nil {
		return nil
	}
	return c.Services()
}

// WithGroups replaces the services and environments of some filters by their groups. A route calls it before it
// compares the groups with the rights of its caller. Resolve calls it too.
func (c *Catalog) WithGroups(t Typed) Typed {
	if !t.choice.Narrows() {
		return t
	}
	d := c.directory()
	selected := d.Select(t.choice)
	t.choiceNotices = choiceNotices(d, t.choice)
	if t.choice.Services.Only == nil && t.choice.Environments.Only == nil {
		// An exclusion keeps the stored traffic of services that the manager has forgotten.
		excluded := slices.DeleteFunc(slices.Clone(d), func(m services.Member) bool { return slices.Contains(selected.Groups, m.Group) })
		t.Group.Not = slices.Concat(t.Group.Not, c.groupsOf(excluded))
	} else {
		groups := slices.DeleteFunc(c.groupsOf(selected.Members), func(g binnacle.Group) bool { return !t.Group.Has(g) })
		if len(groups) == 0 {
			groups = []binnacle.Group{noGroup}
		}
		t.Group = filter.Set[binnacle.Group]{Only: groups}
	}
	t.choice = services.Choice{}
	t.Encoded = withGroups(t.Encoded, t.Group)
	return t
}

// groupsOf returns the groups that have the traffic of some members.
func (c *Catalog) groupsOf(members []services.Member) (groups []binnacle.Group) {
	for _, m := range members {
		groups = append(groups, m.Group)
		if m.Interim != "" && c.hasTraffic(m.Interim) {
			groups = append(groups, m.Interim)
		}
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}

func (c *Catalog) hasTraffic(g binnacle.Group) bool {
	store := tally.Reader{Metrics: c.Metrics}.Store()
	return store != nil && hasKey(store.SeenSenders(), func(k tally.Key) bool { return k.Group == g })
}

// withGroups returns encoded filters with other groups, and without services and environments.
func withGroups(encoded api.Filters, groups filter.Set[binnacle.Group]) api.Filters {
	params, _ := url.ParseQuery(string(encoded)) // With has encoded it.
	for _, name := range []string{filter.Group, filter.Service, filter.Environment} {
		params.Del(name)
		params.Del(filter.Not + name)
	}
	for not, g := range values(groups) {
		params.Add(not+filter.Group, filter.GroupText(g))
	}
	return api.Filters(params.Encode())
}

// choiceNotices names the unknown services and environments, and those that cannot be counted apart.
func choiceNotices(d services.Directory, choice services.Choice) (notices []api.QueryNotice) {
	unknown := func(parameter, name, text string, known []string) {
		nearest := words.Nearest(name, slices.Values(known))
		notices = append(notices, api.QueryNotice{Kind: api.NoticeUnknownValue, Parameter: parameter, Value: name, Nearest: nearest, Text: text})
	}
	for not, name := range values(choice.Services) {
		if !d.HasService(name) {
			unknown(not+filter.Service, name, d.UnknownService(name), d.Services())
		}
	}
	for not, name := range values(choice.Environments) {
		if !d.HasEnvironment(name) {
			unknown(not+filter.Environment, name, d.UnknownEnvironment(name), d.Environments())
		}
	}
	switch selected := d.Select(choice); {
	case selected.Others != nil:
		text := selected.Shared() + ", whose requests are counted too."
		notices = append(notices, api.QueryNotice{Kind: api.NoticeSharedGroup, Parameter: filter.Service, Text: text})
	case selected.Members == nil && notices == nil && choice.Narrows():
		notices = append(notices, api.QueryNotice{Kind: api.NoticeUnknownValue, Parameter: filter.Environment, Text: d.NoneFits()})
	}
	return notices
}

// checkGroups adds a notice for each unknown group. People take a service for its group.
func (r *resolver) checkGroups() {
	first := len(r.Notices)
	checkStored(r, r.namedGroups, r.groups())
	for i := first; i < len(r.Notices); i++ {
		if n := &r.Notices[i]; r.directory().HasService(n.Value) {
			n.Text += " A service has that name: select it as a service."
		}
	}
}

// Feature declares the route that lists the services.
func (c *Catalog) Feature() feature.Feature {
	return feature.Feature{Name: "services", Routes: []feature.Route{{
		Pattern: "GET /v1/services", Role: access.Viewer,
		ID: "listServices", Tag: "traffic", Summary: "List the services and environments, with their groups", Command: "services",
		Params:  ServiceParams,
		Handler: feature.OK(c.listServices),
	}}}
}

func (c *Catalog) listServices(r *http.Request) (api.ServiceList, error) {
	typed, err := Read(r, ServiceParams)
	if err != nil {
		return api.ServiceList{}, err
	}
	d := c.directory()
	list := api.ServiceList{Items: []api.ServiceMember{}, Notices: append(typed.Notices, choiceNotices(d, typed.choice)...)}
	for _, m := range d.Select(typed.choice).Members {
		list.Items = append(list.Items, api.ServiceMember{Service: m.Service, Environment: m.Environment, Group: m.Group, Gone: m.IsGone})
	}
	return list, nil
}
