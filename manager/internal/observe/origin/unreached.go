package origin

import (
	"net/url"
	"regexp"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// A dead instance sends no spans, and the few healthy traces of a sample may all have gone to other instances.
// This file finds its service by the calls that those have answered.

// A purpose is what the calls to all instances of a service have in common.
type purpose struct{ endpoint, kind, operation, path string }

// idInPath matches the segments of a path that have a digit, and so may differ from call to call.
var idInPath = regexp.MustCompile(`[^/]*\d[^/]*`)

func purposeOf(r *Request, c *call) purpose {
	p := purpose{endpoint: r.endpoint, kind: c.kind, operation: c.operation}
	if u, err := url.Parse(c.url); err == nil {
		p.path = idInPath.ReplaceAllString(u.Path, "*")
	}
	return p
}

// A usage is what a sample shows of the calls on one route.
type usage struct {
	purposes map[purpose]bool
	// visits are those that make the calls.
	visits    map[*visit]bool
	isReached bool
}

// usagesOf returns the routes between services. The incident itself names the backends of the gateway.
func usagesOf(requests []*Request) map[route]*usage {
	usages := map[route]*usage{}
	for _, r := range requests {
		for v := range visitsOf(r) {
			for _, c := range v.calls {
				if v.caller == nil || c.address == "" || !isService(c.kind) {
					continue
				}
				at := route{v.Service, c.address}
				u := usages[at]
				if u == nil {
					u = &usage{purposes: map[purpose]bool{}, visits: map[*visit]bool{}}
					usages[at] = u
				}
				u.purposes[purposeOf(r, c)] = true
				u.visits[v] = true
				u.isReached = u.isReached || c.callee != nil || !c.unreached
			}
		}
	}
	return usages
}

// unreachedServices returns the service at each address that no call has reached, if only one fits: it answers the
// same call at a similar address, and no visit calls both. Nothing shows the version or the instance.
func unreachedServices(requests []*Request, directory map[route]api.ServicePart) map[route]api.ServicePart {
	found := map[route]api.ServicePart{}
	usages := usagesOf(requests)
	for dead, u := range usages {
		if u.isReached {
			continue
		}
		var alike []string
		alsoCalled := map[string]bool{}
		for at, part := range directory {
			other := usages[at]
			if other == nil || at.caller != dead.caller {
				continue
			}
			if overlap(u.visits, other.visits) {
				alsoCalled[part.Service] = true
			}
			isAlike := shareHostOrPort(at.address, dead.address) && overlap(u.purposes, other.purposes)
			if isAlike && !slices.Contains(alike, part.Service) {
				alike = append(alike, part.Service)
			}
		}
		alike = slices.DeleteFunc(alike, func(service string) bool { return alsoCalled[service] })
		if len(alike) == 1 {
			found[dead] = api.ServicePart{Service: alike[0]}
		}
	}
	return found
}

func shareHostOrPort(a, b binnacle.BackendID) bool {
	hostA, portA := a.Split()
	hostB, portB := b.Split()
	return hostA == hostB || (portA != 0 && portA == portB)
}

func overlap[K comparable](a, b map[K]bool) bool {
	for key := range a {
		if b[key] {
			return true
		}
	}
	return false
}
