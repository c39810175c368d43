package telemetry

import (
	"net/http"
	"net/netip"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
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
	address, err := netip.ParseAddr(client)
	if err != nil {
		return
	}
	rejected := rec.failure.Reason != "" && rec.failure.Reason.Describe().Kind == reason.Rejected
	if rec.apiKey != "" && s.t.countKey != nil {
		s.t.countKey(rec.apiKey, address, rejected)
	} else {
		s.t.countClient(address, rejected)
	}
}

// SetAPIKey records the name of the API key of the request that w answers.
func SetAPIKey(w http.ResponseWriter, name string) {
	if rec := recorderOf(w); rec != nil {
		rec.apiKey = name
	}
}

// HideAPIKey keeps key out of the spans of the request that w answers. Call it only for a known
// key, or a client could hide any text.
func HideAPIKey(w http.ResponseWriter, key string) {
	const minKey = 8 // shorter ones occur in other words
	if rec := recorderOf(w); rec != nil && len(key) >= minKey {
		rec.secret = key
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
