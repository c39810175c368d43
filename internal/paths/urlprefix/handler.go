package urlprefix

import (
	"context"
	"net/http"
	"strings"
)

type contextKey struct{}

// Of returns the prefix of the server that got r.
func Of(r *http.Request) Prefix {
	p, _ := r.Context().Value(contextKey{}).(Prefix)
	return p
}

// Wrap serves h below the prefix, and adds the prefix to its redirects. It also serves requests
// without the prefix, which come from probes and from proxies that have removed it.
func (p Prefix) Wrap(h http.Handler) http.Handler {
	if p == "" {
		return h
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		u := *r.URL
		u.Path = p.Trim(u.Path)
		u.RawPath = p.Trim(u.RawPath)
		r = r.WithContext(context.WithValue(r.Context(), contextKey{}, p))
		r.URL = &u
		h.ServeHTTP(locationWriter{w, p}, r)
	})
}

// locationWriter adds the prefix to a Location header that is a path.
type locationWriter struct {
	http.ResponseWriter
	prefix Prefix
}

func (w locationWriter) WriteHeader(status int) {
	if location := w.Header().Get("Location"); strings.HasPrefix(location, "/") {
		w.Header().Set("Location", w.prefix.Join(location))
	}
	w.ResponseWriter.WriteHeader(status)
}

// Flush implements http.Flusher, for which middleware looks before it passes a stream on.
func (w locationWriter) Flush() {
	_ = http.NewResponseController(w.ResponseWriter).Flush() // The next write reports a client that has left.
}

// Unwrap serves http.ResponseController.
func (w locationWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
