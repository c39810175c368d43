package wording

import (
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
)

// In returns the names that hold in some groups.
func (n Names) In(groups ...binnacle.Group) Names {
	n.Backends = n.Backends.Of(groups...)
	return n
}

// withAddress returns some backends with the port that is to blame, if that is known.
func (n Names) withAddress(backends []binnacle.BackendID) []binnacle.BackendID {
	if n.Address != "" && len(backends) == 1 && backends[0] == backendnames.HostOf(n.Address) {
		return []binnacle.BackendID{n.Address}
	}
	return backends
}

// WithServices returns what a sentence calls some backends. A service stands once, as in "cart at 10.0.3.7:80" or
// "cart at 2 hosts". Its only address stands alone if that tells its name.
func (n Names) WithServices(backends []binnacle.BackendID) (called []binnacle.BackendID) {
	backends = n.withAddress(backends)
	hosts := map[string]int{}
	for _, b := range backends {
		hosts[n.Backends.NameOf(b)]++
	}
	for _, b := range backends {
		name := n.Backends.NameOf(b)
		switch {
		case name == "":
		case hosts[name] > 1:
			b = binnacle.BackendID(name + " at " + words.Plural(hosts[name], "host"))
		case n.Backends.IsPart(b) || !strings.HasPrefix(string(b), name):
			b = binnacle.BackendID(name+" at ") + b
		}
		if !slices.Contains(called, b) {
			called = append(called, b)
		}
	}
	return called
}

// SetBackendNames sets what is known of the backends of an incident beyond their hosts.
func (n Names) SetBackendNames(in *api.Incident) {
	backends := n.withAddress(in.Backends)
	if !slices.Equal(backends, in.Backends) {
		in.BackendAddress = n.Address
	}
	var names []string
	for _, b := range backends {
		names = append(names, n.Backends.NameOf(b))
	}
	if !slices.Contains(names, "") {
		slices.Sort(names)
		in.BackendNames = slices.Compact(names)
	}
}
