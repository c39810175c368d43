package notify

import (
	"net"
	"net/netip"
	"regexp"
	"strings"
)

// maxDomainBytes is the longest domain that SMTP allows.
const maxDomainBytes = 255

// fullName matches a name with at least two labels, whose last label is no number.
var fullName = regexp.MustCompile(`^(?i:[a-z0-9](?:[a-z0-9-]*[a-z0-9])?\.)+(?i:[a-z](?:[a-z0-9-]*[a-z0-9])?)$`)

// isHELOName reports whether a name is a full domain name or an address literal. Strict servers refuse all others.
//
// Source: RFC 5321, sections 2.3.5 and 4.1.3.
func isHELOName(name string) bool {
	inner := strings.TrimPrefix(strings.Trim(name, "[]"), "IPv6:")
	if addr, err := netip.ParseAddr(inner); err == nil {
		return name == addressLiteral(addr)
	}
	return len(name) <= maxDomainBytes && fullName.MatchString(name)
}

func addressLiteral(addr netip.Addr) string {
	addr = addr.Unmap().WithZone("")
	if addr.Is4() {
		return "[" + addr.String() + "]"
	}
	return "[IPv6:" + addr.String() + "]"
}

// heloName returns the name for EHLO: the first full one of the operator's choice, the host name and
// the sender's domain. Without any, it is the local address of the connection.
func (b mailbox) heloName(host string, local net.Addr) string {
	domain := b.from.Address[strings.LastIndexByte(b.from.Address, '@')+1:]
	if strings.HasPrefix(host, "localhost.") {
		host = ""
	}
	for _, name := range []string{b.helo, host, domain} {
		if isHELOName(name) {
			return name
		}
	}
	addr, _ := netip.ParseAddrPort(local.String()) // A TCP connection has an IP address.
	return addressLiteral(addr.Addr())
}
