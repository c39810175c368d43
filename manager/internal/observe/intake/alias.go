package intake

import (
	"net/netip"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// Before version 2.12, KrakenD gives OTEL_RESOURCE_ATTRIBUTES only to its spans. An instance ID in that variable
// would make two senders of one process, so such spans get the name under which its requests are counted.

// countedName returns the name of the process whose spans state an instance ID that its metrics lack, or "".
func (in *Intake) countedName(o binnacle.Origin, res *wire.ResourceSpans) string {
	isOfKrakenD := slices.ContainsFunc(res.Scopes, func(s wire.ScopeSpans) bool { return dialect.OfScope(s.Name) == dialect.KrakenD })
	if !isOfKrakenD || in.o.Addresses.Has(meaning.AddressKey(o, res.Names()), o.Peer) {
		return ""
	}
	return in.names.ofPart(resourceOf(res.Attrs), o.Peer)
}

// ofPart returns the name of a running process at an address whose resource is a part of r, or "". The spans of
// several such processes cannot be told apart, so all go to the one with the first name.
func (n *names) ofPart(r resource, peer netip.Addr) (name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range n.all {
		isPart := p.Resource.Service == r.Service && len(p.Resource.Attributes) <= len(r.Attributes) && p.Resource.isNested(&r)
		if !isPart || time.Since(p.Arrived) > longestInterval || !n.isAt(p, peer) {
			continue
		}
		if name == "" || p.Name < name {
			name = p.Name
		}
	}
	return name
}
