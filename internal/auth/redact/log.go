package redact

import (
	"context"
	"log/slog"
)

// Logger returns a logger that applies mask to the message, the texts and the errors of each record.
func Logger(log *slog.Logger, mask func(string) string) *slog.Logger {
	return slog.New(maskingHandler{log.Handler(), mask})
}

type maskingHandler struct {
	slog.Handler
	mask func(string) string
}

// Handle passes a record on.
func (h maskingHandler) Handle(ctx context.Context, r slog.Record) error {
	out := slog.NewRecord(r.Time, r.Level, h.mask(r.Message), r.PC)
	r.Attrs(func(a slog.Attr) bool {
		out.AddAttrs(h.attr(a))
		return true
	})
	return h.Handler.Handle(ctx, out)
}

// WithAttrs implements slog.Handler.
func (h maskingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return maskingHandler{h.Handler.WithAttrs(attrs), h.mask}
}

// WithGroup implements slog.Handler.
func (h maskingHandler) WithGroup(name string) slog.Handler {
	return maskingHandler{h.Handler.WithGroup(name), h.mask}
}

func (h maskingHandler) attr(a slog.Attr) slog.Attr {
	switch x := a.Value.Resolve(); x.Kind() {
	case slog.KindString:
		return slog.String(a.Key, h.mask(x.String()))
	case slog.KindAny:
		if err, ok := x.Any().(error); ok {
			return slog.String(a.Key, h.mask(err.Error()))
		}
	}
	return a
}
