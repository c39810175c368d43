package origin

import (
	"cmp"
	"maps"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// A route is an address as one service uses it.
type route struct {
	caller  string
	address binnacle.BackendID
}

// directoryOf returns who answers at each address, as far as that is always the same.
func directoryOf(requests []*Request) map[route]api.ServicePart {
	directory := map[route]api.ServicePart{}
	same := func(a, b string) string {
		if a != b {
			return ""
		}
		return a
	}
	for v := range visitsOf(requests...) {
		for _, c := range v.calls {
			if c.callee == nil || c.address == "" {
				continue
			}
			at, p := route{v.Service, c.address}, c.callee.ServicePart
			if old, ok := directory[at]; ok {
				p = api.ServicePart{Service: same(old.Service, p.Service), Version: same(old.Version, p.Version), Instance: same(old.Instance, p.Instance)}
			}
			directory[at] = p
		}
	}
	return directory
}

// A baseline is what a sample shows of the usual course of its requests.
type baseline struct {
	Sample
	directory map[route]api.ServicePart
	// served has the whole traces of requests that were not harmed.
	served []*Request
	// tolerated counts those with a failed call, and fewestCalls has the least that an operation makes.
	tolerated   map[mishap]int
	fewestCalls map[operation]int
	// detached counts the calls that outlasted their visit, less those that did not.
	detached map[leg]int
	usual    map[string]timing // by endpoint
}

type operation struct{ service, name string }

// A mishap is one way in which the calls of a service fail.
type mishap struct{ endpoint, service, target, operation, class string }

func newBaseline(s Sample) *baseline {
	b := &baseline{Sample: s, tolerated: map[mishap]int{}, fewestCalls: map[operation]int{}, detached: map[leg]int{}}
	all := slices.Concat(s.Harmed, s.Spared, s.Healthy, s.Failed)
	b.directory = directoryOf(all)
	maps.Copy(b.directory, unreachedServices(all, b.directory))
	b.served = slices.DeleteFunc(slices.Concat(s.Healthy, s.Spared), func(r *Request) bool { return !r.Whole() })
	for _, r := range b.served {
		for v := range visitsOf(r) {
			op := operation{v.Service, v.operation}
			if n, ok := b.fewestCalls[op]; !r.torn && (!ok || v.directCalls() < n) {
				b.fewestCalls[op] = v.directCalls()
			}
			for _, c := range v.calls {
				l := (leg{service: v.Service, call: b.peer(v, c)})
				if c.outlasts(v) {
					b.detached[l]++
				} else {
					b.detached[l]--
				}
			}
			for _, c := range b.failedCalls(v) {
				if !v.failed() {
					b.tolerated[b.mishapOf(r, v, c)]++
				}
			}
		}
	}
	b.usual = b.timings()
	return b
}

// isDetached reports whether a service usually does not wait for such a call. If served requests do not tell,
// it waits for any call but a job that outlasts it.
func (b *baseline) isDetached(v *visit, c *call) bool {
	outlasting := b.detached[leg{service: v.Service, call: b.peer(v, c)}]
	return outlasting > 0 || (outlasting == 0 && c.isJob && c.outlasts(v))
}

func (b *baseline) mishapOf(r *Request, v *visit, c *call) mishap {
	return mishap{r.endpoint, v.Service, b.peer(v, c), c.operation, c.class}
}

// calleeOf returns who answered a call, or usually does.
func (b *baseline) calleeOf(v *visit, c *call) api.ServicePart {
	if c.callee != nil {
		return c.callee.ServicePart
	}
	return b.directory[route{v.Service, c.address}]
}

// target names the other side of a call for people.
func (b *baseline) target(v *visit, c *call) string {
	if service := b.calleeOf(v, c).Service; service != "" {
		return service
	}
	// The incident itself names the backends of the gateway.
	if isService(c.kind) && v.caller != nil {
		return cmp.Or(c.peerName, c.kind)
	}
	return c.kind
}

// peer also tells apart the targets that have no name.
func (b *baseline) peer(v *visit, c *call) string {
	return cmp.Or(b.calleeOf(v, c).Service, c.kind+" "+string(c.address))
}
