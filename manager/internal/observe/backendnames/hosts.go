package backendnames

import (
	"slices"

	"github.com/binnacle-project/binnacle"
)

// ParseBackend reads what a person has typed for a backend: its name, or a host in any form that a name takes.
func ParseBackend(text string) (_ binnacle.BackendID, ok bool) {
	if isValidName(text) {
		return binnacle.BackendID(text), true
	}
	return parseHost(text)
}

// Overlap reports whether two backends are the same, or one is a port of the other.
func Overlap(a, b binnacle.BackendID) bool { return a == b || HostOf(a) == b || a == HostOf(b) }

// TracedNameAt returns the service that traces show at an address, whatever the team calls it, or "".
func (d *Directory) TracedNameAt(address binnacle.BackendID) string {
	if d == nil {
		return ""
	}
	return d.traced[address]
}

// TracedHostsOf returns in order the addresses at which traces show a service, whatever the team calls them.
func (d *Directory) TracedHostsOf(service string) (hosts []binnacle.BackendID) {
	if d == nil {
		return nil
	}
	for address, name := range d.traced {
		if name == service {
			hosts = append(hosts, address)
		}
	}
	slices.Sort(hosts)
	return hosts
}

// IsTraced reports whether a service that sends spans answers at a counted backend.
func (d *Directory) IsTraced(id binnacle.BackendID) bool {
	isNamed := func(address binnacle.BackendID) bool { return d.TracedNameAt(address) != "" }
	return isNamed(id) || slices.ContainsFunc(d.Ports(id), isNamed)
}
