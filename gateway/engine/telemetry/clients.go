package telemetry

import (
	"net/http"
	"net/netip"

	"github.com/binnacle-project/binnacle/internal/reason"
)

// countClient passes a finished request to Options.CountClient.
func (s *Scope) countClient(rec *recorder, r *http.Request) {
	if s.t.countClient == nil {
		return
	}
	peer, port := splitHostPort(r.RemoteAddr)
	if port == 0 { // the node's own probe
		return
	}
	client, _ := s.o.Proxies.client(r.Header, peer, "")
	if address, err := netip.ParseAddr(client); err == nil {
		s.t.countClient(address, rec.failure.Reason != "" && rec.failure.Reason.Describe().Kind == reason.Rejected)
	}
}

// canonical returns p with the header names that net/http looks up without allocating.
func (p Proxies) canonical() Proxies {
	names := make([]string, len(p.Headers))
	for i, name := range p.Headers {
		names[i] = http.CanonicalHeaderKey(name)
	}
	p.Headers = names
	return p
}
