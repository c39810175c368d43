package request

import (
	"context"

	"github.com/binnacle-project/binnacle/internal/paths/urlpattern"
)

type typesKey struct{}

// WithTypes returns a context for which Types returns types.
func WithTypes(ctx context.Context, types urlpattern.Types) context.Context {
	return context.WithValue(ctx, typesKey{}, types)
}

// Types returns the types of the claims and of the earlier fields that a call can use.
func Types(ctx context.Context) urlpattern.Types {
	if types, ok := ctx.Value(typesKey{}).(urlpattern.Types); ok {
		return types
	}
	if t := From(ctx); t != nil {
		return t.ParamTypes
	}
	return nil
}
