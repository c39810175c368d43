package gossip

import (
	"crypto/ed25519"
	"log"
	"log/slog"
	"net/netip"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/hashicorp/memberlist"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// Options configures a gossip member.
type Options struct {
	// Identity holds the member's credentials. Its ID is the name in gossip.
	Identity pki.Identity
	Cluster  binnacle.ClusterID
	// CAPub is the cluster key, against which all others are checked.
	CAPub ed25519.PublicKey

	// Bind is host:port for UDP and TCP. An empty host means all IPv4
	// addresses, port 0 any free one.
	Bind string
	// Advertise is the address that others use, "host" or "host:port". Empty
	// means the bind address or, if that is unspecified, the first private
	// address of the machine.
	Advertise string
	// Fallback is the host to advertise if the machine has no private address. If it is
	// empty, Start fails on such a machine.
	Fallback string
	// Label keeps clusters on one network apart; empty means Label(Cluster).
	Label string
	// Keys is the keyring: the primary key and at most one other.
	Keys []api.GossipKey
	// Meta is the initial metadata.
	Meta Metadata

	// PeersFile stores known peers, so that a restart finds them without the
	// manager. If it is empty, none are stored.
	PeersFile string
	// Seeds returns host:port of managers to join through. It may be nil, and
	// its answer may change.
	Seeds func() []string
	// OnEvent receives events about other members, one at a time and without a lock
	// held. It may be slow, because only each member's newest event is queued. It
	// may be nil.
	OnEvent func(Event)
	// Allow, if not nil, may refuse a member that proves its membership, such
	// as one that was forgotten. It is called under memberlist's lock and has
	// to return at once.
	Allow func(binnacle.NodeID, ed25519.PublicKey) error
	// Manager sizes the queues for a member that hears from all nodes at once.
	Manager bool

	// Log and Metrics (binnacle_gossip_*) may be nil.
	Log     *slog.Logger
	Metrics *metrics.Set

	// tune changes memberlist's configuration, rejoin the time between rounds,
	// and network takes the place of sockets, in tests.
	tune    func(*memberlist.Config)
	rejoin  time.Duration
	network func(*log.Logger) (memberlist.NodeAwareTransport, netip.AddrPort, error)
}

// Label returns the label that keeps the gossip of a cluster apart from
// that of others.
func Label(c binnacle.ClusterID) string { return "binnacle/" + string(c) }
