package engine

import (
	"net/netip"

	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
)

// proxies returns the router's trusted proxies, from which spans derive the client's
// address. newRouter reports the entries that are neither an address nor a network.
func (b *builder) proxies() telemetry.Proxies {
	if f := b.router.ForwardedByClientIP; f != nil && !*f {
		return telemetry.Proxies{}
	}
	p := telemetry.Proxies{Headers: b.router.RemoteIPHeaders}
	if len(p.Headers) == 0 {
		p.Headers = []string{"X-Forwarded-For", "X-Real-Ip"} // gin's defaults
	}
	for _, s := range b.router.TrustedProxies {
		network, _ := netip.ParsePrefix(s) // an invalid one contains nothing
		if a, err := netip.ParseAddr(s); err == nil {
			network = netip.PrefixFrom(a.Unmap(), a.Unmap().BitLen())
		}
		p.Trusted = append(p.Trusted, network)
	}
	return p
}
