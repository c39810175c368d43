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
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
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
	// UserAttribute is that of the header with reported users, or "". Spans have a name there if they are older
	// than that setting, or have reached a remote engine by another way.
	UserAttribute string
}

// Find implements jaegerapi.Store.
func (t Traces) Find(ctx context.Context, q jaegerapi.Query) (jaegerapi.Answer, error) {
	var sought []string
	for _, key := range t.keys() {
		if _, isSought := q.Tags[key]; isSought {
			sought = append(sought, key)
		}
	}
	if len(sought) > 0 && ctx.Value(hiddenKey{}) != nil {
		return jaegerapi.Answer{}, jaegerapi.WithStatus(http.StatusForbidden, ErrHidden)
	}
	a, err := t.Store.Find(ctx, q)
	a.Traces = slices.DeleteFunc(a.Traces, func(td ptrace.Traces) bool {
		left := t.hide(ctx, td)
		return slices.ContainsFunc(sought, func(key string) bool { return !slices.Contains(left, tag{key, q.Tags[key]}) })
	})
	return a, err
}

// keys returns the attributes that can have a name.
func (t Traces) keys() []string {
	if t.UserAttribute == "" {
		return []string{usage.Attribute}
	}
	return []string{usage.Attribute, t.UserAttribute}
}

// ByID implements jaegerapi.Store.
func (t Traces) ByID(ctx context.Context, ids []pcommon.TraceID, start, end time.Time) (jaegerapi.Answer, error) {
	a, err := t.Store.ByID(ctx, ids, start, end)
	for _, td := range a.Traces {
		t.hide(ctx, td)
	}
	return a, err
}

// A tag is an attribute as a search has it.
type tag struct{ key, value string }

// hide removes names from a trace, and returns those that are still in it.
func (t Traces) hide(ctx context.Context, td ptrace.Traces) (left []tag) {
	keys := t.keys()
	for _, rs := range td.ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			for _, span := range ss.Spans().All() {
				for _, key := range keys {
					value, ok := span.Attributes().Get(key)
					if ok && (ctx.Value(hiddenKey{}) != nil || t.isErased(value, span.StartTimestamp().AsTime())) {
						span.Attributes().Remove(key)
					} else if ok {
						left = append(left, tag{key, value.AsString()})
					}
				}
			}
		}
	}
	return left
}

// isErased reports whether a name, or any of the values of a header, has been erased for some time.
func (t Traces) isErased(value pcommon.Value, at time.Time) bool {
	if value.Type() != pcommon.ValueTypeSlice {
		return t.Erased(value.Str(), at)
	}
	for _, one := range value.Slice().All() {
		if t.Erased(usage.NameOf(one.Str()), at) {
			return true
		}
	}
	return false
}
