package otlp

import (
	"context"
	"slices"

	"go.opentelemetry.io/collector/pdata/plog/plogotlp"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

var errLogs = refuse(unsupported, "logs are not supported without a destination, because Binnacle only forwards them: "+
	"start the manager with --logs-write URL, or add logs to --forward-otlp-signals, or turn the exporter of logs off")

// logsBatch is a request of log records. It goes to Options.Logs, not to the Sink.
type logsBatch struct {
	l       wire.Logs
	omitted Result
	to      func(*wire.Logs) error
}

func (b *logsBatch) release() {}

func (b *logsBatch) decode(ctx context.Context, body []byte, json bool, lim limits, sh *share) (err error) {
	if json {
		req := plogotlp.NewExportRequest()
		if body, err = throughJSON(ctx, body, lim, sh, req.UnmarshalJSON, req.MarshalProto); err != nil {
			return err
		}
	}
	b.omitted, err = readInPlace(ctx, body, lim, sh, b.l.Decode)
	return err
}

func (b *logsBatch) instance() (id string) {
	for i := range b.l.Resources {
		if id = sameInstance(id, i, &b.l.Resources[i].Attrs); id == "" {
			return ""
		}
	}
	return id
}

func (b *logsBatch) attribute(a *attribution) Result {
	var r Result
	for i := range b.l.Resources {
		res := &b.l.Resources[i]
		if why := a.resource(attributes{&res.Attrs}); why != "" {
			r.refuse(res.Records(), why)
			*res = wire.ResourceLogs{}
		} else if !a.origin.Managed {
			if removed, key := res.RemoveReserved(); removed > 0 {
				r.refuse(removed, reservedItem(key))
			}
		}
	}
	b.l.Resources = slices.DeleteFunc(b.l.Resources, func(res wire.ResourceLogs) bool { return res.Records() == 0 })
	return b.omitted.plus(r)
}

func (b *logsBatch) items() int { return b.omitted.Rejected + b.l.Records() }

func (b *logsBatch) write(context.Context, Sink, binnacle.Origin) (Result, error) {
	return Result{}, b.to(&b.l)
}

func (b *logsBatch) response(r Result, json bool) ([]byte, error) {
	resp := plogotlp.NewExportResponse()
	if r != (Result{}) {
		resp.PartialSuccess().SetRejectedLogRecords(int64(r.Rejected))
		resp.PartialSuccess().SetErrorMessage(r.Message)
	}
	if json {
		return resp.MarshalJSON()
	}
	return resp.MarshalProto()
}
