package jaegerapi

import (
	"context"
	"maps"
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/internal/counts/identity"
)

// A qualifying store also takes a service as NAMESPACE/NAME, which is how the label job has it. A name alone selects
// all namespaces.
type qualifying struct{ Store }

// serviceOf returns the service that a caller means. A name with a slash that spans state is not qualified.
func (s qualifying) serviceOf(ctx context.Context, text string) (identity.Service, error) {
	of, isQualified := identity.ParseQualified(text)
	if !isQualified {
		return identity.Service{Name: text}, nil
	}
	stated, err := s.Services(ctx)
	if slices.Contains(stated, text) {
		of = identity.Service{Name: text}
	}
	return of, err
}

// Operations implements Store. It has those of all namespaces.
func (s qualifying) Operations(ctx context.Context, service string) ([]Operation, error) {
	of, err := s.serviceOf(ctx, service)
	if err != nil {
		return nil, err
	}
	return s.Store.Operations(ctx, of.Name)
}

// Find implements Store.
func (s qualifying) Find(ctx context.Context, q Query) (Answer, error) {
	of, err := s.serviceOf(ctx, q.Service)
	if err != nil {
		return Answer{}, err
	}
	lacksNamespace := of.Namespace == "" && of.Name != q.Service
	q.Service = of.Name
	if of.Namespace != "" {
		tags := map[string]string{identity.AttrNamespace: of.Namespace}
		maps.Copy(tags, q.Tags)
		q.Tags = tags
	}
	found, err := s.Store.Find(ctx, q)
	if lacksNamespace { // No store searches for the lack of an attribute.
		all := len(found.Traces)
		found.Traces = slices.DeleteFunc(found.Traces, func(td ptrace.Traces) bool { return !hasService(td, of) })
		if len(found.Traces) < all {
			found.Warnings = append(found.Warnings, "traces of other namespaces were left out after the limit: older ones may be missing")
		}
	}
	return found, err
}

// hasService reports whether a trace has spans with the name and the namespace of a service.
func hasService(td ptrace.Traces, of identity.Service) bool {
	for _, rs := range td.ResourceSpans().All() {
		if identity.Of(rs.Resource().Attributes()).Qualified() == of.Qualified() {
			return true
		}
	}
	return false
}
