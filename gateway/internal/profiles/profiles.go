// Package profiles serves Go's runtime profiles of a node's processes, under /debug/pprof/ on
// Unix sockets in the state folder, and fetches them from there.
//
// It avoids net/http/pprof, whose import would publish the profiles on http.DefaultServeMux of
// every program that embeds the gateway.
package profiles

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"runtime"
	"runtime/pprof"
	"runtime/trace"
	"strconv"
	"time"
)

// maxSeconds bounds a CPU profile or a trace.
const maxSeconds = 600

func handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /debug/pprof/{$}", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, "profile\ntrace")
		for _, p := range pprof.Profiles() {
			fmt.Fprintln(w, p.Name())
		}
	})
	mux.Handle("GET /debug/pprof/profile", recording("30", pprof.StartCPUProfile, pprof.StopCPUProfile))
	mux.Handle("GET /debug/pprof/trace", recording("1", trace.Start, trace.Stop))
	mux.HandleFunc("GET /debug/pprof/{name}", snapshot)
	return mux
}

// recording serves what is recorded between start and stop, for ?seconds=.
func recording(defaultSeconds string, start func(io.Writer) error, stop func()) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		seconds, err := strconv.Atoi(cmp.Or(r.FormValue("seconds"), defaultSeconds))
		if err != nil || seconds < 1 || seconds > maxSeconds {
			http.Error(w, fmt.Sprintf("seconds must be a number from 1 to %d", maxSeconds), http.StatusBadRequest)
			return
		}
		w.Header().Set("Content-Type", "application/octet-stream")
		if err := start(w); err != nil {
			http.Error(w, err.Error(), http.StatusConflict)
			return
		}
		defer stop()
		select {
		case <-time.After(time.Duration(seconds) * time.Second):
		case <-r.Context().Done():
		}
	}
}

// snapshot serves a profile such as heap. ?debug=1 selects text, and ?gc=1 collects garbage first.
func snapshot(w http.ResponseWriter, r *http.Request) {
	p := pprof.Lookup(r.PathValue("name"))
	if p == nil {
		http.Error(w, fmt.Sprintf("there is no profile %q; try profile, heap, allocs, goroutine or trace", r.PathValue("name")), http.StatusNotFound)
		return
	}
	if r.FormValue("gc") == "1" {
		runtime.GC()
	}
	debug, _ := strconv.Atoi(r.FormValue("debug")) // anything else means the binary format
	_ = p.WriteTo(w, debug)                        // fails only if the client has left
}

// Serve serves the profiles of this process in dir until ctx ends. process is Agent or Worker. A
// failure is only logged, because the node works without profiles.
func Serve(ctx context.Context, dir, process string, log *slog.Logger) {
	ln, remove, err := listen(ctx, dir, process)
	if err != nil {
		log.Warn("could not open the socket for pprof profiles; traffic is not affected", "err", err)
		return
	}
	defer remove()
	server := &http.Server{Handler: handler(), ReadHeaderTimeout: 5 * time.Second, ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug)}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	err = server.Serve(ln)
	if ctx.Err() == nil {
		log.Warn("profiles are no longer available", "err", err)
	}
}
