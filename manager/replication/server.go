package replication

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// The routes between managers. Their JSON is read leniently, since neighbouring
// versions run together.
const (
	logPath    = "/peer/v1/telemetry/log"
	statusPath = "/peer/v1/telemetry/status"
	copyPath   = "/peer/v1/telemetry/copy"
	queryPath  = "/peer/v1/telemetry/query/" // then the signal, and the path of the query

	processesPath = "/peer/v1/usage/processes"
	reportsPath   = "/peer/v1/usage/reports"
)

// holdEmptyPage is how long a read waits for a frame. It bounds the lag that an idle
// group shows.
const holdEmptyPage = 500 * time.Millisecond

type logRequest struct {
	Reader string `json:"reader"`
	readerPosition
	Wait bool `json:"wait"`
}

var errNoLog = httpkit.Fail(http.StatusServiceUnavailable, "this manager cannot open its replication log")

func (r *Replicator) registerRoutes() {
	handle := func(pattern string, h httpkit.HandlerFunc) { r.o.Group.Handle(pattern, httpkit.Serve(r.log, h)) }
	handle("POST "+logPath, r.serveLog)
	handle("GET "+statusPath, func(w http.ResponseWriter, _ *http.Request) error { return httpkit.WriteJSON(w, r.status()) })
	handle("GET "+copyPath, r.whileRunning(r.serveCopy))
	handle("POST "+processesPath, answering(r, r.serveProcesses))
	handle("POST "+reportsPath, answering(r, comparedUsage.Reports))
	for s := range numSignals {
		handle(queryPath+s.String()+"/", r.whileRunning(r.serveQuery(s)))
	}
}

func (r *Replicator) serveLog(w http.ResponseWriter, req *http.Request) error {
	var ask logRequest
	if err := json.NewDecoder(io.LimitReader(req.Body, 4<<10)).Decode(&ask); err != nil {
		return httpkit.Fail(http.StatusBadRequest, "the request for the log cannot be read: %v", err)
	}
	if !r.own.turnOn() {
		return errNoLog
	}
	r.own.noteReader(ask.Reader, ask.readerPosition)
	page, more, err := r.own.read(ask.From)
	if more != nil && ask.Wait {
		select {
		case <-more:
		case <-time.After(holdEmptyPage):
		case <-req.Context().Done():
		}
		page, _, err = r.own.read(ask.From)
	}
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Length", strconv.Itoa(len(page)))
	n, _ := w.Write(page) // the peer asks again
	r.meters.sent.Add(n)
	return nil
}

// whileRunning confines a handler that uses the stores to the time of Run. The routes
// of a group are served for longer than the stores are open.
func (r *Replicator) whileRunning(h httpkit.HandlerFunc) httpkit.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) error {
		r.mu.Lock()
		running := r.running
		if running == nil || running.Err() != nil {
			r.mu.Unlock()
			return httpkit.Fail(http.StatusServiceUnavailable, "this manager is starting or stopping")
		}
		r.requests.Add(1)
		r.mu.Unlock()
		defer r.requests.Done()

		ctx, cancel := context.WithCancel(req.Context())
		defer cancel()
		interrupted := make(chan struct{})
		stop := context.AfterFunc(running, func() {
			defer close(interrupted)
			_ = http.NewResponseController(w).SetWriteDeadline(time.Now()) // a peer may have stopped reading
			cancel()
		})
		defer func() {
			if !stop() {
				<-interrupted
			}
		}()
		return h(w, req.WithContext(ctx))
	}
}
