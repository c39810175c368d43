package telemetry

import (
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// Attributes that explain a request.
const (
	keyReason  = attribute.Key(reason.Attribute)
	keyError   = attribute.Key(reason.AttributeError)
	keyBackend = attribute.Key(reason.AttributeBackend)
	keySlow    = attribute.Key(reason.AttributeSlow)
)

// SetFailure records why the request that w answers was not served in full.
func SetFailure(w http.ResponseWriter, f failure.Failure) {
	if rec := recorderOf(w); rec != nil {
		rec.failure = f
	}
}

// CountFailedCall counts a failure of the backend at host:port that a Backend cannot see,
// such as an undecodable response. The port is optional. s may be nil.
func (s *Scope) CountFailedCall(backend string, r reason.Reason) {
	if s != nil {
		address, port := splitHostPort(backend)
		s.countFailure(callFailure{s.mask.Address(address, port), port, r})
	}
}

func (s *Scope) countFailure(f callFailure) {
	count(s, (*failureCounter[callFailure]).add, s.t.failedCalls, f)
}

// BackendName returns the host:port under which calls to u are counted.
func BackendName(u *url.URL) string { return net.JoinHostPort(u.Hostname(), strconv.Itoa(portOf(u))) }

// explain adds f to a server span.
func (s *Scope) explain(w *spanWriter, f failure.Failure, secrets *redact.Route) {
	if f.Reason == "" {
		return
	}
	w.text(keyReason, string(f.Reason))
	if f.Err != nil {
		w.text(keyError, secrets.Text(s.errorText(f.Err)))
	} else {
		w.text(keyError, f.Reason.Describe().Text)
	}
	if f.Backend != "" {
		address, port := splitHostPort(f.Backend)
		if name := s.mask.Address(address, port); name != address {
			f.Backend = string(binnacle.MakeBackendID(name, port))
		}
		w.text(keyBackend, f.Backend)
	}
}

// maxErrorText bounds the error on a span, in bytes.
const maxErrorText = 512

// errorText returns the beginning of an error's text, without its secrets.
func (s *Scope) errorText(err error) string { return s.mask.Line(err.Error(), maxErrorText) }

// failureKey identifies a series of a failureCounter.
type failureKey[K any] interface {
	comparable
	attributes() attribute.Set
	// overflow returns the key with nothing but its reason.
	overflow() K
}

type requestFailure struct {
	method, route string
	status        int
	reason        reason.Reason
}

func (k requestFailure) overflow() requestFailure { return requestFailure{reason: k.reason} }

func (k requestFailure) attributes() attribute.Set {
	if k == k.overflow() {
		return overflowOf(k.reason)
	}
	kvs := []attribute.KeyValue{keyMethod.String(k.method), keyStatus.Int(k.status), keyReason.String(string(k.reason))}
	if k.route != "" {
		kvs = append(kvs, keyRoute.String(k.route))
	}
	return attribute.NewSet(kvs...)
}

type callFailure struct {
	address string
	port    int
	reason  reason.Reason
}

func (k callFailure) overflow() callFailure { return callFailure{reason: k.reason} }

func (k callFailure) attributes() attribute.Set {
	if k == k.overflow() {
		return overflowOf(k.reason)
	}
	kvs := []attribute.KeyValue{keyServerAddress.String(k.address), keyReason.String(string(k.reason))}
	if k.port != 0 {
		kvs = append(kvs, keyServerPort.Int(k.port))
	}
	return attribute.NewSet(kvs...)
}

func overflowOf(r reason.Reason) attribute.Set {
	return attribute.NewSet(append(overflow.ToSlice(), keyReason.String(string(r)))...)
}

// failureCounter is a counter whose series begin with their first failure. Beyond
// maxAttributeSets, new series keep only their reason. It is safe for concurrent use.
type failureCounter[K failureKey[K]] struct {
	name, description string

	mu     sync.Mutex // guards what follows
	index  map[K]int  // into points
	points []metricdata.DataPoint[int64]
}

func newFailureCounter[K failureKey[K]](name, description string) *failureCounter[K] {
	return &failureCounter[K]{name: name, description: description, index: map[K]int{}}
}

func (c *failureCounter[K]) add(k K) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i, ok := c.index[k]
	if !ok && len(c.points) >= maxAttributeSets {
		k = k.overflow()
		i, ok = c.index[k]
	}
	if !ok {
		i = len(c.points)
		c.index[k] = i
		c.points = append(c.points, metricdata.DataPoint[int64]{Attributes: k.attributes(), StartTime: time.Now()})
	}
	c.points[i].Value++
}

// appendTo adds the counter to all, unless nothing has failed yet.
func (c *failureCounter[K]) appendTo(all []metricdata.Metrics) []metricdata.Metrics {
	c.mu.Lock()
	points := append([]metricdata.DataPoint[int64](nil), c.points...)
	c.mu.Unlock()
	if len(points) == 0 {
		return all
	}
	now := time.Now() // not before any start time
	for i := range points {
		points[i].Time = now
	}
	return append(all, metricdata.Metrics{Name: c.name, Description: c.description, Unit: "{request}",
		Data: metricdata.Sum[int64]{DataPoints: points, Temporality: metricdata.CumulativeTemporality, IsMonotonic: true}})
}
