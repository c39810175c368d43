package backenddeploys

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
)

// calledWithin is how long ago an endpoint may have last called a backend.
const calledWithin = 24 * time.Hour

// callers says how the gateways of one group reach a backend. Its lists can repeat values.
type callers struct {
	hosts     []binnacle.BackendID
	endpoints []string
}

// describe sets the hosts and the endpoints of a deploy.
func (c callers) describe(d *api.BackendDeploy) {
	// These let a deploy fit into a value of the control state.
	const maxHosts, maxListed, maxListedBytes = 20, 50, 4 << 10

	hosts := slices.Compact(slices.Sorted(slices.Values(c.hosts)))
	d.Hosts = hosts[:min(len(hosts), maxHosts)]
	all := slices.Compact(slices.Sorted(slices.Values(c.endpoints)))
	d.Endpoints = nil
	d.MoreEndpoints = 0
	bytes := 0
	for _, endpoint := range all {
		bytes += len(endpoint)
		if len(d.Endpoints) < maxListed && bytes <= maxListedBytes {
			d.Endpoints = append(d.Endpoints, endpoint)
		} else {
			d.MoreEndpoints++
		}
	}
}

// hostsIn returns the hosts of a backend in a group.
type hostsIn func(binnacle.Group) []binnacle.BackendID

// callersOf returns the groups that reach a service, or call one of the hosts that it has there. all has those of any group.
func (s *Service) callersOf(ctx context.Context, service string, all []binnacle.BackendID, own hostsIn) (map[binnacle.Group]callers, error) {
	found, err := s.callersAt(ctx, all, own)
	if err != nil {
		return nil, fmt.Errorf("find the endpoints that call %s: %w", service, err)
	}
	for g, traced := range s.tracedEndpoints(service) {
		c := found[g]
		for _, endpoint := range traced {
			if !slices.Contains(c.endpoints, endpointOf(endpoint).Route) {
				c.endpoints = append(c.endpoints, endpoint)
			}
		}
		found[g] = c
	}
	return found, nil
}

// callersAt is callersOf by the counts alone.
func (s *Service) callersAt(ctx context.Context, all []binnacle.BackendID, own hostsIn) (map[binnacle.Group]callers, error) {
	found := map[binnacle.Group]callers{}
	add := func(g binnacle.Group, host binnacle.BackendID, route string) {
		c := found[g]
		c.hosts = append(c.hosts, host)
		if route != "" { // Calls are counted without the method of their endpoint.
			c.endpoints = append(c.endpoints, route)
		}
		found[g] = c
	}
	since := time.Now().Add(-calledWithin)
	counted, err := s.countedAs(ctx, all, since)
	if err != nil || len(counted) == 0 {
		return found, err
	}
	calls, err := s.o.Traffic(ctx, api.TrafficQuery{By: "endpoint,backend", Since: since, Calls: true, Brief: true, Filters: ofBackends(counted)})
	if err != nil {
		return nil, err
	}
	for _, row := range calls.Rows {
		names, hosts := s.o.Names().Of(row.Group), own(row.Group)
		isMerged := hasOtherPorts(names, row.Backend, hosts)
		for _, host := range hosts {
			switch {
			case !backendnames.Overlap(host, row.Backend):
			case !isMerged, slices.Contains(names.TracedPorts(row.Backend, row.Route), host):
				add(row.Group, host, row.Route)
			case len(names.TracedPorts(row.Backend, "")) == 0: // Nothing tells its endpoints from those of the other ports.
				add(row.Group, host, "")
			}
		}
	}
	return found, nil
}

// countedAs returns the backends under which the calls to some hosts have been counted since a time.
func (s *Service) countedAs(ctx context.Context, hosts []binnacle.BackendID, since time.Time) (counted []binnacle.BackendID, _ error) {
	if len(hosts) == 0 {
		return nil, nil
	}
	all, err := s.o.Traffic(ctx, api.TrafficQuery{By: api.ByBackend, Since: since, Calls: true, Brief: true})
	for _, row := range all.Rows {
		if slices.ContainsFunc(hosts, func(host binnacle.BackendID) bool { return backendnames.Overlap(host, row.Backend) }) {
			counted = append(counted, row.Backend)
		}
	}
	return counted, err
}

// hasOtherPorts reports whether the counts of a backend also have the calls to addresses other than some. A stock
// KrakenD counts all ports of a host as one, so only its spans tell their endpoints apart.
func hasOtherPorts(names *backendnames.Directory, counted binnacle.BackendID, hosts []binnacle.BackendID) bool {
	isOther := func(address binnacle.BackendID) bool { return !slices.Contains(hosts, address) }
	return isOther(counted) && slices.ContainsFunc(names.Ports(counted), isOther)
}

func ofBackends(backends []binnacle.BackendID) (f api.Filters) {
	for _, b := range backends {
		f = f.With(filter.Backend, string(b))
	}
	return f
}
