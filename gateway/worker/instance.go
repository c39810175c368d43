package worker

import (
	"net"
	"net/netip"
	"os"
	"strconv"

	"go.opentelemetry.io/otel/sdk/resource"
)

// standaloneInstance returns the service.instance.id of a gateway that is no node: the one in
// OTEL_RESOURCE_ATTRIBUTES, or else SERVICE@HOST:PORT. That survives a restart, and differs
// between replicas. It returns "" if the host or the port is not known.
func standaloneInstance(service string, listeners []net.Listener) string {
	if id, ok := resource.Environment().Set().Value("service.instance.id"); ok {
		return id.AsString()
	}
	host, err := os.Hostname()
	if err != nil || len(listeners) == 0 {
		return ""
	}
	at, err := netip.ParseAddrPort(listeners[0].Addr().String())
	if err != nil {
		return ""
	}
	if at.Addr().IsGlobalUnicast() { // a replica may have the same port on another address
		host = at.Addr().String()
	}
	return service + "@" + net.JoinHostPort(host, strconv.Itoa(int(at.Port())))
}
