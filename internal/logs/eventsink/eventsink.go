// Package eventsink records events about changes that have already happened. A failure to store
// one stops nothing, and the event goes to the log instead. Package events stores them.
package eventsink

import (
	"context"
	"log/slog"

	"github.com/binnacle-project/binnacle/api"
)

// Sink records events in Events, which may be nil.
type Sink struct {
	Events interface {
		Append(context.Context, api.Event) (api.Event, error)
	}
	Log *slog.Logger
}

// Record appends e, or logs why it could not.
func (s Sink) Record(ctx context.Context, e api.Event) {
	if s.Events == nil {
		return
	}
	if _, err := s.Events.Append(ctx, e); err != nil {
		s.Log.Error("could not record an event", "kind", e.Kind, "node", e.Node, "message", e.Message, "err", err)
	}
}
