package incident

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// maxSeparate is how many backends of a group may fail in one way and still have an incident each.
// More are likely to have one cause, such as DNS or the network.
const maxSeparate = 3

// A cluster holds the findings of one incident, in the order of byWeight.
type cluster []finding

func (f *finding) kind() api.IncidentKind {
	switch f.Symptom.Class {
	case slow:
		return api.IncidentSlow
	case missing:
		return api.IncidentNoTraffic
	}
	return api.IncidentFailing
}

// byWeight puts failures first, and among equals those with more requests.
func byWeight(a, b finding) int {
	return cmp.Or(cmp.Compare(a.rank(), b.rank()), cmp.Compare(b.harmed, a.harmed), cmp.Compare(a.id, b.id))
}

func (f *finding) rank() int { return rankOf(f.kind()) }

func rankOf(kind api.IncidentKind) int {
	return slices.Index([]api.IncidentKind{api.IncidentFailing, api.IncidentSlow, api.IncidentNoTraffic}, kind)
}

// what names a symptom. Backends that return an error status do not have that in common.
func (f *finding) what() string {
	switch s := f.Symptom; {
	case s.Derived && s.Status != 0:
		return strconv.Itoa(s.Status)
	case s.Reason != "":
		return string(s.Reason)
	case s.Class == slow || s.Class == missing:
		return ""
	}
	return string(f.Symptom.Class)
}

// keys names what a cause is about. Findings that share a key belong to one incident.
func (f *finding) keys() (keys []string) {
	group := "group/" + string(f.Place.Group)
	switch p := f.Place; {
	case p.Revision != 0:
		return []string{group + "/revision/" + strconv.FormatUint(uint64(p.Revision), 10)}
	case p.Consumer != "" && f.Rate == 0 && !f.Symptom.ofSharedLimit():
		return []string{group + "/consumer/" + p.Consumer}
	case p.Node != "":
		return []string{"node/" + string(p.Node)}
	case len(f.backends) > 0 && len(f.backends) <= maxSeparate:
		for _, b := range f.backends {
			keys = append(keys, "backend/"+string(b.Backend))
		}
		return keys
	case f.Symptom.Reason.Is(reason.IdentityProvider):
		return []string{f.what()}
	}
	return []string{strings.TrimSuffix(group+"/"+cmp.Or(f.what(), string(f.kind())), "/")}
}

// name returns the key of an incident that begins with a finding. It does not tell a consumer.
func (f *finding) name() string {
	key := strings.TrimSuffix(slices.Min(f.keys()), "/"+cmp.Or(f.Place.Consumer, string(f.kind())))
	return string(f.kind()) + "/" + key
}

// includes reports whether a finding is another side of the cluster's cause: it is at the same
// endpoints, and is either what follows from failures, or the same symptom at another host or node.
func (c cluster) includes(f *finding) bool {
	// Findings with one symptom belong together if they share this much of their endpoints.
	const sameOverlap = 0.8

	for i := range c {
		other := &c[i]
		follows := f.follows() || other.follows()
		same := f.Symptom == other.Symptom
		together := same && f.Onset.Sub(other.Onset).Abs() < 2*time.Minute
		switch {
		case f.Place.Group != other.Place.Group:
		case together && f.Place.Node != "" && other.Place.Node != "" && f.Place.Backend == other.Place.Backend,
			together && f.Place.Consumer != "" && other.Place.Consumer != "",
			together && f.Symptom.Class == rejected && f.Place.Consumer+other.Place.Consumer != "", // as with one release of a client
			(same || (f.Symptom.ofCall() && other.Symptom.ofCall() && f.Symptom.Class != other.Symptom.Class)) &&
				len(f.backends) == 1 && len(other.backends) == 1 && f.backends[0].subject == other.backends[0].subject:
			return true
		case f.Place.Node != other.Place.Node || f.Place.Consumer != other.Place.Consumer:
		case same && (f.Place.isGroup() || other.Place.isGroup()):
			return true
		case same:
			if min(f.within(other), other.within(f)) >= sameOverlap {
				return true
			}
		case follows && (min(f.within(other), other.within(f)) >= majority || (len(f.backends)+len(other.backends) == 0 && max(f.within(other), other.within(f)) >= nearlyAll)):
			return true
		}
	}
	return false
}

// follows reports whether a symptom often comes with another one.
func (f *finding) follows() bool {
	return f.kind() != api.IncidentFailing || f.Symptom.Class == abandoned || f.Symptom.Reason == reason.BreakerOpen
}

// within returns the part of a finding's harm that is at the endpoints of another.
func (f *finding) within(other *finding) float64 {
	known := map[subject]bool{}
	for _, e := range other.endpoints {
		known[e.subject] = true
	}
	var r ratio
	for _, e := range f.endpoints {
		r.Requests += e.Harmed
		if known[e.subject] {
			r.Harmed += e.Harmed
		}
	}
	return r.share()
}

// lead returns the finding that gives the incident its sentence. A consumer that is locked out
// explains the rejections that its requests have become.
func (c cluster) lead() *finding {
	// The missing requests must account for most of the rejections.
	const minSilentShare = 0.6

	var silent float64
	for _, f := range c {
		if f.Rate > 0 && f.Symptom == c[0].Symptom {
			silent += f.harmed
		}
	}
	if silent >= minSilentShare*c[0].harmed {
		if i := slices.IndexFunc(c, func(f finding) bool { return f.Rate > 0 && f.Symptom == c[0].Symptom }); i >= 0 {
			return &c[i]
		}
	}
	return &c[0]
}

