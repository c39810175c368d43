package pipeline

import (
	"context"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/internal/counts/conventions"
	"github.com/binnacle-project/binnacle/internal/counts/identity"
	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
)

// recallConditions reads from the stored spans which endpoints have conditions. After a restart, a gateway's counts
// can arrive before its next spans, and they include all the time for which the manager was away.
func (p *Pipeline) recallConditions(ctx context.Context) {
	const (
		// The start of the manager waits for the search.
		recallWithin = 2 * time.Second
		recalled     = 500
	)

	if len(p.resumed) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, recallWithin)
	defer cancel()
	found, err := p.Traces.Reader().Find(ctx, jaegerapi.Query{
		Tags:  map[string]string{krakend.AttributeOmitted: krakend.ByCondition},
		Start: time.Now().Add(-krakend.ConditionMemory),
		Limit: recalled,
	})
	if err != nil {
		p.o.Log.Info("could not read which endpoints have conditions; their next spans will show that", "err", err)
	}
	for _, td := range found.Traces {
		for _, res := range td.ResourceSpans().All() {
			p.recallConditionsOf(res)
		}
	}
}

func (p *Pipeline) recallConditionsOf(res ptrace.ResourceSpans) {
	service := p.Senders.NameOf(identity.Of(res.Resource().Attributes()))
	for _, scope := range res.ScopeSpans().All() {
		for _, s := range scope.Spans().All() {
			attrs := s.Attributes()
			if omitted, ok := attrs.Get(krakend.AttributeOmitted); ok && omitted.Str() == krakend.ByCondition {
				p.Metrics.Omissions().Add(service, conventions.Method.Text(attrs), conventions.Route.Text(attrs), s.EndTimestamp().AsTime(), true)
			}
		}
	}
}
