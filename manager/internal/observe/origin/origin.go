// Package origin finds where errors or slowness begin behind the gateway. It has only pure functions:
// package evidence chooses the traces, and package incident decides what a result changes.
//
// A trace becomes a tree of visits to services and of their calls (request.go, jobs.go), with nothing but plain
// names and fixed classes in it (text.go). Each harmed request is followed down its failed calls
// (errors.go) or its critical path (delay.go), and compared with healthy ones (baseline.go, unreached.go). It then
// votes for the places that it reached, and this file counts the votes. waiting.go says what they show of a store.
package origin

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

const (
	// MinTraces is how many traces must lead to a place before it is named.
	MinTraces = 5
	// maxPlaces bounds those of a result.
	maxPlaces = 3
	// An origin needs leastShare of the traces, and all origins together need agreement.
	leastShare, agreement = 0.25, 0.65
	// chance is the probability below which harm on one version or instance is no coincidence.
	chance = 0.001
)

// A Sample has requests to the same endpoints.
type Sample struct {
	// Harmed and Spared are from the time of the incident.
	Harmed, Spared []*Request
	// Healthy and Failed are from before it.
	Healthy, Failed []*Request
}

// A place is a service, or its calls to one target.
type place struct {
	service, call string
	// incomplete says that the cause may lie in spans that are missing.
	incomplete bool
}

// A vote is a place to which one request leads.
type vote struct {
	place
	request   *Request
	visit     *visit
	via       *call // nil if the place is no call
	class     string
	delay     time.Duration
	inTransit bool
}

// path lists the services from the gateway to the place.
func (v vote) path() (names []string) {
	for at := v.visit; at.caller != nil; at = at.caller {
		names = append(names, at.Service)
	}
	slices.Reverse(names)
	if v.call != "" {
		names = append(names, v.call)
	}
	return names
}

// poll sorts votes by place, the most frequent first. A request has one vote for each.
func poll(votes []vote) [][]vote {
	by := map[place][]vote{}
	for _, v := range votes {
		if same := by[v.place]; len(same) == 0 || same[len(same)-1].request != v.request {
			by[v.place] = append(same, v)
		}
	}
	return slices.SortedFunc(maps.Values(by), func(a, b []vote) int {
		return cmp.Or(len(b)-len(a), cmp.Compare(b[0].delay, a[0].delay), cmp.Compare(a[0].service, b[0].service), cmp.Compare(a[0].call, b[0].call))
	})
}

func voters(places ...[]vote) int {
	requests := map[*Request]bool{}
	for _, v := range slices.Concat(places...) {
		requests[v.request] = true
	}
	return len(requests)
}

// withoutFragments drops the places at which traces end although enough others go on. Their spans were
// not sampled, are late or were lost.
func withoutFragments(places [][]vote) [][]vote {
	return slices.DeleteFunc(slices.Clone(places), func(p []vote) bool {
		end := p[0]
		return end.incomplete && slices.ContainsFunc(places, func(o []vote) bool {
			if end.service == "" {
				return o[0].service != "" || !o[0].incomplete
			}
			return !o[0].incomplete && len(o) >= MinTraces && slices.Contains(o[0].path(), cmp.Or(end.call, end.service))
		})
	})
}

// conclude returns the places on which the traces agree, or else the most frequent ones as disputed.
func (b *baseline) conclude(places [][]vote) (origins []api.IncidentOrigin) {
	examined := voters(places...)
	places = places[:min(len(places), maxPlaces)]
	named := slices.DeleteFunc(slices.Clone(places), func(p []vote) bool { return float64(len(p)) < max(MinTraces, leastShare*float64(examined)) })
	disputed := float64(voters(named...)) < agreement*float64(examined)
	if disputed {
		if examined < maxPlaces*MinTraces {
			return nil
		}
		named = places
	}
	for _, votes := range named {
		o := summarize(votes)
		switch o.Examined = examined; {
		case disputed:
			o.Doubt = api.OriginDisputed
		case votes[0].incomplete:
			o.Doubt = api.OriginIncomplete
		default:
			b.describeWait(&o, votes)
			o.Only = b.confinement(votes, o.Calls > 0)
		}
		origins = append(origins, o)
	}
	return origins
}

