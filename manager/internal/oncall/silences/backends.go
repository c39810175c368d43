package silences

import (
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
)

// This file matches backends by name, host and port.

// A callee is a backend as it is counted, with one of the addresses that it stands for.
type callee struct{ counted, address binnacle.BackendID }

// calleesOf returns each port that a backend is known to have, or else the backend itself.
func calleesOf(id binnacle.BackendID, addresses []binnacle.BackendID) (all []callee) {
	for _, address := range addresses {
		all = append(all, callee{id, address})
	}
	if all == nil {
		return []callee{{id, id}}
	}
	return all
}

// fitsBackends reports whether a matcher fits all backends of a subject. Of a host whose ports a stock KrakenD counts as
// one, it must fit each port that may be to blame.
func (s *Set) fitsBackends(m *matcher, sub *Subject) bool {
	names := s.names.Backends.Of(sub.groups...)
	var callees []callee
	for _, text := range s.label(sub, labelBackend) {
		id := binnacle.BackendID(text)
		addresses := blamedPorts(sub.blaming, id)
		if addresses == nil {
			addresses = names.Ports(id)
		}
		callees = append(callees, calleesOf(id, addresses)...)
	}
	return fitsAll(m, callees, func(c callee) bool { return m.namesCallee(names, c) })
}

// blamedPorts returns the addresses of a host that some incidents blame. It returns nil unless all of them know that.
func blamedPorts(incidents []api.Incident, host binnacle.BackendID) (addresses []binnacle.BackendID) {
	for _, in := range incidents {
		if len(in.Episodes) == 0 && slices.Contains(in.Backends, host) {
			addresses = append(addresses, in.BackendAddress)
		}
		for _, e := range in.Episodes {
			counts := e.Until.IsZero() || !in.Until.IsZero()
			if counts && slices.Contains(e.Backends, host) {
				addresses = append(addresses, e.BackendAddress)
			}
		}
	}
	if slices.Contains(addresses, "") {
		return nil
	}
	return addresses
}

// namesCallee leaves names, hosts and ports to literal values, because a pattern could fit them by chance.
func (m *matcher) namesCallee(names *backendnames.Directory, c callee) bool {
	if m.names(string(c.counted)) {
		return true
	}
	if !m.isLiteral() || c.counted == "" {
		return false
	}
	typed, isHost := backendnames.CutHostPrefix(m.Value)
	if id := binnacle.BackendID(typed); id == c.address || id == backendnames.HostOf(c.counted) {
		return true
	}
	name := names.NameOf(c.address)
	isSelected := backendnames.Selects(typed, name) || name != "" && names.Held(typed) == name
	return !isHost && isSelected && names.IsName(typed)
}

// problemOfBackend returns "" if a matcher names a backend that is known.
func (c *check) problemOfBackend(m *matcher) string {
	names := c.o.Names().Backends
	known := c.known.Backends()
	var callees []callee
	for _, text := range known {
		id := binnacle.BackendID(text)
		callees = append(callees, calleesOf(id, names.Ports(id))...)
	}
	isNamed := func(one callee) bool { // A name may hold only in some groups.
		return m.namesCallee(names, one) || m.isLiteral() && slices.Contains(names.HostsOf(m.Value), one.address)
	}
	offered := slices.Compact(slices.Sorted(slices.Values(slices.Concat(known, names.Names()))))
	if problem := unlessNamed(callees, isNamed, "backend", offered); problem != "" {
		return problem
	}
	// A port can be told from the others of its host only by spans.
	isTold := func(one callee) bool {
		ofHost := calleesOf(one.counted, names.Ports(one.counted))
		return slices.Contains(names.TracedPorts(one.counted, ""), one.address) || !slices.ContainsFunc(ofHost, func(o callee) bool { return !isNamed(o) })
	}
	if slices.ContainsFunc(callees, func(one callee) bool { return isNamed(one) && isTold(one) }) {
		return ""
	}
	return "A stock KrakenD counts all ports of its host as one, and no span shows them."
}
