// Package grouptraces limits a trace store to what the operator of some groups may see:
// the spans of those groups' nodes, and the spans of backends below them. It relies on
// package otlp, which lets no sender choose its group. The operator API decides who gets
// this view.
package grouptraces

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"math"
	"net/http"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
)

const (
	// defaultLimit is that of jaegerapi.Query.
	defaultLimit = 20
	// namesFrom is how many recent traces supply the names of services and operations.
	// The stores do not index names by group.
	namesFrom = 200
)

// Store is a jaegerapi.Store that shows the groups in the context of each call.
type Store struct{ All jaegerapi.Store }

type groupsKey struct{}

// WithGroups returns a context in which a Store shows the given groups.
func WithGroups(ctx context.Context, groups []binnacle.Group) context.Context {
	return context.WithValue(ctx, groupsKey{}, groups)
}

func groupsOf(ctx context.Context) []binnacle.Group {
	groups, _ := ctx.Value(groupsKey{}).([]binnacle.Group)
	return groups
}

// Find implements jaegerapi.Store. A span of a node must match the query, so a search
// reveals nothing about hidden spans.
func (s Store) Find(ctx context.Context, q jaegerapi.Query) (all jaegerapi.Answer, _ error) {
	for _, group := range groupsOf(ctx) {
		one := q
		one.OfGateways = true
		one.Tags = map[string]string{binnacle.AttrGroup: string(group)}
		maps.Copy(one.Tags, q.Tags)
		if one.Tags[binnacle.AttrGroup] != string(group) {
			continue
		}
		a, err := s.All.Find(ctx, one)
		if err != nil {
			return jaegerapi.Answer{}, err
		}
		all.StoppedAt = timerange.Later(all.StoppedAt, a.StoppedAt)
		all.Warnings = append(all.Warnings, a.Warnings...)
		all.Traces = newest(append(all.Traces, visible(ctx, a.Traces)...), min(cmp.Or(q.Limit, defaultLimit), jaegerapi.MaxTraces))
	}
	return all, nil
}

// ByID implements jaegerapi.Store.
func (s Store) ByID(ctx context.Context, ids []pcommon.TraceID, start, end time.Time) (jaegerapi.Answer, error) {
	a, err := s.All.ByID(ctx, ids, start, end)
	if err != nil {
		return jaegerapi.Answer{}, err
	}
	a.Traces = visible(ctx, a.Traces)
	return a, nil
}

// Services implements jaegerapi.Store.
func (s Store) Services(ctx context.Context) ([]string, error) {
	a, err := s.Find(ctx, jaegerapi.Query{Limit: namesFrom})
	names := map[string]bool{}
	for from := range spans(a.Traces...) {
		if from.group != "" {
			names[from.service] = true
		}
	}
	return slices.Sorted(maps.Keys(names)), err
}

// Operations implements jaegerapi.Store.
func (s Store) Operations(ctx context.Context, service string) ([]jaegerapi.Operation, error) {
	a, err := s.Find(ctx, jaegerapi.Query{Service: service, Limit: namesFrom})
	if err != nil {
		return nil, err
	}
	names := map[string]bool{}
	for from, span := range spans(a.Traces...) {
		if from.service == service {
			names[span.Name()] = true
		}
	}
	all, err := s.All.Operations(ctx, service)
	return slices.DeleteFunc(slices.Clone(all), func(op jaegerapi.Operation) bool { return !names[op.Name] }), err
}

// Dependencies implements jaegerapi.Store. It always fails.
func (Store) Dependencies(context.Context, time.Time, time.Time) ([]jaegerapi.Dependency, error) {
	return nil, jaegerapi.WithStatus(http.StatusForbidden, errors.New("the service graph covers all groups: it needs the role operator or the right traces:read"))
}

// visible removes the hidden spans in place, and then the empty traces.
func visible(ctx context.Context, traces []ptrace.Traces) []ptrace.Traces {
	return slices.DeleteFunc(traces, func(td ptrace.Traces) bool {
		keep := visibleSpans(td, groupsOf(ctx))
		td.ResourceSpans().RemoveIf(func(rs ptrace.ResourceSpans) bool {
			rs.ScopeSpans().RemoveIf(func(ss ptrace.ScopeSpans) bool {
				ss.Spans().RemoveIf(func(span ptrace.Span) bool { return !keep[span] })
				return ss.Spans().Len() == 0
			})
			return rs.ScopeSpans().Len() == 0
		})
		return td.SpanCount() == 0
	})
}

// visibleSpans walks down from the spans of the groups. It never walks up, because any
// client can attach a request to a foreign trace with a traceparent header.
func visibleSpans(td ptrace.Traces, groups []binnacle.Group) map[ptrace.Span]bool {
	var queue []ptrace.Span
	children := map[pcommon.SpanID][]ptrace.Span{}
	for from, span := range spans(td) {
		if parent := span.ParentSpanID(); from.group == "" && !parent.IsEmpty() {
			children[parent] = append(children[parent], span)
		} else if slices.Contains(groups, from.group) {
			queue = append(queue, span)
		}
	}
	keep := map[ptrace.Span]bool{}
	for len(queue) > 0 {
		span := queue[0]
		keep[span], queue = true, append(queue[1:], children[span.SpanID()]...)
		delete(children, span.SpanID())
	}
	return keep
}

// newest returns at most limit distinct traces, the newest first.
func newest(traces []ptrace.Traces, limit int) []ptrace.Traces {
	byID, starts := map[pcommon.TraceID]ptrace.Traces{}, map[ptrace.Traces]pcommon.Timestamp{}
	for _, td := range traces {
		starts[td] = math.MaxUint64
		for _, span := range spans(td) {
			byID[span.TraceID()], starts[td] = td, min(starts[td], span.StartTimestamp())
		}
	}
	traces = slices.SortedFunc(maps.Values(byID), func(a, b ptrace.Traces) int { return cmp.Compare(starts[b], starts[a]) })
	return traces[:min(len(traces), limit)]
}

// sender is the origin of a span. Only nodes have a group.
type sender struct {
	service string
	group   binnacle.Group
}

func spans(traces ...ptrace.Traces) iter.Seq2[sender, ptrace.Span] {
	return func(yield func(sender, ptrace.Span) bool) {
		for _, td := range traces {
			for _, rs := range td.ResourceSpans().All() {
				from := sender{attribute(rs, "service.name"), binnacle.Group(attribute(rs, binnacle.AttrGroup))}
				for _, ss := range rs.ScopeSpans().All() {
					for _, span := range ss.Spans().All() {
						if !yield(from, span) {
							return
						}
					}
				}
			}
		}
	}
}

func attribute(rs ptrace.ResourceSpans, key string) string {
	if v, ok := rs.Resource().Attributes().Get(key); ok {
		return v.AsString()
	}
	return ""
}
