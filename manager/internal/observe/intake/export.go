package intake

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/identity"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// hostAttributes name the place where a process runs, the most telling one first.
//
// Source: OpenTelemetry semantic conventions, "Resource".
var hostAttributes = []string{"k8s.pod.name", "host.name", "container.id", "host.id"}

// A resource is the identity that a sender states. Its hashes are stored, so they must not change.
type resource struct {
	Service uint64 `json:"service"`
	// Attributes has the hash of each attribute but the instance ID, in order.
	Attributes []uint64 `json:"attributes"`
	Host       string   `json:"host,omitempty"`
	// Environment is empty if it names none, or was stored by a version up to 0.9.
	Environment string `json:"environment,omitempty"`
	// Namespace is empty if it names none, or has not exported since version 0.10.
	Namespace string `json:"namespace,omitempty"`
}

func resourceOf(attrs wire.Attrs) resource {
	service, _ := attrs.Get(attrService)
	r := resource{Service: xxhash.Sum64String(service.View()), Host: meaning.Text(attrs, hostAttributes...)}
	r.Environment = meaning.Text(attrs, dialect.EnvironmentAttributes...)
	r.Namespace = meaning.Text(attrs, identity.AttrNamespace)
	r.Attributes = make([]uint64, 0, len(attrs))
	for _, a := range attrs {
		if a.Key != attrInstance {
			r.Attributes = append(r.Attributes, mix(xxhash.Sum64String(a.Key), xxhash.Sum64String(a.Value.View())))
		}
	}
	slices.Sort(r.Attributes)
	return r
}

// mix combines two hashes in a way that depends on their order.
func mix(a, b uint64) uint64 {
	const prime = 1099511628211 // of FNV
	return a*prime + b
}

func (r *resource) hash() (h uint64) {
	for _, a := range r.Attributes {
		h = mix(h, a)
	}
	return h
}

// isNested reports whether one of two resources has all attributes of the other. A Collector can begin to add
// some while a process runs.
func (r *resource) isNested(other *resource) bool {
	few, many := r.Attributes, other.Attributes
	if len(few) > len(many) {
		few, many = many, few
	}
	return !slices.ContainsFunc(few, func(a uint64) bool {
		_, found := slices.BinarySearch(many, a)
		return !found
	})
}

// isElsewhere reports whether two resources name different environments or namespaces. One without any may have gained it.
func (r *resource) isElsewhere(other *resource) bool {
	differ := func(a, b string) bool { return a != "" && b != "" && a != b }
	return differ(r.Environment, other.Environment) || differ(r.Namespace, other.Namespace)
}

// shared counts the attributes that two resources have in common.
func (r *resource) shared(other *resource) (n int) {
	for _, a := range r.Attributes {
		if _, found := slices.BinarySearch(other.Attributes, a); found {
			n++
		}
	}
	return n
}

// An export is the part of a request that one process has sent. Its times are in Unix ns, by the sender's clock.
type export struct {
	*wire.Resource
	resource resource
	// time is that of its first point, and start the earliest start time that is known, or 0.
	time, start int64
	// hasStableStart says that start is that of a cumulative point.
	hasStableStart bool
}

func exportOf(res *wire.Resource) *export {
	x := &export{Resource: res, resource: resourceOf(res.Attrs)}
	for i := range res.Metrics {
		m := &res.Metrics[i]
		for j := range m.Points {
			p := &m.Points[j]
			x.time = cmp.Or(x.time, int64(p.Time))
			if p.Start != 0 && p.Start < p.Time && m.Type != wire.Gauge {
				x.start = min(cmp.Or(x.start, int64(p.Start)), int64(p.Start))
				x.hasStableStart = x.hasStableStart || m.Temporality == wire.Cumulative
			}
		}
	}
	return x
}

// starts yields the start times of the cumulative points. It leaves out most repetitions.
func (x *export) starts() iter.Seq[int64] {
	return func(yield func(int64) bool) {
		var previous uint64
		for i := range x.Metrics {
			m := &x.Metrics[i]
			for j := 0; j < len(m.Points) && m.Temporality == wire.Cumulative; j++ {
				start := m.Points[j].Start
				if start != 0 && start != previous && !yield(int64(start)) {
					return
				}
				previous = start
			}
		}
	}
}

// deltaTimes yields the start and the end of each metric's delta. The next delta of a process starts at that end.
func (x *export) deltaTimes() iter.Seq[int64] {
	return func(yield func(int64) bool) {
		for i := range x.Metrics {
			m := &x.Metrics[i]
			if m.Temporality != wire.Delta || len(m.Points) == 0 || m.Points[0].Start == 0 {
				continue
			}
			if !yield(int64(m.Points[0].Start)) || !yield(int64(m.Points[0].Time)) {
				return
			}
		}
	}
}

// hasExactStart reports whether the sender is a product whose start times never move.
func (x *export) hasExactStart() bool { return meaning.DialectOf(x.Resource) != dialect.Conventions }

// A sighting is the first point of a metric in an export.
type sighting struct {
	time   int64
	stream uint64 // the hash of its attributes
}

func metricHash(m *wire.Metric) uint64 {
	return mix(xxhash.Sum64String(m.Scope), xxhash.Sum64String(m.Name))
}

func sightingOf(p *wire.Point) sighting { return sighting{int64(p.Time), xxhash.Sum64(p.Key)} }

// contradicts reports whether x cannot be a part of the export in which some metrics were sighted. Parts of one
// metric have the same time, and different streams.
func (x *export) contradicts(sighted map[uint64]sighting) bool {
	for i := range x.Metrics {
		m := &x.Metrics[i]
		earlier, found := sighted[metricHash(m)]
		if found && slices.ContainsFunc(m.Points, func(p wire.Point) bool {
			s := sightingOf(&p)
			return s.time != earlier.time || s.stream == earlier.stream
		}) {
			return true
		}
	}
	return false
}

func apart(a, b int64) time.Duration { return time.Duration(a - b).Abs() }