func summarize(votes []vote) api.IncidentOrigin {
	o := api.IncidentOrigin{Service: votes[0].service, Call: votes[0].call, Path: votes[0].path(), Traces: len(votes)}
	o.Error, _ = commonest(votes, func(v vote) string { return v.class })
	o.InTransit, _ = commonest(votes, func(v vote) bool { return v.inTransit })
	o.Delay = spreadOf(votes, func(v vote) time.Duration { return v.delay }).median.Seconds()
	return o
}

// confinement returns the part of the calling or the called service that has all the harm, if any.
// callsMore says that the caller makes more calls than it used to.
func (b *baseline) confinement(votes []vote, callsMore bool) api.ServicePart {
	var callers, callees []api.ServicePart
	for _, v := range votes {
		callers = append(callers, v.visit.ServicePart)
		if v.via != nil {
			callees = append(callees, b.calleeOf(v.visit, v.via))
		}
	}
	// A version that has replaced all others can only be compared with the time before. That would say
	// nothing of an instance, which a restart renames, or of a call, whose other side may have changed.
	// The number of calls, however, is the caller's choice.
	otherVersions := b.Spared
	if !slices.ContainsFunc(otherVersions, (*Request).Whole) && (votes[0].call == "" || callsMore) {
		otherVersions = b.Healthy
	}
	for _, harmed := range [][]api.ServicePart{callees, callers} {
		if len(harmed) == 0 || harmed[0].Service == "" {
			continue
		}
		version := standsOut(harmed, otherVersions, func(p api.ServicePart) string { return p.Version })
		instance := standsOut(harmed, b.Spared, func(p api.ServicePart) string { return p.Instance })
		// An instance does not speak against a version that works on others.
		for v := range visitsOf(b.Spared...) {
			if v.Service == harmed[0].Service && v.Version == version && !slices.Contains(harmed, v.ServicePart) {
				version = ""
			}
		}
		if version != "" || instance != "" {
			return api.ServicePart{Service: harmed[0].Service, Version: version, Instance: instance}
		}
	}
	return api.ServicePart{}
}

// ClearLaterVersions takes the version out of each origin whose harm began with another. first has the first harmed requests.
func ClearLaterVersions(origins []api.IncidentOrigin, first []*Request) {
	for i, o := range origins {
		var versions []string
		for v := range visitsOf(first...) {
			if v.Service == o.Only.Service {
				versions = append(versions, v.Version)
			}
		}
		if len(versions) < MinTraces || slices.Contains(versions, o.Only.Version) {
			continue
		}
		origins[i].Only.Version = ""
		if o.Only.Instance == "" {
			origins[i].Only = api.ServicePart{}
		}
	}
}

// standsOut returns the value that nearly all harmed visits have, if those of other requests differ.
func standsOut(harmed []api.ServicePart, others []*Request, field func(api.ServicePart) string) string {
	value, n := commonest(harmed, field)
	with, all := n, len(harmed)
	for v := range visitsOf(others...) {
		if v.Service != harmed[0].Service {
			continue
		}
		all++
		if field(v.ServicePart) == value {
			with++
		}
	}
	p := 1.0 // of drawing the value n times in a row
	for i := range n {
		p *= float64(with-i) / float64(all-i)
	}
	if 20*n < 19*len(harmed) || p > chance {
		return ""
	}
	return value
}

func commonest[T any, V comparable](items []T, field func(T) V) (value V, n int) {
	counts := map[V]int{}
	for _, item := range items {
		v := field(item)
		if counts[v]++; counts[v] > n {
			value, n = v, counts[v]
		}
	}
	return value, n
}

// A spread has the median of some durations, and their 90th percentile.
type spread struct{ median, high time.Duration }

func spreadOf[T any](items []T, field func(T) time.Duration) spread {
	if len(items) == 0 {
		return spread{}
	}
	values := make([]time.Duration, len(items))
	for i, item := range items {
		values[i] = field(item)
	}
	slices.Sort(values)
	return spread{values[len(values)/2], values[(len(values)-1)*9/10]}
}
