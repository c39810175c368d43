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

// istioSidecar is the address from which Istio passes on the connections of other pods. Its
// process is in another container, where the manager cannot see it.
var istioSidecar = netip.MustParseAddr("127.0.0.6")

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

// proxySockets returns the local addresses of the connections that proxies may have made
// to this process.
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
	own := ownFiles(proc)
	var all []socket
	for _, s := range slices.Concat(four, six) {
		file := fmt.Sprintf("socket:[%d]", s.Inode)
		all = append(all, socket{
			local: addrPort(s.LocalAddr, s.LocalPort), remote: addrPort(s.RemAddr, s.RemPort),
			proxy: users[s.UID] || files[file], foreign: len(own) > 0 && !own[file],
		})
	}
	return proxySources(all)
}

// socket is one end of a TCP connection.
type socket struct {
	local, remote netip.AddrPort
	proxy         bool // a proxy holds it
	foreign       bool // this process certainly does not hold it
}

// proxySources returns the local addresses of the proxies' sockets that may lead to this process.
// The kernel gives one source port to connections with different destinations, so a local client
// can share its port with a proxy. A socket whose other end is not listed counts, as under NAT,
// unless other programs account for all that this process has accepted from that address.
func proxySources(all []socket) map[netip.AddrPort]bool {
	elsewhere := make(map[[2]netip.AddrPort]bool) // by source and destination
	direct := make(map[[2]netip.AddrPort]bool)    // the same, for sockets of other programs
	for _, s := range all {
		ends := [2]netip.AddrPort{s.remote, s.local}
		if _, listed := elsewhere[ends]; !listed || !s.foreign { // the table may list a closed predecessor too
			elsewhere[ends] = s.foreign
		}
		if !s.proxy {
			direct[[2]netip.AddrPort{s.local, s.remote}] = true
		}
	}
	accounted := make(map[netip.AddrPort]bool) // by source
	for ends, foreign := range elsewhere {
		others, seen := accounted[ends[0]]
		if !foreign {
			accounted[ends[0]] = direct[ends] && (others || !seen)
		}
	}
	sources := make(map[netip.AddrPort]bool)
	for _, s := range all {
		foreign, listed := elsewhere[[2]netip.AddrPort{s.local, s.remote}]
		if s.proxy && !foreign && (listed || !accounted[s.local]) {
			sources[s.local] = true
		}
	}
	return sources
}

func addrPort(ip []byte, port uint64) netip.AddrPort {
	addr, _ := netip.AddrFromSlice(ip) // an invalid one matches no peer
	return netip.AddrPortFrom(addr.Unmap(), uint16(port))
}

// ownFiles returns the open files of this process, or none if it cannot read them.
func ownFiles(proc procfs.FS) map[string]bool {
	files := make(map[string]bool)
	if self, err := proc.Self(); err == nil {
		held, _ := self.FileDescriptorTargets()
		for _, file := range held {
			files[file] = true
		}
	}
	delete(files, "") // stands for a link that could not be read
	return files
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
		} else if status, err := p.NewStatus(); err == nil && status.UIDs[1] != 0 && status.VmSize > 0 { // not if it has exited
			users[status.UIDs[1]] = true
		}
	}
	return files, users
}