// deciding returns the findings that are like the lead. They give an incident its figures.
func (c cluster) deciding() cluster {
	lead := c.lead()
	return slices.DeleteFunc(slices.Clone(c), func(f finding) bool { return f.kind() != lead.kind() || f.Rate > 0 != (lead.Rate > 0) })
}

// share returns the part of the requests to the harmed endpoints that the findings harm together.
func (c cluster) share() float64 {
	var harmed float64
	requests := map[subject]float64{}
	for _, f := range c {
		for _, e := range f.endpoints {
			at := e.and(subject{Node: f.Place.Node, Consumer: f.Place.Consumer})
			harmed += f.share * e.Requests
			requests[at] = max(requests[at], e.Requests)
		}
	}
	all := ratio{Harmed: harmed}
	for _, n := range requests {
		all.Requests += n
	}
	return cmp.Or(all.share(), c[0].share)
}

// reach returns the part of a group's requests that the findings harm. Silences and their rejections count once.
func (c cluster) reach() (sum float64) {
	for _, f := range c.deciding() {
		sum += f.reach
	}
	return sum
}

func (c cluster) endpoints() []subject {
	return distinct(c, func(f finding) []hit { return f.endpoints }, func(h hit) subject { return h.subject })
}

// backends returns the backends that are to blame. If consumers are the cause, or may be, that is at most the one that
// all findings share.
func (c cluster) backends() []binnacle.BackendID {
	list := distinct(c, func(f finding) []hit { return f.backends }, func(h hit) binnacle.BackendID { return h.Backend })
	shared := len(list) == 1 && !slices.ContainsFunc(c, func(f finding) bool { return len(f.backends) == 0 })
	if !shared && ((c[0].Symptom.Class == rejected && len(c) > 1) || places(c, func(s subject) string { return s.Consumer }) != nil) {
		return nil
	}
	return list
}

// places returns one field of the places, if all have it.
func places[T comparable](c cluster, field func(subject) T) []T {
	var none T
	if slices.ContainsFunc(c, func(f finding) bool { return field(f.Place) == none }) {
		return nil
	}
	return distinct(c, func(f finding) []subject { return []subject{f.Place} }, field)
}

func (c cluster) groups() []binnacle.Group {
	return distinct(c, func(f finding) []subject { return []subject{f.Place} }, func(s subject) binnacle.Group { return s.Group })
}

// nodes returns the affected nodes if the others are not affected.
func (c cluster) nodes() []binnacle.NodeID {
	if slices.ContainsFunc(c, func(f finding) bool {
		return f.Place.Node == "" && !f.confined && (f.Place.Revision == 0 || len(f.nodes) > maxNamed)
	}) {
		return nil
	}
	return slices.Sorted(slices.Values(distinct(c, func(f finding) []hit {
		if f.Place.Node != "" {
			return []hit{{subject: f.Place}}
		}
		return f.nodes
	}, func(h hit) binnacle.NodeID { return h.Node })))
}

// mayShareAgent reports whether a user agent would be a smaller explanation. One consumer is smaller still,
// and a user agent has no part in what happens on some nodes.
func (c cluster) mayShareAgent() bool {
	c = c.deciding()
	return c[0].Rate == 0 && len(c.nodes()) == 0 && len(places(c, func(s subject) string { return s.Consumer })) != 1
}

// causes returns what a record holds of the findings.
func (c cluster) causes() (list []cause) {
	for _, f := range c[:min(len(c), maxSaved)] {
		list = append(list, f.cause)
	}
	return list
}

// distinct returns one field of the items of all findings in order, each value once.
func distinct[I any, T comparable](c cluster, items func(finding) []I, field func(I) T) (list []T) {
	seen := map[T]bool{}
	for _, f := range c {
		for _, item := range items(f) {
			if v := field(item); !seen[v] {
				list, seen[v] = append(list, v), true
			}
		}
	}
	return list
}

// harm is what findings have done to requests and consumers.
type harm struct {
	requests, slow float64            // the slow ones are among the requests
	consumers      map[string]float64 // by digest
}

// plus returns h with the findings added. A silence and the rejections that it has become are the
// same requests.
func (h harm) plus(c cluster) harm {
	if len(c) == 0 {
		return h
	}
	sum := harm{h.requests, h.slow, map[string]float64{}}
	var silent, other float64
	now := map[string]float64{}
	for _, f := range c {
		if f.Rate > 0 {
			silent += f.harmed
		} else {
			other += f.harmed
		}
		if f.Symptom.Class == slow {
			sum.slow += f.harmed
		}
		for digest, n := range f.consumers {
			if f.Symptom.ofCredentials() {
				n -= min(n, now[digest])
			}
			now[digest] += n
		}
	}
	maps.Copy(sum.consumers, h.consumers)
	for digest, n := range now {
		sum.consumers[digest] += n
	}
	sum.requests += max(silent, other)
	return sum
}

// and returns h with a multiple of other harm.
func (h harm) and(o harm, times float64) harm {
	sum := harm{h.requests + times*o.requests, h.slow + times*o.slow, map[string]float64{}}
	maps.Copy(sum.consumers, h.consumers)
	for digest, n := range o.consumers {
		sum.consumers[digest] += times * n
	}
	return sum
}

// A victim is a consumer with its harmed requests.
type victim struct {
	Digest   string `json:"digest"`
	Requests uint64 `json:"requests"`
}

// victims returns the consumers, the worst hit first.
func (h harm) victims() (list []victim) {
	for digest, n := range h.consumers {
		if n = min(n, h.requests); n >= halfRequest {
			list = append(list, victim{digest, uint64(n + halfRequest)})
		}
	}
	slices.SortFunc(list, func(a, b victim) int {
		return cmp.Or(cmp.Compare(b.Requests, a.Requests), cmp.Compare(a.Digest, b.Digest))
	})
	return list
}
