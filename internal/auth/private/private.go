// Package private lists the networks that the internet does not route. Gateways believe the proxies there, and the
// manager takes tokens in clear text from there.
package private

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Networks has the private, shared, link-local and loopback ranges. It must not be changed.
//
// Source: RFC 1918, RFC 6598, RFC 3927, RFC 4193 and RFC 4291.
var Networks = []netip.Prefix{
	netip.MustParsePrefix("10.0.0.0/8"),
	netip.MustParsePrefix("172.16.0.0/12"),
	netip.MustParsePrefix("192.168.0.0/16"),
	netip.MustParsePrefix("127.0.0.0/8"),
	netip.MustParsePrefix("100.64.0.0/10"),
	netip.MustParsePrefix("169.254.0.0/16"),
	netip.MustParsePrefix("::1/128"),
	netip.MustParsePrefix("fc00::/7"),
	netip.MustParsePrefix("fe80::/10"),
}

// Contains reports whether one of the Networks has an address.
func Contains(a netip.Addr) bool { return In(Networks, a) }

// In reports whether one of some networks has an address, which may have a zone or be an IPv4 address in IPv6.
func In(networks []netip.Prefix, a netip.Addr) bool {
	a = a.Unmap().WithZone("")
	return slices.ContainsFunc(networks, func(n netip.Prefix) bool { return n.Contains(a) })
}

// ParseNetworks reads IP addresses and networks in CIDR notation. Its error begins with the text at fault.
func ParseNetworks(texts []string) (all []netip.Prefix, _ error) {
	for _, text := range texts {
		text = strings.TrimSpace(text)
		if network, err := netip.ParsePrefix(text); err == nil {
			all = append(all, network)
		} else if addr, err := netip.ParseAddr(text); err == nil {
			all = append(all, netip.PrefixFrom(addr.Unmap(), addr.Unmap().BitLen()))
		} else {
			return nil, fmt.Errorf("%q: want an IP address or a network, such as 10.0.0.0/24", text)
		}
	}
	return all, nil
}
