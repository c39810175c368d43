package block

import (
	"math"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// Query selects the spans that meet all its conditions. A zero field is no condition.
type Query struct {
	Service, Operation string
	ExcludeService     string
	// Tags are attributes of the span or its resource, or derivedTags, as text.
	Tags map[string]string
	// Start and End bound the span's start. They must fit into Unix nanoseconds.
	Start, End               time.Time
	MinDuration, MaxDuration time.Duration
}

// Matcher is a compiled Query. It is safe for concurrent use.
type Matcher struct {
	service, operation       string
	excludeService           string
	tags                     map[string]string
	terms                    []uint64 // index terms that every matching row has
	start, end               uint64   // Unix nanoseconds, inclusive
	minDuration, maxDuration uint64   // nanoseconds, inclusive
}

// NewMatcher compiles q.
func NewMatcher(q Query) *Matcher {
	m := &Matcher{
		service: q.Service, excludeService: q.ExcludeService, operation: q.Operation, tags: q.Tags,
		end: math.MaxUint64, maxDuration: math.MaxUint64,
	}
	if !q.Start.IsZero() {
		m.start = uint64(max(q.Start.UnixNano(), 0))
	}
	if !q.End.IsZero() {
		m.end = uint64(max(q.End.UnixNano(), 0))
	}
	if q.MinDuration > 0 {
		m.minDuration = uint64(q.MinDuration)
	}
	if q.MaxDuration > 0 {
		m.maxDuration = uint64(q.MaxDuration)
	}
	if q.Service != "" {
		if q.Operation != "" {
			m.terms = append(m.terms, operationTerm(q.Service, q.Operation))
		} else {
			m.terms = append(m.terms, serviceTerm(q.Service))
		}
	}
	for k, v := range q.Tags {
		// A derived tag with an empty value is not indexed.
		if _, derived := derivedTags[k]; !derived || v != "" {
			m.terms = append(m.terms, tagHashOf(k, v))
		}
	}
	return m
}

// derivedTags computes the tags that Jaeger shows for OTLP's span fields.
var derivedTags = map[string]func(*Block, *span) string{
	"error": func(_ *Block, s *span) string {
		if ptrace.StatusCode(s.status) == ptrace.StatusCodeError {
			return "true"
		}
		return "false"
	},
	"span.kind":               func(_ *Block, s *span) string { return kindName(s.kind) },
	"otel.status_code":        func(_ *Block, s *span) string { return strings.ToUpper(ptrace.StatusCode(s.status).String()) },
	"otel.status_description": func(b *Block, s *span) string { return b.strs.list[s.message] },
	"otel.scope.name":         func(b *Block, s *span) string { return b.strs.list[b.scopes[s.scope].name] },
	"otel.scope.version":      func(b *Block, s *span) string { return b.strs.list[b.scopes[s.scope].version] },
}

// Starts returns the range in which matching spans start, in Unix nanoseconds.
func (m *Matcher) Starts() (first, last uint64) { return m.start, m.end }

// Terms returns the index terms that every matching span has.
func (m *Matcher) Terms() []uint64 { return m.terms }

// LimitsDuration reports whether Index.Durations can rule out any rows.
func (m *Matcher) LimitsDuration() bool {
	return durationClass(m.minDuration) > 0 || durationClass(m.maxDuration) < math.MaxUint8
}

// Candidates returns all rows of a block if its summary has an operation that
// may match, and none otherwise. For a malformed summary it returns an error and
// a set that rules out nothing.
func (m *Matcher) Candidates(summary []byte) (RowSet, error) {
	s := readSummary(summary)
	if s.r.Err != nil {
		return RowSet{n: maxPacked}, s.r.Err
	}
	if !m.matchesSummary(&s) {
		return RowSet{}, nil
	}
	return RowSet{n: s.spans}, nil
}

// Overlaps reports whether a span that starts in the given range may match.
func (m *Matcher) Overlaps(minStart, maxStart uint64) bool {
	return minStart <= m.end && maxStart >= m.start
}

func (m *Matcher) matchesService(name string) bool {
	return (m.service == "" || name == m.service) && (m.excludeService == "" || name != m.excludeService)
}

// matchesSummary reports whether any operation in a summary may match.
func (m *Matcher) matchesSummary(s *summaryReader) bool {
	if !s.complete {
		return true
	}
	for s.next() {
		if m.matchesService(string(s.service)) &&
			(m.operation == "" || m.operation == string(s.name)) &&
			s.op.maxDuration >= m.minDuration && s.op.minDuration <= m.maxDuration {
			return true
		}
	}
	return s.r.Err != nil // a malformed summary rules out nothing
}

// Search calls found with the trace ID and start of each matching span.
func (b *Block) Search(m *Matcher, found func(id pcommon.TraceID, start uint64)) {
	bm := blockMatcher{Matcher: m, b: b}
	if !bm.resolve() {
		return
	}
	for i := range b.spans {
		if s := &b.spans[i]; bm.span(s) {
			found(b.traces[s.trace], s.start)
		}
	}
}

// blockMatcher is a matcher with its strings resolved to a block's numbers.
type blockMatcher struct {
	*Matcher
	b         *Block
	resources []bool // of the service
	name      uint32
}

// resolve looks up the service and the operation. It returns false if the block
// lacks either.
func (m *blockMatcher) resolve() bool {
	if m.operation != "" {
		n, ok := m.b.strs.find(m.operation)
		if !ok {
			return false
		}
		m.name = n
	}
	if m.service != "" || m.excludeService != "" {
		any := false
		m.resources = make([]bool, len(m.b.resources))
		for i, r := range m.b.resources {
			m.resources[i] = m.matchesService(m.b.strs.list[r.service])
			any = any || m.resources[i]
		}
		return any
	}
	return true
}

func (m *blockMatcher) span(s *span) bool { return m.fields(s) && m.allTags(s) }

// fields reports whether a span meets all conditions except the tags.
func (m *blockMatcher) fields(s *span) bool {
	d := s.duration()
	return s.start >= m.start && s.start <= m.end &&
		d >= m.minDuration && d <= m.maxDuration &&
		(m.operation == "" || s.name == m.name) &&
		(m.resources == nil || m.resources[s.resource])
}

func (m *blockMatcher) allTags(s *span) bool {
	for k, v := range m.tags {
		if derived, ok := derivedTags[k]; ok {
			if derived(m.b, s) == v {
				continue
			}
		}
		if !m.b.hasTag(s.attrs, k, v) && !m.b.hasTag(m.b.resources[s.resource].attrs, k, v) {
			return false
		}
	}
	return true
}
