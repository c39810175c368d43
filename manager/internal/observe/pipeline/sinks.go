package pipeline

import (
	"context"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

func (p *Pipeline) storeMetrics(ctx context.Context, o binnacle.Origin, md *wire.Metrics) (otlp.Result, error) {
	rejected, message, err := p.Metrics.WriteMetrics(ctx, o, md)
	return otlp.Result{Rejected: rejected, Message: message}, err
}

func (p *Pipeline) storeSpans(ctx context.Context, o binnacle.Origin, td *wire.Traces) (otlp.Result, error) {
	for i := range td.Resources {
		p.Metrics.Omissions().Observe(&td.Resources[i])
		p.Metrics.Hosts().Observe(&td.Resources[i])
		role, group := p.Senders.IdentifySpans(o, &td.Resources[i])
		p.Versions.Observe(&td.Resources[i], role, group)
	}
	if p.o.DiscardsSpans {
		return otlp.Result{}, nil
	}
	if p.disk.traces.isLow() { // The spans of other managers have not passed the guard.
		return otlp.Result{}, errSpansRefused
	}
	rejected, message, err := p.Traces.WriteTraces(ctx, o, td)
	return otlp.Result{Rejected: rejected, Message: message}, err
}

// writeIdle takes an export without points. It shows that its sender runs, and has nothing to lose.
func (p *Pipeline) writeIdle(ctx context.Context, o binnacle.Origin, md *wire.Metrics) {
	_, _ = p.Senders.WriteMetrics(ctx, o, md)
	_, _ = p.storeMetrics(ctx, o, md)
}

// noteRefusal notes an export that the receiver has refused.
func (p *Pipeline) noteRefusal(r otlp.Refused) {
	p.Senders.Refused(r)
	if r.LosesMetrics {
		p.Metrics.NoteRefusal(r.Peer, r.Retryable)
	}
}
