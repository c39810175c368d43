package feature

import (
	"context"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/manager/access"
)

// Call is the state of one request, which travels in its context. The guard and the handler add
// to it what the audit log will say.
type Call struct {
	Caller        access.Principal
	Refused       string // why, if the status does not say so
	Unchanged     bool   // keeps a dry run or a repetition out of the audit log
	Before, After map[string]string

	// Versions is nil unless the route is Versioned.
	Versions Versions

	// Managers returns those of the group, for Require. It is nil outside a route.
	Managers func() []api.Manager

	// Selection and Services are read by Selected and Services.
	Selection Selection
	Services  func() services.Directory

	// Searches is shared by all calls, and holds a token for each running Search.
	Searches chan struct{}
}

// Refuse notes why a login failed, whose response leads back to the form. err may be nil.
func (c *Call) Refuse(err error) {
	if err != nil {
		c.Refused = err.Error()
	}
}

type callKey struct{}

// WithCall returns a context that carries c.
func WithCall(ctx context.Context, c *Call) context.Context {
	return context.WithValue(ctx, callKey{}, c)
}

// CallOf returns the call in ctx. Without one, it returns a call by somebody without rights.
func CallOf(ctx context.Context) *Call {
	if c, ok := ctx.Value(callKey{}).(*Call); ok {
		return c
	}
	return &Call{Searches: make(chan struct{}, 1)}
}

// Caller returns whom the guard let through.
func Caller(ctx context.Context) access.Principal { return CallOf(ctx).Caller }

// Changed says what a call changed, without secrets. A side that was not there is
// empty.
func Changed(ctx context.Context, what, before, after string) {
	c := CallOf(ctx)
	for _, side := range []struct {
		to    *map[string]string
		value string
	}{{&c.Before, before}, {&c.After, after}} {
		if side.value == "" {
			continue
		}
		if *side.to == nil {
			*side.to = map[string]string{}
		}
		(*side.to)[what] = side.value
	}
}
