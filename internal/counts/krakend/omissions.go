package krakend

import (
	"bytes"
	"slices"
	"strings"
	"sync"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/internal/counts/conventions"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// A backend that a condition leaves out has the same metrics as one behind an open circuit breaker. Only the
// error in the spans tells them apart, so this file takes that from the spans to the counts.

const (
	// AttributeOmitted marks a served request that lacks a backend on purpose.
	AttributeOmitted = "binnacle.omitted"
	// ByCondition is its value if a condition has left that backend out.
	ByCondition = "condition"
	// withoutHosts is its value if the endpoint has only static data.
	withoutHosts = "no_hosts"

	// ConditionMemory is how long an endpoint is taken to have a condition after its last span with one.
	ConditionMemory = 24 * time.Hour
	// verdictMemory is how long the verdicts on single requests are kept. It covers two exports with the longest usual interval.
	verdictMemory = 2 * time.Minute
)

// Parts of the errors of krakend-cel and of Lura's load balancer.
const (
	errorOfCondition = "request aborted by evaluator"
	errorOfNoHosts   = "no hosts available"
)

// withoutConditions returns the lines of an error that are not those of a condition. A merge has a line for each backend.
func withoutConditions(err string) string {
	if !strings.Contains(err, errorOfCondition) {
		return err
	}
	isCondition := func(line string) bool { return strings.Contains(line, errorOfCondition) }
	return strings.Join(slices.DeleteFunc(strings.Split(err, "\n"), isCondition), "\n")
}

// Omissions knows why the responses of an endpoint have lacked a part. Its zero value is ready to use, and it is
// safe for concurrent use.
type Omissions struct {
	mu        sync.Mutex
	endpoints memory[serviceEndpoint, *verdicts]
}

type serviceEndpoint struct {
	service string
	endpoint
}

// verdicts has what the spans of one endpoint have shown.
type verdicts struct {
	lastCondition time.Time
	// seconds is in the order of arrival.
	seconds []secondsVerdicts
}

// secondsVerdicts counts the incomplete responses that have ended in one second.
type secondsVerdicts struct {
	at time.Time
	sample
}

// A sample counts traced responses that a condition, or a failure, has left incomplete.
type sample struct{ conditional, failed uint64 }

// Observe takes the translated spans of a resource.
func (o *Omissions) Observe(res *wire.ResourceSpans) {
	for _, scope := range res.Scopes {
		if dialect.OfScope(scope.Name) != dialect.KrakenD {
			continue
		}
		for i := range scope.Spans {
			if s := &scope.Spans[i]; s.Kind == int32(ptrace.SpanKindServer) && mayLackPart(s) {
				o.observe(res.Names().Service, s)
			}
		}
	}
}

// mayLackPart spares most spans the reading of their attributes.
func mayLackPart(s *wire.Span) bool {
	return bytes.Contains(s.Attrs, []byte(AttributeOmitted)) || bytes.Contains(s.Attrs, []byte(reason.Incomplete))
}

func (o *Omissions) observe(service string, s *wire.Span) {
	textOf := func(name string) string {
		v, _ := s.Attrs.Get(name)
		return v.View()
	}
	isConditional := textOf(AttributeOmitted) == ByCondition
	if isConditional || textOf(reason.Attribute) == string(reason.Incomplete) {
		ended := time.Unix(0, int64(s.End))
		o.Add(service, textOf(conventions.Method.Current()), textOf(conventions.Route.Current()), ended, isConditional)
	}
}

// Add notes a response that has lacked a part, because of a condition or else of a failure.
func (o *Omissions) Add(service, method, path string, ended time.Time, isConditional bool) {
	const maxSeconds = int(verdictMemory / time.Second)

	key := serviceEndpoint{keep(service), endpoint{keep(tally.Method(method)), route.Template(keep(path))}}
	second := ended.Truncate(time.Second)
	o.mu.Lock()
	defer o.mu.Unlock()
	v := o.endpoints.get(key)
	if v == nil {
		v = new(verdicts)
	}
	o.endpoints.put(key, v)
	i := slices.IndexFunc(v.seconds, func(s secondsVerdicts) bool { return s.at.Equal(second) })
	if i < 0 {
		v.seconds = slices.Delete(v.seconds, 0, max(0, len(v.seconds)+1-maxSeconds))
		i = len(v.seconds)
		v.seconds = append(v.seconds, secondsVerdicts{at: second})
	}
	if !isConditional {
		v.seconds[i].failed++
		return
	}
	v.seconds[i].conditional++
	if ended.After(v.lastCondition) {
		v.lastCondition = ended
	}
}

// Evidence is what the spans show of the incomplete responses in one export.
type Evidence struct {
	hasCondition bool
	sample
	// failedInTime is sample.failed, unless that is of an earlier time.
	failedInTime uint64
}

// Of returns the evidence for an endpoint and a time. If no span is of that time, the latest ones stand in. o may be nil.
func (o *Omissions) Of(service, method, path string, since, until time.Time) (e Evidence) {
	if o == nil {
		return e
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	v := o.endpoints.get(serviceEndpoint{service, endpoint{method, path}})
	if v == nil {
		return e
	}
	e.hasCondition = until.Sub(v.lastCondition) < ConditionMemory
	var latest secondsVerdicts
	for _, s := range v.seconds {
		if s.at.After(until) {
			continue
		}
		if !s.at.Before(since) {
			e.conditional += s.conditional
			e.failed += s.failed
		}
		if s.at.After(latest.at) {
			latest = s
		}
	}
	e.failedInTime = e.failed
	if e.sample == (sample{}) && until.Sub(latest.at) < verdictMemory {
		e.sample = latest.sample
	}
	return e
}
