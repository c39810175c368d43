package activity

import (
	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// place is what a stream's attributes say about its requests: their outcome, and
// their route or backend.
type place struct {
	signal    tally.Signal
	outcome   binnacle.Outcome
	status    int
	errorType string
	reason    reason.Reason
	method    string
	histogram *dialect.Histogram // see meaning.Metric
	// of a server stream
	route string
	// of a client stream
	address string
	port    int
	backend binnacle.BackendID // of address and port, or the one to which a server stream's route leads
	// endpoint is the gateway's route whose request called the backend, if the
	// sender says so.
	endpoint string
}

// regular reports whether the requests or calls at p have nothing to explain.
func (p *place) regular() bool {
	return p.signal <= tally.Calls && p.outcome == binnacle.OK && !tally.IsRedirect(p.status)
}

// placeOf reads a stream's attributes.
func placeOf(m meaning.Metric, attrs wire.PointAttrs) place {
	k := m.Key(attrs)
	p := place{
		signal: m.Signal, histogram: m.Histogram, outcome: k.Outcome, status: k.Status, errorType: k.ErrorType, reason: k.Reason,
		method: k.Method, backend: k.Backend,
	}
	if m.Signal.OfCalls() {
		p.endpoint = k.Route
		p.address, p.port = m.Host(attrs)
	} else {
		p.route = k.Route
	}
	return p
}
