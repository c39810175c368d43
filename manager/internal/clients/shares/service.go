// Package shares divides the rate limits of a group among its nodes, by their demand.
//
// Nodes ask for their shares every few seconds, and name the limits of the configuration that
// they run. A share is a fraction of the asking node's own limit, so nodes with different
// revisions need no special case. It follows from membership and telemetry alone, which all
// managers of a group have. So any manager can respond, and nothing is stored.
package shares

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/peers"
)

const (
	// divisionAge is how long one reading of a group's nodes and demand serves all its nodes.
	divisionAge = time.Second
	// shownFor is how long a node's shares are listed after it last asked.
	shownFor = 15 * time.Second

	pathShares = "/peer/v1/shares"
)

// Options of New. All are needed.
type Options struct {
	// Nodes returns the nodes of a group that are in touch with a manager.
	Nodes func(binnacle.Group) []binnacle.NodeID
	// Demand is activity.Aggregator.Demand.
	Demand func(activity.Endpoint, []binnacle.NodeID) map[binnacle.NodeID]float64
	// Managers is the manager group.
	Managers peers.Group
}

// Service computes shares. It is safe for concurrent use.
type Service struct {
	o Options

	mu     sync.Mutex // guards groups
	groups map[binnacle.Group]*group
}

type group struct {
	read      time.Time
	nodes     []binnacle.NodeID
	divisions map[activity.Endpoint]division
	given     map[binnacle.NodeID][]api.NodeShare // never an empty list
}

// New returns a Service, and serves its list to the other managers.
func New(o Options) *Service {
	s := &Service{o: o, groups: map[binnacle.Group]*group{}}
	o.Managers.Handle("GET "+pathShares, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = httpkit.WriteJSON(w, s.given(binnacle.Group(r.URL.Query().Get("group")))) // the other manager reports a failure
	}))
	return s
}

// Assign returns a node's shares of limits.
func (s *Service) Assign(node binnacle.NodeID, name string, groupName binnacle.Group, limits []api.GroupLimit) api.Shares {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	g := s.currentLocked(groupName, node, now)
	out := api.Shares{Nodes: len(g.nodes)}
	var given []api.NodeShare
	for _, l := range limits {
		e := activity.Endpoint{Group: groupName, Method: l.Method, Route: route.Template(l.Path)}
		d, ok := g.divisions[e]
		if !ok {
			d = newDivision(len(g.nodes), s.o.Demand(e, g.nodes))
			g.divisions[e] = d
		}
		if d.demand == nil || l.Rate <= 0 {
			continue
		}
		share := api.NodeShare{GroupLimit: l, Node: node, Name: name, Fraction: d.fraction(node, l.Rate), Time: now.UTC()}
		if demand, known := d.demand[node]; known {
			share.Demand = &demand
		}
		given = append(given, share)
		out.Items = append(out.Items, api.Share{LimitID: l.LimitID, Fraction: share.Fraction})
	}
	delete(g.given, node)
	if len(given) > 0 {
		g.given[node] = given
	}
	return out
}

// currentLocked returns a recent reading of a group that counts the asking node.
func (s *Service) currentLocked(name binnacle.Group, asking binnacle.NodeID, now time.Time) *group {
	g := s.groups[name]
	if g == nil {
		g = &group{given: map[binnacle.NodeID][]api.NodeShare{}}
		s.groups[name] = g
	}
	if now.Sub(g.read) >= divisionAge {
		g.read, g.nodes, g.divisions = now, s.o.Nodes(name), map[activity.Endpoint]division{}
		g.forgetSilent(now)
	}
	if !slices.Contains(g.nodes, asking) {
		g.nodes = append(g.nodes, asking)
		clear(g.divisions)
	}
	return g
}

func (g *group) forgetSilent(now time.Time) {
	maps.DeleteFunc(g.given, func(_ binnacle.NodeID, given []api.NodeShare) bool { return now.Sub(given[0].Time) > shownFor })
}

// given returns the shares that this manager has recently given to the nodes of a group.
func (s *Service) given(name binnacle.Group) []api.NodeShare {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.groups[name]
	if g == nil {
		return nil
	}
	g.forgetSilent(time.Now())
	return slices.Concat(slices.Collect(maps.Values(g.given))...)
}

// List returns the current shares of a group, from all managers.
func (s *Service) List(ctx context.Context, name binnacle.Group) api.GroupShares {
	others, unreachable := peers.Ask[[]api.NodeShare](ctx, s.o.Managers, pathShares, url.Values{"group": {string(name)}})
	items := append([]api.NodeShare{}, slices.Concat(append(others, s.given(name))...)...)
	slices.SortFunc(items, func(a, b api.NodeShare) int {
		return cmp.Or(cmp.Compare(a.Path, b.Path), cmp.Compare(a.Method, b.Method), cmp.Compare(a.Backend, b.Backend),
			cmp.Compare(a.Name, b.Name), cmp.Compare(a.Node, b.Node), b.Time.Compare(a.Time))
	})
	// A node that has changed its manager is listed twice, and the newer share comes first.
	items = slices.CompactFunc(items, func(a, b api.NodeShare) bool { return a.LimitID == b.LimitID && a.Node == b.Node })
	return api.GroupShares{Items: items, Unreachable: unreachable}
}
