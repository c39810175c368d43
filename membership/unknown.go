package membership

import (
	"cmp"
	"context"
	"crypto/tls"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/membership/pki"
)

const (
	// unknownFor is how long an unknown node is remembered. One that cannot enroll calls at least
	// once a minute.
	unknownFor = 2 * time.Minute
	// maxUnknown bounds the unknown nodes that are remembered.
	maxUnknown = 1000
)

// UnknownNode has a certificate of this cluster, but no record, and no person has forgotten it.
// Usually a restore has lost it. It serves without revocations until it enrolls again.
type UnknownNode struct {
	ID    binnacle.NodeID `json:"id"`
	KeyFP string          `json:"key_fp"`
	// Name and Group are the node's own word. Without a group it may be in any.
	Name  string         `json:"name"`
	Group binnacle.Group `json:"group,omitempty"`
	Peer  netip.Addr     `json:"peer,omitzero"`
	// Called is how long ago it called last.
	Called Age `json:"called"`

	calledAt time.Time
}

// NoteUnknown remembers a caller that Authenticate has refused, if it is an unknown node. name and
// group may be empty.
func (r *Registry) NoteUnknown(ctx context.Context, cs *tls.ConnectionState, name string, group binnacle.Group, peer netip.Addr) {
	if cs == nil || len(cs.PeerCertificates) == 0 {
		return
	}
	cert := cs.PeerCertificates[0]
	id, err := pki.NodeOf(cert, r.o.Authority.Cluster())
	u := UnknownNode{ID: id, KeyFP: pki.Fingerprint(cert.RawSubjectPublicKeyInfo), Name: string(id), Peer: peer}
	r.mu.RLock()
	known, noted := r.byKey[u.KeyFP] != nil, r.unknown[u.KeyFP].ID == id
	r.mu.RUnlock()
	if err != nil || known || !noted && r.forgottenByPerson(ctx, u) {
		return
	}
	if binnacle.CheckName("name", name) == nil && binnacle.CheckName("group", string(group)) == nil {
		u.Name, u.Group = name, group
	}
	r.MergeUnknown([]UnknownNode{u}, time.Now())
}

func (r *Registry) forgottenByPerson(ctx context.Context, u UnknownNode) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second) // the node is waiting for its refusal
	defer cancel()
	back, _, err := state.GetJSON[readmission](ctx, r.o.Store, prefixReadmissions+u.KeyFP)
	return err == nil && back.Dismissed == u.ID
}

// MergeUnknown adds unknown nodes, such as those of another manager. Their ages count from asked.
func (r *Registry) MergeUnknown(nodes []UnknownNode, asked time.Time) {
	if len(nodes) == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.unknown, func(_ string, u UnknownNode) bool { return asked.Sub(u.calledAt) > unknownFor })
	for _, u := range nodes {
		old, noted := r.unknown[u.KeyFP]
		if r.byKey[u.KeyFP] != nil || !noted && len(r.unknown) >= maxUnknown {
			continue
		}
		if u.Group == "" && old.Group != "" { // not every call says who makes it
			u.Name, u.Group = old.Name, old.Group
		}
		u.calledAt = timerange.Later(old.calledAt, asked.Add(-time.Duration(u.Called)))
		r.unknown[u.KeyFP] = u
	}
}

// Unknown returns the unknown nodes that have called recently, ordered by name.
func (r *Registry) Unknown() []UnknownNode {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.unknownLocked(time.Now())
}

func (t *nodeTable) unknownLocked(now time.Time) (nodes []UnknownNode) {
	for _, u := range t.unknown {
		if u.Called = ageOf(u.calledAt, now); time.Duration(u.Called) <= unknownFor {
			nodes = append(nodes, u)
		}
	}
	slices.SortFunc(nodes, func(a, b UnknownNode) int { return cmp.Or(strings.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return nodes
}
