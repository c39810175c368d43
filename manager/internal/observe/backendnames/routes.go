package backendnames

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// API serves the names.
type API struct {
	Names *Store
	// Known returns in order the backends that the caller of ctx may know of.
	Known func(ctx context.Context) []string
	// Followers keep the silences and the marks.
	Followers []Follower
}

var target = feature.Target{
	Kind: "backend name", Wildcard: "name", Description: "The name of a service that gateways call, such as payments.",
	Name: func(_ context.Context, name string) string {
		if !isValidName(name) {
			return "that is invalid"
		}
		return name
	},
}

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "backend names", Routes: []feature.Route{{
		Pattern: "GET /v1/backend-names", Role: access.Viewer,
		ID: "listBackendNames", Tag: "traffic", Summary: "List the names of backends with their hosts", Command: "backends names",
		Handler: feature.List(a.list),
	}, {
		Pattern: "PUT /v1/backend-names/{name}", Role: access.Operator, Scope: feature.WholeCluster, Target: target, Versioned: true,
		ID: "setBackendName", Tag: "traffic", Summary: "Give a name to the hosts of a backend", Command: "backends name NAME HOST",
		Details: "The hosts replace those that the team has given, and leave any other name. A host without a port stands for all its ports. " +
			"If a name loses all its hosts to this one, its silences and marks move along.",
		Errors:  []int{http.StatusConflict},
		Handler: feature.OKWith(a.set),
	}, {
		Pattern: "DELETE /v1/backend-names/{name}", Role: access.Operator, Scope: feature.WholeCluster, Target: target, Versioned: true,
		ID: "deleteBackendName", Tag: "traffic", Summary: "Remove a name that the team has given", Command: "backends unname NAME",
		Details: "Its hosts then have their names from traces, if any. If they all have one, its silences and marks move to that.",
		Errors:  []int{http.StatusConflict},
		Handler: feature.Done(a.remove),
	}}}
}

func (a API) list(r *http.Request) (list []api.BackendName, _ error) {
	v := a.viewOf(r.Context())
	for _, name := range v.Names() {
		list = append(list, v.describe(name))
	}
	return list, nil
}

func (a API) set(r *http.Request, body feature.Body[api.BackendNameRequest]) (none api.BackendName, _ error) {
	request, err := body.Read()
	if err != nil {
		return none, err
	}
	name := r.PathValue("name")
	if err := checkName(name); err != nil {
		return none, err
	}
	hosts, err := parseHosts(request.Hosts)
	if err != nil {
		return none, err
	}
	if err := feature.Require(r.Context(), feature.BackendNames); err != nil {
		return none, err
	}
	before := a.Names.Directory()
	former, err := a.Names.Set(r.Context(), name, hosts)
	if err != nil {
		return none, err
	}
	feature.CallOf(r.Context()).Unchanged = len(former) == 0
	saved := a.viewOf(r.Context()).describe(name)
	renamed := renames(before, a.Names.Directory())
	moved, warnings := a.carryAlong(r.Context(), renamed)
	saved.Moved = moved
	saved.Warnings = append(saved.Warnings, warnings...)
	for _, other := range slices.Sorted(maps.Keys(former)) {
		taken := slices.DeleteFunc(slices.Clone(former[other]), func(h binnacle.BackendID) bool { return !slices.Contains(hosts, h) })
		if other != name && renamed[other] == "" {
			saved.Warnings = append(saved.Warnings, fmt.Sprintf("Filters and silences that name %s no longer cover %s.", other, List(taken)))
		}
	}
	return saved, nil
}

func (a API) remove(r *http.Request) error {
	name := r.PathValue("name")
	before := a.Names.Directory()
	former, err := a.Names.Set(r.Context(), name, nil)
	if err != nil {
		return err
	}
	if len(former) > 0 {
		if _, warnings := a.carryAlong(r.Context(), renames(before, a.Names.Directory())); warnings != nil {
			return httpkit.Fail(http.StatusConflict, "the name is removed. %s", warnings[0])
		}
		return nil
	}
	if len(a.Names.Directory().HostsOf(name)) > 0 {
		return httpkit.Fail(http.StatusNotFound, "the name %s comes only from traces: give its hosts another instead", name)
	}
	return httpkit.Fail(http.StatusNotFound, "no backend has the name %.80q: `binnacle backends names` lists them", name)
}

func (a API) viewOf(ctx context.Context) view {
	return view{Directory: a.Names.Directory(), given: a.Names.team.All(), known: a.Known(ctx)}
}
