package episodes

import (
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// This file uses what the counts do not know of backends: their names, and the ports of a stock KrakenD's calls.

// blamesServiceOf reports whether a finding blames a backend of an episode, or another host of the same name.
func (m *maker) blamesServiceOf(e *episode, f *harm.Finding) bool {
	names := m.Names.Backends.Of(harm.Cluster{*f}.Groups()...)
	return e.blames(f) || slices.ContainsFunc(f.Backends, func(h harm.Hit) bool {
		name := names.NameOf(h.Backend)
		return name != "" && slices.ContainsFunc(e.blamed, func(own binnacle.BackendID) bool { return names.NameOf(own) == name })
	})
}

// blamedAddress returns the one port that is to blame for an episode, with its host, if the counts merge that with
// others. It returns "" if there can be several.
func (m *maker) blamedAddress(e *episode, findings harm.Cluster) binnacle.BackendID {
	for _, address := range m.Causes[e.id].Addresses {
		if address != "" {
			e.failedAt = harm.Union(e.failedAt, []binnacle.BackendID{address})
		}
	}
	names := m.Names.Backends.Of(findings.Groups()...)
	backends := findings.Deciding().Backends()
	if len(backends) != 1 || len(names.Ports(backends[0])) < 2 {
		return ""
	}
	host := backends[0]
	failedAt := slices.DeleteFunc(slices.Clone(e.failedAt), func(address binnacle.BackendID) bool {
		return !slices.Contains(names.Ports(host), address)
	})
	var blamed []binnacle.BackendID
	for _, at := range findings.Endpoints() {
		ports := names.TracedPorts(host, at.Route)
		// Only its failed calls can tell the ports of one endpoint apart.
		if len(ports) > 1 && len(failedAt) == 1 && slices.Contains(ports, failedAt[0]) {
			ports = failedAt
		}
		if len(ports) != 1 {
			return ""
		}
		blamed = harm.Union(blamed, ports)
	}
	if len(blamed) != 1 {
		return ""
	}
	return blamed[0]
}
