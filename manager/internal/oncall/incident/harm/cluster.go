package harm

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// MaxSeparate is how many backends of a group may fail in one way and still have an incident each.
// More are likely to have one cause, such as DNS or the network.
const MaxSeparate = 3

// A Cluster holds the findings of one episode, in the order of ByWeight.
type Cluster []Finding

// Kind returns that of an incident which the finding leads.
func (f *Finding) Kind() api.IncidentKind {
	switch f.Symptom.Class {
	case Slow:
		return api.IncidentSlow
	case Missing:
		return api.IncidentNoTraffic
	}
	return api.IncidentFailing
}

// ByWeight puts failures first, and among equals those with more requests.
func ByWeight(a, b Finding) int {
	return cmp.Or(cmp.Compare(a.Rank(), b.Rank()), cmp.Compare(b.Harmed, a.Harmed), cmp.Compare(a.ID, b.ID))
}

// Rank is RankOf its kind.
func (f *Finding) Rank() int { return RankOf(f.Kind()) }

// RankOf orders the kinds of incidents, the worst first.
func RankOf(kind api.IncidentKind) int {
	return slices.Index([]api.IncidentKind{api.IncidentFailing, api.IncidentSlow, api.IncidentNoTraffic}, kind)
}

// what names a symptom. Backends that return an error status do not have that in common.
func (f *Finding) what() string {
	switch s := f.Symptom; {
	case s.Derived && s.Status != 0:
		return strconv.Itoa(s.Status)
	case s.Reason != "":
		return string(s.Reason)
	case s.Class == Slow || s.Class == Missing:
		return ""
	}
	return string(f.Symptom.Class)
}

// Name returns the key of an incident that begins with a finding. It does not tell a consumer.
func (f *Finding) Name() string {
	name := "group/" + string(f.Place.Group)
	switch p := f.Place; {
	case p.Revision != 0:
		name += "/revision/" + strconv.FormatUint(uint64(p.Revision), 10)
	case p.Consumer != "" && f.Rate == 0 && !f.Symptom.OfSharedLimit():
		name += "/consumer"
	case p.Node != "":
		name = "node/" + string(p.Node)
	case len(f.Backends) > 0 && len(f.Backends) <= MaxSeparate:
		name = "backend/" + string(slices.Min(Cluster{*f}.Backends()))
	case f.Symptom.Reason.Is(reason.IdentityProvider):
		name = f.what()
	case f.what() != "":
		name += "/" + f.what()
	}
	return string(f.Kind()) + "/" + name
}

// Within returns the part of a finding's harm that is at the endpoints that a function selects.
func (f *Finding) Within(selects func(Subject) bool) float64 {
	var r Ratio
	for _, e := range f.Endpoints {
		r.Requests += e.Harmed
		if selects(e.Subject) {
			r.Harmed += e.Harmed
		}
	}
	return r.Share()
}

// At returns that part as a finding.
func (f Finding) At(selects func(Subject) bool) Finding {
	part := f.Within(selects)
	f.Endpoints = slices.DeleteFunc(slices.Clone(f.Endpoints), func(h Hit) bool { return !selects(h.Subject) })
	f.Harmed *= part
	f.Reach *= part
	f.Consumers = Sum{}.And(Sum{Consumers: f.Consumers}, part).Consumers
	return f
}

// Lead returns the finding that gives the incident its sentence. A consumer that is locked out
// explains the rejections that its requests have become.
func (c Cluster) Lead() *Finding {
	// The missing requests must account for most of the rejections.
	const minSilentShare = 0.6

	var silent float64
	for _, f := range c {
		if f.Rate > 0 && f.Symptom == c[0].Symptom {
			silent += f.Harmed
		}
	}
	if silent >= minSilentShare*c[0].Harmed {
		if i := slices.IndexFunc(c, func(f Finding) bool { return f.Rate > 0 && f.Symptom == c[0].Symptom }); i >= 0 {
			return &c[i]
		}
	}
	return &c[0]
}

// Deciding returns the findings that are like the lead. They give an incident its figures.
func (c Cluster) Deciding() Cluster {
	lead := c.Lead()
	return slices.DeleteFunc(slices.Clone(c), func(f Finding) bool { return f.Kind() != lead.Kind() || f.Rate > 0 != (lead.Rate > 0) })
}

