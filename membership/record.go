package membership

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// Keys of control state. A node's record is stored under its ID, and the ID under its
// key's fingerprint, so that both are unique. Liveness is stored separately, because
// it changes more often.
const (
	prefixAll   = "membership/"
	PrefixNodes = "membership/nodes/" // of a Record each
	prefixKeys  = "membership/keys/"
	prefixLives = "membership/lives/"

	prefixReadmissions = "membership/readmissions/" // by fingerprint of the key
)

// Record is a node's registration, fixed at enrollment. Records are values; Labels and
// PublicKey are shared and must not be changed.
type Record struct {
	ID     binnacle.NodeID   `json:"id"`
	Name   string            `json:"name"`
	Group  binnacle.Group    `json:"group"`
	Labels map[string]string `json:"labels,omitempty"`
	// KeyFP is the fingerprint of the node's key, PublicKey the Ed25519 key.
	KeyFP     string `json:"key_fp"`
	PublicKey []byte `json:"public_key"`
	// Address, GossipAddress and Version are as of the enrollment; the node
	// reports newer ones.
	Address       string    `json:"address"`
	GossipAddress string    `json:"gossip_address,omitempty"`
	Version       string    `json:"version"`
	Enrolled      time.Time `json:"enrolled"`
	// Token is the id of the join token used last.
	Token string `json:"token"`
	// ShortLived is copied from that token.
	ShortLived bool `json:"short_lived,omitempty"`
	// Readmitted is set for a node that had another ID, and was forgotten while it may have
	// been running.
	Readmitted bool `json:"readmitted,omitempty"`
	// ClusterKey is the fingerprint of the cluster key that the node has moved to. It is empty
	// for the cluster's first key.
	ClusterKey string `json:"cluster_key,omitempty"`
	// Revoked is when the node was barred for good, zero for members.
	Revoked   time.Time `json:"revoked,omitzero"`
	RevokedBy string    `json:"revoked_by,omitempty"`
	// RevokedPeer is the machine that it had last called from, which decides where probes may go.
	RevokedPeer netip.Addr `json:"revoked_peer,omitzero"`
	// Dismissed is set once an operator has said that the address of a revoked node is another program's.
	Dismissed bool `json:"dismissed,omitempty"`
}

// life is a node's stored liveness. It is written when state or readiness changes, so
// that a restarted manager knows which nodes left and which serve.
type life struct {
	State         api.NodeState `json:"state"`
	AliveSince    time.Time     `json:"alive_since"`
	LastPoll      time.Time     `json:"last_poll"`
	LostAt        time.Time     `json:"lost_at,omitzero"`
	DownAt        time.Time     `json:"down_at,omitzero"`
	LeftAt        time.Time     `json:"left_at,omitzero"`
	LeaseEnded    time.Time     `json:"lease_ended,omitzero"`
	SeatSince     time.Time     `json:"seat_since,omitzero"`
	DrainingSince time.Time     `json:"draining_since,omitzero"`
	Losses        []time.Time   `json:"losses,omitempty"`
	Joined        bool          `json:"joined"`
	Serving       bool          `json:"serving"`
	Address       string        `json:"address"`
	GossipAddress string        `json:"gossip_address,omitempty"`
	Version       string        `json:"version"`
	Peer          netip.Addr    `json:"peer,omitzero"`
}

// Limits on the fields that a node reports.
const (
	maxLabels       = 32
	maxLabelKey     = 63
	maxLabelValue   = 256
	maxVersionBytes = 64
	maxAddressBytes = 255
)

// checkEnroll returns an *api.Problem for a malformed enrollment.
func checkEnroll(q api.EnrollRequest) error {
	bad := func(format string, args ...any) error {
		return problem(http.StatusBadRequest, "The enrollment is not valid", format, args...)
	}
	if q.Name != "" {
		if err := binnacle.CheckName("node", q.Name); err != nil {
			return bad("%v", err)
		}
	}
	if q.Group != "" {
		if err := binnacle.CheckName("group", string(q.Group)); err != nil {
			return bad("%v", err)
		}
	}
	if len(q.Labels) > maxLabels {
		return bad("the node has %d labels; at most %d", len(q.Labels), maxLabels)
	}
	for k, v := range q.Labels {
		if k == "" || len(k) > maxLabelKey || len(v) > maxLabelValue {
			return bad("label %.70q: keys have 1 to %d characters, values at most %d", k, maxLabelKey, maxLabelValue)
		}
	}
	return checkReported(q.Address, q.GossipAddress, q.Version)
}

// checkReported checks the fields that enrollment and status share.
func checkReported(address, gossip, version string) error {
	bad := func(format string, args ...any) error {
		return problem(http.StatusBadRequest, "The node's report is not valid", format, args...)
	}
	if err := checkHostPort(address); err != nil {
		return bad("address %.100q: %v", address, err)
	}
	if gossip != "" {
		if err := checkHostPort(gossip); err != nil {
			return bad("gossip_address %.100q: %v", gossip, err)
		}
	}
	if len(version) > maxVersionBytes {
		return bad("version has %d characters; at most %d", len(version), maxVersionBytes)
	}
	return nil
}

func checkHostPort(s string) error {
	if len(s) > maxAddressBytes {
		return fmt.Errorf("it has %d characters; at most %d", len(s), maxAddressBytes)
	}
	host, port, err := net.SplitHostPort(s)
	if err != nil {
		return fmt.Errorf("want host:port: %w", err)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("port %q is not a number from 1 to 65535", port)
	}
	ok := only(host, func(c byte) bool {
		return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '.' || c == '-' || c == '_' || c == ':' || c == '%'
	})
	if !ok {
		return fmt.Errorf("host %q is neither a name nor an address", host)
	}
	return nil
}

// reachable replaces an unspecified host (empty, 0.0.0.0, ::) by the node's remote
// address.
func reachable(address string, peer netip.Addr) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil || !peer.IsValid() {
		return address
	}
	ip, err := netip.ParseAddr(host)
	if host == "" || err == nil && ip.IsUnspecified() {
		return net.JoinHostPort(peer.Unmap().WithZone("").String(), port)
	}
	return address
}
