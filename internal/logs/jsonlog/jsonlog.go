// Package jsonlog provides the handler behind --log-format=json in all programs. The encoding
// is left to log/slog.
package jsonlog

import (
	"io"
	"log/slog"
	"slices"
)

// New returns slog's JSON handler, except that an attribute of Logger.With replaces an earlier
// one with the same key. Nested parts each set "component", and strict parsers refuse a line
// that has a key twice.
func New(w io.Writer, o *slog.HandlerOptions) slog.Handler {
	base := slog.NewJSONHandler(w, o)
	return handler{Handler: base, base: base}
}

type handler struct {
	slog.Handler // base with attrs
	base         slog.Handler
	attrs        []slog.Attr
}

// WithAttrs implements slog.Handler.
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	all := slices.DeleteFunc(slices.Clone(h.attrs), func(old slog.Attr) bool {
		return slices.ContainsFunc(attrs, func(a slog.Attr) bool { return a.Key == old.Key })
	})
	all = append(all, attrs...)
	return handler{h.base.WithAttrs(slices.Clone(all)), h.base, all}
}
