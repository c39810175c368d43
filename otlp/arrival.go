package otlp

import (
	"context"
	"time"
)

type arrivalKey struct{}

// WithArrival returns a context for a Sink that gets a batch later than it has reached the group.
func WithArrival(ctx context.Context, at time.Time) context.Context {
	return context.WithValue(ctx, arrivalKey{}, at)
}

// ArrivalOf returns the time of WithArrival, or else the present.
func ArrivalOf(ctx context.Context) time.Time {
	if at, ok := ctx.Value(arrivalKey{}).(time.Time); ok {
		return at
	}
	return time.Now()
}
