package request

import (
	"bufio"
	"net"
	"net/http"
)

// Writer is embedded by the writers that stand before the router. It has the methods that gin asserts.
type Writer struct{ http.ResponseWriter }

// Unwrap serves http.ResponseController.
func (w Writer) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// Flush implements http.Flusher.
func (w Writer) Flush() { _ = http.NewResponseController(w.ResponseWriter).Flush() }

// Hijack implements http.Hijacker.
func (w Writer) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return http.NewResponseController(w.ResponseWriter).Hijack()
}

// CloseNotify implements http.CloseNotifier.
func (w Writer) CloseNotify() <-chan bool {
	//lint:ignore SA1019 what wraps the writer below may still need it
	if n, ok := w.ResponseWriter.(http.CloseNotifier); ok {
		return n.CloseNotify()
	}
	return make(chan bool)
}

// FindWriter returns the writer of type W that w is or wraps.
func FindWriter[W http.ResponseWriter](w http.ResponseWriter) (found W, ok bool) {
	for {
		outer, wraps := w.(interface{ Unwrap() http.ResponseWriter })
		if found, ok = w.(W); ok || !wraps {
			return found, ok
		}
		w = outer.Unwrap()
	}
}
