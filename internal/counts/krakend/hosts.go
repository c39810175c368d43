package krakend

import (
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// Before version 2.9, KrakenD's metrics of calls have an empty address. This file takes that from their spans.

// hostChangeLasts is how long a backend has no host after its spans have named another. It may have several.
const hostChangeLasts = 10 * time.Minute

// Hosts knows which host each backend of a service calls. Its zero value is ready to use, and it is safe for
// concurrent use.
type Hosts struct {
	mu sync.Mutex // guards what follows
	// wanted has the services whose metrics have lacked a host. The spans of others are not read.
	wanted memory[string, bool]
	hosts  memory[serviceTarget, host]
}

type serviceTarget struct {
	service string
	target
}

type host struct {
	name    string
	changed time.Time
}

// LacksHost reports whether a series of a gateway counts calls, and does not say to which host.
func LacksHost(signal tally.Signal, key *tally.Key) bool {
	isOfCalls := signal == tally.Calls || signal == tally.StockTimeouts || signal == tally.StockCanceled
	return isOfCalls && key.Backend == "" && key.Route != ""
}

// Of returns the host of a series that lacks it, or "" unless the spans have shown exactly one. h may be nil.
func (h *Hosts) Of(service string, series labels.Labels) binnacle.BackendID {
	if h == nil {
		return ""
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.wanted.get(service) {
		h.wanted.put(keep(service), true)
	}
	known := h.hosts.get(serviceTarget{service, targetOf(series)})
	if known.name == "" || time.Since(known.changed) < hostChangeLasts {
		return ""
	}
	return binnacle.MakeBackendID(known.name, 0)
}

// Observe takes the spans of a resource.
func (h *Hosts) Observe(res *wire.ResourceSpans) {
	service := res.Names().Service
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.wanted.get(service) {
		return
	}
	for _, scope := range res.Scopes {
		if dialect.OfScope(scope.Name) != dialect.KrakenD {
			continue
		}
		for i := range scope.Spans {
			if scope.Spans[i].Kind == int32(ptrace.SpanKindClient) {
				h.noteLocked(service, read(&scope.Spans[i], ""))
			}
		}
	}
}

func (h *Hosts) noteLocked(service string, call span) {
	name := Host(call.address)
	call.route = redact.CallPattern(redact.Pattern(call.route)) // as its label is, even if spans keep their credentials
	known := h.hosts.get(serviceTarget{service, target{call.endpoint, call.route}})
	if name == "" || name == known.name {
		return
	}
	next := host{name: keep(name)}
	if known.name != "" {
		next.changed = time.Now()
	}
	h.hosts.put(serviceTarget{keep(service), target{keep(call.endpoint), keep(call.route)}}, next)
}
