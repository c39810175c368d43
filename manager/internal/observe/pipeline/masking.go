package pipeline

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/telemetry/masking"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// maskingKey is where the control state has the key of masking.Series.
const maskingKey = "masking-key"

// openMasking reads that key. The first start stores Options.Secret, so that masked series go on after a rotation.
func (p *Pipeline) openMasking(ctx context.Context) error {
	const storeWithin = 2 * time.Second

	stored, _, err := state.GetJSON[[]byte](ctx, p.o.State, maskingKey)
	if err == nil {
		p.series = masking.NewSeries(stored)
		return nil
	}
	if !errors.Is(err, state.ErrNotFound) {
		return fmt.Errorf("read the key for masked series: %w", err)
	}
	p.series = masking.NewSeries(p.o.Secret)
	ctx, cancel := context.WithTimeout(ctx, storeWithin)
	defer cancel()
	if err := state.CreateJSON(ctx, p.o.State.Unfenced(), maskingKey, p.o.Secret); err != nil {
		p.o.Log.Debug("could not store the key for masked series; the next start will", "err", err)
	}
	return nil
}

// maskingFirst returns a sink that masks what another manager has received, since an earlier version has not.
func (p *Pipeline) maskingFirst(next otlp.Sink) otlp.Sink {
	return otlp.SinkFuncs{
		Metrics: func(ctx context.Context, o binnacle.Origin, md *wire.Metrics) (otlp.Result, error) {
			p.series.Metrics(md)
			return next.WriteMetrics(ctx, o, md)
		},
		Traces: next.WriteTraces, // Spans are masked when they are read.
	}
}

// maskingLogs returns a function that masks log records for next. It returns nil if next is nil.
func maskingLogs(next func(*wire.Logs) error) func(*wire.Logs) error {
	if next == nil {
		return nil
	}
	return func(l *wire.Logs) error {
		masked, err := masking.Logs(l)
		if err != nil {
			return fmt.Errorf("mask the log records: %w", err)
		}
		return next(masked)
	}
}

// MaskedTraces returns a store that masks what an earlier version has stored or forwarded.
func (p *Pipeline) MaskedTraces(all jaegerapi.Store) jaegerapi.Store {
	if p.o.KeepsCredentials {
		return all
	}
	return maskedTraces{all}
}

type maskedTraces struct{ jaegerapi.Store }

// Operations implements jaegerapi.Store.
func (s maskedTraces) Operations(ctx context.Context, service string) ([]jaegerapi.Operation, error) {
	all, err := s.Store.Operations(ctx, service)
	masked := make([]jaegerapi.Operation, 0, len(all))
	seen := map[jaegerapi.Operation]bool{}
	for _, op := range all {
		op.Name = redact.SpanName(op.Name)
		if op.Kind != "server" { // The span of a call and that of its stage have the url_pattern.
			op.Name = redact.CallPattern(op.Name)
		}
		if !seen[op] {
			masked = append(masked, op)
		}
		seen[op] = true
	}
	return masked, err
}

// Find implements jaegerapi.Store.
func (s maskedTraces) Find(ctx context.Context, q jaegerapi.Query) (jaegerapi.Answer, error) {
	return maskedAnswer(s.Store.Find(ctx, q))
}

// ByID implements jaegerapi.Store.
func (s maskedTraces) ByID(ctx context.Context, ids []pcommon.TraceID, start, end time.Time) (jaegerapi.Answer, error) {
	return maskedAnswer(s.Store.ByID(ctx, ids, start, end))
}

func maskedAnswer(a jaegerapi.Answer, err error) (jaegerapi.Answer, error) {
	if err != nil {
		return jaegerapi.Answer{Warnings: a.Warnings}, err
	}
	for _, td := range a.Traces {
		masking.StoredSpans(td)
	}
	return a, nil
}
