package pipeline

import (
	"bytes"
	"context"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/telemetry/masking"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// receiveSpans edits spans before anything keeps them: a store, the log for other managers, or a remote engine.
func (p *Pipeline) receiveSpans(ctx context.Context, o binnacle.Origin, td *wire.Traces) (otlp.Result, error) {
	for i := range td.Resources {
		res := &td.Resources[i]
		if !p.o.KeepsCredentials {
			masking.Spans(res, p.stockSpans.UserAttribute)
		}
		p.stockSpans.Translate(res)
		maskUser(res, p.stockSpans.UserAttribute)
	}
	return p.o.Replication.WriteTraces(ctx, o, td)
}

// maskUser masks the attribute of the header that names the user, which may be "". The name then stands only on the
// span of the request, where the rights to consumers and erasures apply even after the header has changed.
func maskUser(res *wire.ResourceSpans, attribute string) {
	if attribute == "" {
		return
	}
	key := []byte(attribute)
	mask := func(a wire.Attr) (wire.Value, bool) { return wire.StrValue(redact.Redacted), a.Key == attribute }
	for _, scope := range res.Scopes {
		for i := range scope.Spans {
			s := &scope.Spans[i]
			if bytes.Contains(s.Attrs, key) && s.Attrs.Replace(mask) {
				res.Edited = true
			}
		}
	}
}
