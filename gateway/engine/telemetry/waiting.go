package telemetry

import (
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"github.com/binnacle-project/binnacle"
)

// A request is counted when it ends, so one that hangs shows nowhere until its timeout. This file tells a gate of those.

const (
	metricWaiting = "binnacle.gateway.request.waiting"
	// longWait is how long a request has waited at least when it is reported.
	longWait = time.Second
)

// A queue counts the requests of an endpoint that have no response header yet. A stream or a WebSocket has one.
type queue struct {
	entered, answered atomic.Int64

	// The mutex of waitingRequests guards these. due is entered as of an earlier export, and marked as of a later one.
	due, marked int64
	hasWaited   bool
}

// waitingRequests reports the queues of the present revision. It is safe for concurrent use.
type waitingRequests struct {
	mu       sync.Mutex // guards what follows
	routes   []*Route
	markedAt time.Time
}

func (w *waitingRequests) add(rt *Route) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.routes = append(w.routes, rt)
}

// metric has a point for each endpoint at which requests have waited for longWait or more. Responses to later requests
// hide as many of those, so it is a lower bound. A point without an endpoint says that the node reports them.
func (w *waitingRequests) metric(revision binnacle.Revision, now time.Time) metricdata.Metrics {
	w.mu.Lock()
	defer w.mu.Unlock()
	isDue := now.Sub(w.markedAt) >= longWait
	if isDue {
		w.markedAt = now
	}
	points := []metricdata.DataPoint[int64]{{Time: now}}
	for _, rt := range w.routes {
		q := &rt.queue
		if isDue {
			q.due, q.marked = q.marked, q.entered.Load()
		}
		waiting := max(q.due-q.answered.Load(), 0)
		q.hasWaited = q.hasWaited || waiting > 0
		if !q.hasWaited {
			continue
		}
		attrs := attribute.NewSet(keyMethod.String(rt.method), keyRoute.String(rt.Template), attribute.String(binnacle.AttrRevision, revision.String()))
		points = append(points, metricdata.DataPoint[int64]{Attributes: attrs, Time: now, Value: waiting})
	}
	return metricdata.Metrics{
		Name: metricWaiting, Unit: "{request}", Data: metricdata.Gauge[int64]{DataPoints: points},
		Description: "Requests that have waited over a second for their response header, at least, by endpoint.",
	}
}

// answer notes the status of the response, and takes the request out of its queue.
func (w *recorder) answer(status int) {
	w.status = status
	w.leaveQueue()
}

func (w *recorder) leaveQueue() {
	if w.queue != nil {
		w.queue.answered.Add(1)
		w.queue = nil
	}
}
