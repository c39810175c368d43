package httpkit

import (
	"errors"
	"io"
	"log/slog"
	"net/http"
	"runtime/debug"
	"time"
)

// Bounds of the HTTP servers. There is no ReadTimeout: it would end long polls
// and event streams; bodies have a deadline of their own (BodyDeadline), event
// streams one for each write.
const (
	headerTimeout = 5 * time.Second
	bodyTimeout   = 30 * time.Second
	IdleTimeout   = 2 * time.Minute
	maxHeader     = 16 << 10
)

// Server returns a server of h within these bounds.
func Server(h http.Handler, log *slog.Logger) *http.Server {
	return &http.Server{
		Handler: logPanics(BodyDeadline(h), log), ReadHeaderTimeout: headerTimeout, IdleTimeout: IdleTimeout, MaxHeaderBytes: maxHeader,
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug), // what clients do wrong
	}
}

// logPanics logs the panic of a handler as an error, and breaks off its response.
func logPanics(next http.Handler, log *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			p := recover()
			if p == nil {
				return
			}
			if err, _ := p.(error); !errors.Is(err, http.ErrAbortHandler) {
				log.Error("a handler panicked; please report this", "method", r.Method, "path", r.URL.Path, "panic", p, "stack", string(debug.Stack()))
			}
			panic(http.ErrAbortHandler)
		}()
		next.ServeHTTP(w, r)
	})
}

// BodyDeadline gives each request's body bodyTimeout to arrive. The deadline
// ends with the body, so that an answer may take longer.
func BodyDeadline(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Body != nil && r.Body != http.NoBody {
			rc := http.NewResponseController(w)
			if rc.SetReadDeadline(time.Now().Add(bodyTimeout)) == nil {
				r.Body = &deadlineBody{r.Body, rc}
			}
		}
		next.ServeHTTP(w, r)
	})
}

type deadlineBody struct {
	io.ReadCloser
	rc *http.ResponseController
}

func (b *deadlineBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err == io.EOF {
		_ = b.rc.SetReadDeadline(time.Time{})
	}
	return n, err
}
