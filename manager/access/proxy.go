package access

import (
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/procfs"
)

// proxies are programs that pass requests of others on, as a rule without a header
// that says so. What they bring is not from this machine, although they are on it.
// Traefik is not one of them: it always adds X-Forwarded-For, and it asks the manager
// for itself, too.
var proxies = []string{
	"nginx", "angie", "haproxy", "apache2", "httpd", "envoy", "caddy", "varnishd", "squid", "lighttpd",
	"h2o", "pound", "stunnel", "stunnel4", "socat", "cloudflared", "ngrok", "tailscaled", "frpc",
}

// neighbours knows which connections from loopback were made by a proxy, from the
// kernel's tables (proc(5)). Without them, as on macOS, it knows none.
type neighbours struct {
	mu   sync.Mutex // guards seen
	seen map[netip.AddrPort]sighting

	// scanning is held while the tables are read, and guards what follows. One scan
	// answers all who waited for it, and known connections do not wait.
	scanning sync.Mutex
	scanned  time.Time // when the last scan began
	proxied  map[netip.AddrPort]bool
}

type sighting struct {
	proxy bool
	at    time.Time
}

const (
	// sightingLife is how long an answer holds: a port is not used again so soon.
	sightingLife = 10 * time.Second
	maxSightings = 4096
)

// isProxy reports whether the connection from peer, on loopback, is that of a proxy.
func (n *neighbours) isProxy(peer netip.AddrPort) bool {
	now := time.Now()
	n.mu.Lock()
	s, ok := n.seen[peer]
	n.mu.Unlock()
	if ok && now.Sub(s.at) < sightingLife {
		return s.proxy
	}

	n.scanning.Lock()
	if !n.scanned.After(now) { // an earlier scan may have missed the connection
		n.scanned = time.Now()
		n.proxied = proxySockets()
	}
	s = sighting{n.proxied[peer], now}
	n.scanning.Unlock()

	n.mu.Lock()
	defer n.mu.Unlock()
	if n.seen == nil || len(n.seen) >= maxSightings {
		n.seen = map[netip.AddrPort]sighting{}
	}
	n.seen[peer] = s
	return s.proxy
}

// proxySockets returns the local addresses of all connections that proxies hold.
func proxySockets() map[netip.AddrPort]bool {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return nil
	}
	files, users := heldByProxies(proc)
	if len(files)+len(users) == 0 {
		return nil // the tables of sockets are long on a busy manager
	}
	//lint:ignore SA1019 the file lists what is asked for here, and needs no socket of its own
	four, _ := proc.NetTCP()
	//lint:ignore SA1019 the file lists what is asked for here, and needs no socket of its own
	six, _ := proc.NetTCP6() // either may be missing
	sockets := make(map[netip.AddrPort]bool)
	for _, s := range slices.Concat(four, six) {
		if ip, ok := netip.AddrFromSlice(s.LocalAddr); ok && (users[s.UID] || files[fmt.Sprintf("socket:[%d]", s.Inode)]) {
			sockets[netip.AddrPortFrom(ip.Unmap(), uint16(s.LocalPort))] = true
		}
	}
	return sockets
}

// heldByProxies returns the open files of proxies. A manager that is not root cannot
// see those of other users, so it also returns the users who run a proxy. Root is
// never among them, since root runs many programs.
func heldByProxies(proc procfs.FS) (files map[string]bool, users map[uint64]bool) {
	files, users = make(map[string]bool), make(map[uint64]bool)
	all, _ := proc.AllProcs() // without the list, no proxy is known
	for _, p := range all {
		if name, err := p.Comm(); err != nil || !slices.Contains(proxies, name) {
			continue
		}
		if held, err := p.FileDescriptorTargets(); err == nil {
			for _, file := range held {
				files[file] = true
			}
		} else if status, err := p.NewStatus(); err == nil && status.UIDs[1] != 0 {
			users[status.UIDs[1]] = true
		}
	}
	return files, users
}
