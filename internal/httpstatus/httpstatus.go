// Package httpstatus tells a middleware with which status its handler has responded.
package httpstatus

import "net/http"

// A Writer notes the status of a response. Status keeps its value if the handler sets none.
type Writer struct {
	http.ResponseWriter
	Status int
}

// WriteHeader notes and sends a status.
func (w *Writer) WriteHeader(status int) {
	w.Status = status
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap lets http.ResponseController reach the connection.
func (w *Writer) Unwrap() http.ResponseWriter { return w.ResponseWriter }
