package feature

import (
	"fmt"
	"net/http"
	"time"
)

// WriteTimeout bounds each write to a viewer, so that a stuck one goes.
const WriteTimeout = 15 * time.Second

// Stream starts a server-sent event stream. send writes one event.
//
// Source: WHATWG HTML, "Server-sent events".
func Stream(w http.ResponseWriter) (send func(name, id string, data []byte) error) {
	h := w.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Accel-Buffering", "no") // nginx would hold events back
	rc := http.NewResponseController(w)
	return func(name, id string, data []byte) error {
		if err := rc.SetWriteDeadline(time.Now().Add(WriteTimeout)); err != nil {
			return err
		}
		var err error
		switch {
		case name == "":
			_, err = fmt.Fprint(w, ": still here\n\n")
		case id == "":
			_, err = fmt.Fprintf(w, "event: %s\ndata: %s\n\n", name, data)
		default:
			_, err = fmt.Fprintf(w, "event: %s\nid: %s\ndata: %s\n\n", name, id, data)
		}
		if err != nil {
			return err
		}
		return rc.Flush()
	}
}