// Share returns the part of the requests to the harmed endpoints that the findings harm together.
func (c Cluster) Share() float64 {
	var harmed float64
	requests := map[Subject]float64{}
	for _, f := range c {
		for _, e := range f.Endpoints {
			at := e.And(Subject{Node: f.Place.Node, Consumer: f.Place.Consumer})
			harmed += f.EndpointShare * e.Requests
			requests[at] = max(requests[at], e.Requests)
		}
	}
	all := Ratio{Harmed: harmed}
	for _, n := range requests {
		all.Requests += n
	}
	return cmp.Or(all.Share(), c[0].EndpointShare)
}

// Reach returns the part of a group's requests that the findings harm. Silences and their rejections count once.
func (c Cluster) Reach() (sum float64) {
	for _, f := range c.Deciding() {
		sum += f.Reach
	}
	return sum
}

// Endpoints returns the harmed ones, the worst first.
func (c Cluster) Endpoints() []Subject {
	return distinct(c, func(f Finding) []Hit { return f.Endpoints }, func(h Hit) Subject { return h.Subject })
}

// Backends returns the backends that are to blame. If consumers are the cause, or may be, that is at most the one that
// all findings share, with all its hosts.
func (c Cluster) Backends() []binnacle.BackendID {
	list := distinct(c, func(f Finding) []Hit { return f.Backends }, func(h Hit) binnacle.BackendID { return h.Backend })
	// The hosts of one backend are called by the same endpoints.
	isApart := func(f Finding) bool {
		return len(f.Backends) == 0 || (len(list) > 1 && len(Union(f.Callees, list)) > len(f.Callees))
	}
	shared := len(list) > 0 && !slices.ContainsFunc(c, isApart)
	if !shared && ((c[0].Symptom.Class == Rejected && len(c) > 1) || Places(c, func(s Subject) string { return s.Consumer }) != nil) {
		return nil
	}
	return list
}

// Places returns one field of the places, if all have it.
func Places[T comparable](c Cluster, field func(Subject) T) []T {
	var none T
	if slices.ContainsFunc(c, func(f Finding) bool { return field(f.Place) == none }) {
		return nil
	}
	return distinct(c, func(f Finding) []Subject { return []Subject{f.Place} }, field)
}

// Groups returns those of the places.
func (c Cluster) Groups() []binnacle.Group {
	return distinct(c, func(f Finding) []Subject { return []Subject{f.Place} }, func(s Subject) binnacle.Group { return s.Group })
}

// Nodes returns the affected nodes if the others are not affected.
func (c Cluster) Nodes() []binnacle.NodeID {
	if slices.ContainsFunc(c, func(f Finding) bool {
		return f.Place.Node == "" && !f.Confined && (f.Place.Revision == 0 || len(f.Nodes) > MaxNamed)
	}) {
		return nil
	}
	return slices.Sorted(slices.Values(distinct(c, func(f Finding) []Hit {
		if f.Place.Node != "" {
			return []Hit{{Subject: f.Place}}
		}
		return f.Nodes
	}, func(h Hit) binnacle.NodeID { return h.Node })))
}

// MayShareAgent reports whether a user agent would be a smaller explanation. One consumer is smaller still,
// and a user agent has no part in what happens on some nodes.
func (c Cluster) MayShareAgent() bool {
	c = c.Deciding()
	return c[0].Rate == 0 && len(c.Nodes()) == 0 && len(Places(c, func(s Subject) string { return s.Consumer })) != 1
}

// Causes returns what a record holds of the findings.
func (c Cluster) Causes() (list []Cause) {
	for _, f := range c[:min(len(c), MaxSaved)] {
		list = append(list, f.Cause)
	}
	return list
}

// distinct returns one field of the items of all findings in order, each value once.
func distinct[I any, T comparable](c Cluster, items func(Finding) []I, field func(I) T) (list []T) {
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

// Union returns a with those items of b that it lacks.
func Union[T comparable](a, b []T) []T {
	for _, v := range b {
		if !slices.Contains(a, v) {
			a = append(slices.Clip(a), v)
		}
	}
	return a
}

// Has reports whether the cluster has a finding of the same cause.
func (c Cluster) Has(f *Finding) bool {
	return slices.ContainsFunc(c, func(old Finding) bool { return old.ID == f.ID })
}

// MaxSaved bounds the causes in a record. After a restart, the others are found again.
const MaxSaved = 20
