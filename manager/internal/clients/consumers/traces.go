package consumers

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/telemetry/traces/jaegerapi"
)

// ErrHidden is the error of a search by consumer in a context of WithoutNames.
var ErrHidden = errors.New("a search by consumer needs the role operator or the right consumers:read")

type hiddenKey struct{}

// WithoutNames returns a context in which Traces shows no consumers.
func WithoutNames(ctx context.Context) context.Context {
	return context.WithValue(ctx, hiddenKey{}, true)
}

// Traces is a trace store without the names of erased consumers. Stored traces never change.
type Traces struct {
	jaegerapi.Store
	Erased func(name string, at time.Time) bool
}

// Find implements jaegerapi.Store.
func (t Traces) Find(ctx context.Context, q jaegerapi.Query) (jaegerapi.Answer, error) {
	name, byName := q.Tags[usage.Attribute]
	if byName && ctx.Value(hiddenKey{}) != nil {
		return jaegerapi.Answer{}, jaegerapi.WithStatus(http.StatusForbidden, ErrHidden)
	}
	a, err := t.Store.Find(ctx, q)
	a.Traces = slices.DeleteFunc(a.Traces, func(td ptrace.Traces) bool { return !t.hide(ctx, td, name) && byName })
	return a, err
}

// ByID implements jaegerapi.Store.
func (t Traces) ByID(ctx context.Context, ids []pcommon.TraceID, start, end time.Time) (jaegerapi.Answer, error) {
	a, err := t.Store.ByID(ctx, ids, start, end)
	for _, td := range a.Traces {
		t.hide(ctx, td, "")
	}
	return a, err
}

// hide removes names from a trace, and reports whether sought is still in it.
func (t Traces) hide(ctx context.Context, td ptrace.Traces, sought string) (found bool) {
	for _, rs := range td.ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			for _, span := range ss.Spans().All() {
				name, ok := span.Attributes().Get(usage.Attribute)
				if ok && (ctx.Value(hiddenKey{}) != nil || t.Erased(name.Str(), span.StartTimestamp().AsTime())) {
					span.Attributes().Remove(usage.Attribute)
				} else if ok && name.Str() == sought {
					found = true
				}
			}
		}
	}
	return found
}
