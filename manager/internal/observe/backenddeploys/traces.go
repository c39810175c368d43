package backenddeploys

import (
	"encoding/binary"
	"hash/maphash"
	"slices"
	"strings"
	"sync"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/conventions"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/identity"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/internal/observe/origin"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// A backend need not say in which environment it runs, and staging often runs the version that production gets next.
// So each span of a backend is joined with the gateway's span of the same trace, which has the group.

const (
	// tableSize is the number of requests that are remembered. A later one can take the place of any.
	tableSize = 1 << 14
	// perExport bounds the spans that are taken from one export of a backend. maxWaitingOfOne bounds those that wait
	// of one backend, and maxWaiting those of all.
	perExport, maxWaitingOfOne, maxWaiting = 32, 1 << 10, 1 << 13
	// waitFor is how long a span of a backend waits for that of the gateway.
	waitFor = 45 * time.Second
	// maxPlaces bounds the endpoints that the requests share.
	maxPlaces = 1 << 13
	// maxVersionBytes bounds a version.
	maxVersionBytes = 100
)

// Traces finds the versions that requests reach. Its zero value is ready to use, and it is safe for concurrent use.
type Traces struct {
	mu sync.Mutex // guards what follows
	// requests is nil until a backend has sent a span, so that gateways alone cost nothing.
	requests []request
	places   map[place]*place
	waiting  []visit
	// waitingOf counts them by their services.
	waitingOf map[identity.Service]int
}

// A place is an endpoint, as the spans of a group spell it.
type place struct {
	group         binnacle.Group
	environment   string
	method, route string
}

// A span has what the join needs. Its times are Unix ns.
type span struct {
	trace      uint64
	start, end uint64
}

// A request is the server span of a gateway.
type request struct {
	span
	place     *place
	hasCaller bool
}

// A visit is a server span of a backend.
type visit struct {
	span
	process *process
	arrived time.Time
}

type process struct {
	service identity.Service
	version string
	// id is a hash of its resource. Processes that do not name themselves share it.
	id uint64
}

// A sighting is a request that has reached a process.
type sighting struct {
	process
	// group and environment are those of the gateway.
	group       binnacle.Group
	environment string
	// endpoint is empty if the gateway names none.
	endpoint string
	// at is by the gateway's clock, as the times of incidents are.
	at time.Time
}

func spanOf(s *wire.Span) span {
	// Some tracers begin an ID with the time, and others fill only its second half.
	trace := binary.BigEndian.Uint64(s.TraceID[:8]) ^ binary.BigEndian.Uint64(s.TraceID[8:])
	return span{trace, s.Start, s.End}
}

// Observe takes the spans of a resource, with the role and the group of its sender. It keeps no reference to res.
func (t *Traces) Observe(res *wire.ResourceSpans, role dialect.Role, g binnacle.Group) {
	switch {
	case role == dialect.Service:
		t.observeBackend(res)
	case !dialect.IsProxy(g): // The gateway behind a proxy has the same trace.
		t.observeGateway(res, g)
	}
}

func (t *Traces) observeGateway(res *wire.ResourceSpans, g binnacle.Group) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.requests == nil {
		return
	}
	environment := meaning.Text(res.Attrs, dialect.EnvironmentAttributes...)
	for _, scope := range res.Scopes {
		for i := range scope.Spans {
			if s := &scope.Spans[i]; s.Kind == int32(ptrace.SpanKindServer) {
				r := request{spanOf(s), t.placeLocked(s, g, environment), s.Parent != [8]byte{}}
				t.requests[r.trace%tableSize] = r
			}
		}
	}
}

func (t *Traces) placeLocked(s *wire.Span, g binnacle.Group, environment string) *place {
	p := place{g, environment, meaning.Text(s.Attrs, conventions.Method...), meaning.Text(s.Attrs, conventions.Route...)}
	if known := t.places[p]; known != nil {
		return known
	}
	if t.places == nil || len(t.places) >= maxPlaces {
		t.places = map[place]*place{}
	}
	kept := &place{g, environment, strings.Clone(p.method), strings.Clone(p.route)}
	t.places[*kept] = kept
	return kept
}

func (t *Traces) observeBackend(res *wire.ResourceSpans) {
	p := processOf(res.Attrs)
	if !p.service.IsNamed() || p.service.Name == binnacle.ServiceManager {
		return
	}
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.requests == nil {
		t.requests = make([]request, tableSize)
		t.waitingOf = map[identity.Service]int{}
	}
	limit := min(len(t.waiting)+min(perExport, maxWaitingOfOne-t.waitingOf[p.service]), maxWaiting)
	for _, scope := range res.Scopes {
		for i := 0; i < len(scope.Spans) && len(t.waiting) < limit; i++ {
			s := &scope.Spans[i]
			if s.Kind == int32(ptrace.SpanKindServer) && s.Parent != [8]byte{} {
				t.waiting = append(t.waiting, visit{spanOf(s), p, now})
				t.waitingOf[p.service]++
			}
		}
	}
}

var processSeed = maphash.MakeSeed()

func processOf(attrs wire.Attrs) *process {
	var h maphash.Hash
	h.SetSeed(processSeed)
	for _, key := range []string{"service.instance.id", "k8s.pod.name", "container.id", "host.name", "process.pid"} {
		if v, ok := attrs.Get(key); ok {
			h.WriteString(v.String())
		}
	}
	version := words.Clip(binnacle.Line(strings.TrimSpace(meaning.Text(attrs, "service.version"))), maxVersionBytes)
	return &process{origin.BackendOf(meaning.ServiceOf(attrs), ""), strings.Clone(version), h.Sum64()}
}

// take returns the sightings since its last call, the oldest first.
func (t *Traces) take(now time.Time) (found []sighting) {
	t.mu.Lock()
	defer t.mu.Unlock()
	isCrowded := len(t.waiting) > maxWaiting/2
	t.waiting = slices.DeleteFunc(t.waiting, func(v visit) bool {
		r := t.requests[v.trace%tableSize]
		if r.place == nil || r.trace != v.trace {
			patience := waitFor
			if isCrowded || t.waitingOf[v.process.service] > maxWaitingOfOne/2 {
				patience /= 4 // Spans that no gateway has caused must leave room for the others.
			}
			return now.Sub(v.arrived) > patience
		}
		if r.leadsTo(v.span) {
			at := time.Unix(0, int64(min(r.start, uint64(now.UnixNano())))).UTC()
			one := sighting{*v.process, r.place.group, r.place.environment, r.place.endpoint(), at}
			if one.service.Environment == "" {
				one.service = origin.BackendOf(one.service, one.environment)
			}
			found = append(found, one)
		}
		return true
	})
	clear(t.waitingOf)
	for _, v := range t.waiting {
		t.waitingOf[v.process.service]++
	}
	slices.SortStableFunc(found, func(a, b sighting) int { return a.at.Compare(b.at) })
	return found
}

// leadsTo reports whether a span of the same trace lies behind the gateway. If the trace began before the gateway, it
// also has the spans of the callers.
func (r request) leadsTo(s span) bool {
	const clockSkew = uint64(time.Second)

	encloses := s.start < r.start && s.end > r.end
	isMeanwhile := s.start+clockSkew >= r.start && s.start <= r.end+clockSkew
	return !r.hasCaller || (isMeanwhile && !encloses)
}

func (p *place) endpoint() string {
	template := route.Template(p.route)
	if template == "" {
		return ""
	}
	return filter.Endpoint{Method: tally.Method(p.method), Route: template}.String()
}
