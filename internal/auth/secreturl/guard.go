package secreturl

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"
)

// This file guards the calls to URLs that somebody has entered through the API. Unlike the operator who sets a
// flag, that person need not have access to the manager's network.

// ErrLinkLocal is returned for an address at which clouds serve the credentials of a machine.
var ErrLinkLocal = errors.New("link-local addresses and those of metadata services are refused: use an address of your network or of the internet")

var (
	// nat64 has an IPv4 address in its last four bytes.
	nat64 = netip.MustParsePrefix("64:ff9b::/96")
	// metadataServices has those of AWS, Google Cloud and Alibaba Cloud that are not link-local.
	metadataServices = []netip.Addr{
		netip.MustParseAddr("fd00:ec2::254"),
		netip.MustParseAddr("fd20:ce::254"),
		netip.MustParseAddr("100.100.100.200"),
	}
)

func isLinkLocal(a netip.Addr) bool {
	a = a.WithZone("").Unmap()
	if nat64.Contains(a) {
		a = netip.AddrFrom4([4]byte(a.AsSlice()[12:]))
	}
	return a.IsLinkLocalUnicast() || a.IsLinkLocalMulticast() || slices.Contains(metadataServices, a)
}

// A Guard refuses link-local addresses before it connects. Use NewGuard.
type Guard struct {
	refuses func(netip.Addr) bool
	lookUp  func(ctx context.Context, network, host string) ([]netip.Addr, error)
	proxy   func(*http.Request) (*url.URL, error)
	// direct checks each address that it dials. proxied dials only the operator's proxy.
	direct, proxied http.RoundTripper
}

// NewGuard returns a Guard that honors the proxies of the environment.
func NewGuard() *Guard {
	g := &Guard{refuses: isLinkLocal, lookUp: net.DefaultResolver.LookupNetIP, proxy: http.ProxyFromEnvironment}
	const idleTimeout = 90 * time.Second

	g.direct = &http.Transport{DialContext: g.DialContext, ForceAttemptHTTP2: true, IdleConnTimeout: idleTimeout}
	g.proxied = &http.Transport{
		Proxy:             func(req *http.Request) (*url.URL, error) { return g.proxy(req) },
		ForceAttemptHTTP2: true,
		IdleConnTimeout:   idleTimeout,
	}
	return g
}

// CheckHost refuses a host that is such an address. It does not look up names.
func CheckHost(host string) error {
	a, err := netip.ParseAddr(host)
	if err == nil && isLinkLocal(a) {
		return ErrLinkLocal
	}
	return nil
}

// DialContext checks each address of a name just before it connects, so a name cannot change in between.
func (g *Guard) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	d := net.Dialer{Control: func(_, resolved string, _ syscall.RawConn) error {
		a, err := netip.ParseAddrPort(resolved)
		if err != nil || g.refuses(a.Addr()) {
			return ErrLinkLocal
		}
		return nil
	}}
	conn, err := d.DialContext(ctx, network, address)
	if errors.Is(err, ErrLinkLocal) {
		return nil, ErrLinkLocal
	}
	return conn, err
}

// RoundTrip sends a request. A proxy looks up the name by itself, and may know names that the manager does not.
func (g *Guard) RoundTrip(req *http.Request) (*http.Response, error) {
	proxy, err := g.proxy(req)
	if err != nil || proxy == nil {
		return g.direct.RoundTrip(req)
	}
	addresses, _ := g.lookUp(req.Context(), "ip", req.URL.Hostname())
	if !slices.ContainsFunc(addresses, g.refuses) {
		return g.proxied.RoundTrip(req)
	}
	if req.Body != nil {
		req.Body.Close()
	}
	return nil, ErrLinkLocal
}

// WithoutResponse replaces an error of Do that quotes what a server has sent, such as the greeting of a database.
func WithoutResponse(err error) error {
	if err != nil && strings.Contains(err.Error(), `"`) {
		return errNotHTTP
	}
	return err
}
