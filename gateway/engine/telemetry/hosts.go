package telemetry

import (
	"net/url"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// HostState says whether a host of a backend is ejected.
type HostState struct {
	URL     *url.URL
	Ejected bool
}

// hostMetrics are the metrics about failing hosts.
type hostMetrics struct {
	ejections, failovers, retries *failureCounter[callFailure]

	source atomic.Pointer[hostSource] // nil before the first configuration
}

type hostSource struct {
	revision binnacle.Revision
	states   func() []HostState
	mask     redact.Masker
}

func newHostMetrics() *hostMetrics {
	return &hostMetrics{
		ejections: newFailureCounter[callFailure](reason.MetricEjections, "Ejections of backend hosts, by reason."),
		failovers: newFailureCounter[callFailure](reason.MetricFailovers, "Calls that failed over to another host because the connection to this one failed."),
		retries:   newFailureCounter[callFailure](reason.MetricRetries, "Calls that were retried after failing on this host."),
	}
}

// SetHosts names the function that each export asks for the hosts of the revision. The references in their names are masked.
func (s *Scope) SetHosts(states func() []HostState) {
	s.t.hosts.source.Store(&hostSource{s.o.Revision, states, s.mask})
}

// CountEjection counts an ejection of host. s may be nil.
func (s *Scope) CountEjection(host *url.URL, r reason.Reason) {
	if s != nil {
		s.t.hosts.ejections.add(s.failureAt(host, r))
	}
}

// CountRepeatedCall counts a call that is made again after it has failed at host. It is a retry
// if the host may have received it, and a failover otherwise. s may be nil.
func (s *Scope) CountRepeatedCall(host *url.URL, r reason.Reason, sent bool) {
	if s == nil {
		return
	}
	counter := s.t.hosts.failovers
	if sent {
		counter = s.t.hosts.retries
	}
	counter.add(s.failureAt(host, r))
}

func (s *Scope) failureAt(host *url.URL, r reason.Reason) callFailure {
	return callFailure{s.mask.Address(host.Hostname(), portOf(host)), portOf(host), r}
}

// appendTo adds the metrics that have points to all. The gauge has healthy hosts too, and on a
// managed node the revision, so that a gate can tell which hosts a revision has added.
func (h *hostMetrics) appendTo(all []metricdata.Metrics, managed bool, now time.Time) []metricdata.Metrics {
	all = h.retries.appendTo(h.failovers.appendTo(h.ejections.appendTo(all)))
	source := h.source.Load()
	if source == nil {
		return all
	}
	var points []metricdata.DataPoint[int64]
	for _, host := range source.states() {
		port := portOf(host.URL)
		kvs := []attribute.KeyValue{keyScheme.String(host.URL.Scheme), keyServerAddress.String(source.mask.Address(host.URL.Hostname(), port)), keyServerPort.Int(port)}
		if managed {
			kvs = append(kvs, attribute.String(binnacle.AttrRevision, source.revision.String()))
		}
		p := metricdata.DataPoint[int64]{Attributes: attribute.NewSet(kvs...), Time: now}
		if host.Ejected {
			p.Value = 1
		}
		points = append(points, p)
	}
	if len(points) == 0 {
		return all
	}
	return append(all, metricdata.Metrics{Name: reason.MetricEjected, Description: "1 while a backend host is ejected, and 0 while it is in use.",
		Unit: "{host}", Data: metricdata.Gauge[int64]{DataPoints: points}})
}
