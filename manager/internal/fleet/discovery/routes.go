// Package discovery tells Prometheus and Traefik over HTTP which nodes take traffic. Package
// membership does the same over DNS.
package discovery

import (
	"cmp"
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/membership"
	"github.com/binnacle-project/binnacle/rollout"
)

// API serves service discovery.
type API struct {
	Registry *membership.Registry
	Rollout  *rollout.Service
}

var groupParam = spec.Query("group", spec.Text, "Selects one group.")

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "discovery", Routes: []feature.Route{{
		Pattern: "GET /v1/discovery/http_sd", Role: access.Viewer,
		ID: "getPrometheusTargets", Tag: "integrations", Summary: "List ready nodes for Prometheus HTTP service discovery", Command: "discovery",
		Params:  []spec.Param{groupParam},
		Handler: feature.OK(a.getPrometheusTargets),
	}, {
		Pattern: "GET /v1/discovery/traefik", Role: access.Viewer,
		ID: "getTraefikConfig", Tag: "integrations", Summary: "List ready nodes for Traefik's HTTP provider", Command: "discovery --format traefik",
		Params: []spec.Param{
			groupParam, spec.Query("scheme", spec.OneOf("http", "https"), "The scheme that the gateways serve."),
			spec.Query("health", &spec.Schema{Type: "string", Default: "/__health"}, "The path of Traefik's health checks, or off."),
		},
		Handler: feature.Handler{Serve: a.getTraefikConfig, Responses: spec.OK(spec.Document)},
	}}}
}

// inTraffic returns the nodes that load balancers are told of: of one group, or
// of all for "".
func (a API) inTraffic(group binnacle.Group) []api.Node {
	all := a.Registry.InTraffic(time.Now(), a.Rollout.Ledger)
	if group == "" {
		return all
	}
	nodes := []api.Node{}
	for _, n := range all {
		if n.Group == group {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// groupOf reads ?group=, empty for all.
func groupOf(r *http.Request) (binnacle.Group, error) {
	g := r.URL.Query().Get("group")
	if g == "" {
		return "", nil
	}
	if err := binnacle.CheckName("group", g); err != nil {
		return "", httpkit.Fail(http.StatusBadRequest, "%v", err)
	}
	return binnacle.Group(g), nil
}

// getPrometheusTargets answers a bare array, as Prometheus HTTP SD wants it.
func (a API) getPrometheusTargets(r *http.Request) ([]api.TargetGroup, error) {
	group, err := groupOf(r)
	if err != nil {
		return nil, err
	}
	return membership.HTTPSD(a.inTraffic(group)), nil
}

// getTraefikConfig answers a dynamic configuration for Traefik's HTTP provider.
// ?scheme=https is for gateways that serve TLS; ?health= names another path for
// Traefik's health checks, or "off".
func (a API) getTraefikConfig(w http.ResponseWriter, r *http.Request) error {
	group, err := groupOf(r)
	if err != nil {
		return err
	}
	q := r.URL.Query()
	scheme := cmp.Or(q.Get("scheme"), "http")
	if scheme != "http" && scheme != "https" {
		return httpkit.Fail(http.StatusBadRequest, "scheme=%q: want http or https", scheme)
	}
	health := cmp.Or(q.Get("health"), "/__health")
	if health == "off" {
		health = ""
	} else if !strings.HasPrefix(health, "/") {
		return httpkit.Fail(http.StatusBadRequest, "health=%q: want a path, or off", health)
	}
	var groups []string
	if group != "" {
		groups = []string{string(group)}
	} else if groups, err = a.groupNames(r.Context()); err != nil {
		return err
	}
	return httpkit.WriteJSON(w, membership.TraefikConfig(a.inTraffic(group), groups, scheme, health))
}

func (a API) groupNames(ctx context.Context) ([]string, error) {
	groups, err := a.Rollout.Groups(ctx)
	if err != nil {
		return nil, err
	}
	names := []string{}
	for _, g := range groups {
		names = append(names, string(g.Name))
	}
	return names, nil
}
