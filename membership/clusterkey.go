package membership

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// Certificates issues all that a node needs to prove itself, for an enrollment or a renewal. It gets the newest
// cluster key.
func (r *Registry) Certificates(rec Record) (api.RenewResponse, error) {
	var out api.RenewResponse
	signing, issuer := r.o.Authority.Keys()
	if signing.Fingerprint() != issuer.Fingerprint() {
		out.OldKey = api.OldKey{CA: string(signing.CAPEM()), MembershipCert: encodeCert(signing.MembershipCert(rec.ID, rec.PublicKey))}
	}
	cert, err := issuer.IssueNodeFor(rec.PublicKey, rec.ID)
	out.Certificate, out.CA, out.MembershipCert = string(cert), string(issuer.CAPEM()), encodeCert(issuer.MembershipCert(rec.ID, rec.PublicKey))
	return out, err
}

// keyForEnrollment returns Record.ClusterKey for a node that enrolls now.
func keyForEnrollment(a *pki.Authority) string {
	if newest := a.Newest(); newest.Rotated() {
		return newest.Fingerprint()
	}
	return ""
}

func (n *node) hasKey(fingerprint string) bool {
	return n.rec.ClusterKey == fingerprint || n.reportsKey(fingerprint)
}

// reportsKey reports whether the node's last status names this cluster key.
func (n *node) reportsKey(fingerprint string) bool {
	return n.contact.report != nil && n.contact.report.Status.ClusterKey == fingerprint
}

// KeyProgress says which nodes have the newest cluster key. It leaves out those that will not
// return: revoked nodes, and short-lived ones that have left.
func (r *Registry) KeyProgress(now time.Time) api.KeyProgress {
	signing, newest := r.o.Authority.Keys()
	progress := api.KeyProgress{NotMoved: []api.NotMoved{}}
	r.mu.RLock()
	defer r.mu.RUnlock()
	for id, n := range r.nodes {
		state, reason := lifeOf(n.signs, now, r.o.Periods).State, api.NotMovedPending
		switch {
		case !n.rec.Revoked.IsZero() || n.rec.ShortLived && state == api.Left:
			continue
		case !newest.Rotated() || n.hasKey(newest.Fingerprint()):
			progress.Moved++
			continue
		case signing.Fingerprint() == newest.Fingerprint():
			reason = api.NotMovedLeftBehind
		case state != api.Alive:
			reason = api.NotMovedAway
		}
		progress.NotMoved = append(progress.NotMoved, api.NotMoved{Name: n.rec.Name, Node: id, Group: n.rec.Group, Reason: reason})
	}
	slices.SortFunc(progress.NotMoved, func(a, b api.NotMoved) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Node, b.Node)) })
	return progress
}

// movesPerWrite keeps a transaction within the limits of the control state, even if every record
// has the most labels.
const movesPerWrite = 50

// StoreMoves writes into their records which nodes have reported the newest cluster key. Reports
// are kept only in memory, and a node may stop after it has moved. It runs at the leader.
func (r *Registry) StoreMoves(ctx context.Context) error {
	newest := r.o.Authority.Newest().Fingerprint()
	var conds []state.Cond
	var moved []Record
	r.mu.RLock()
	for id, n := range r.nodes {
		if n.reportsKey(newest) && n.rec.ClusterKey != newest {
			conds, moved = append(conds, state.IfVersion(PrefixNodes+string(id), n.version)), append(moved, n.rec)
		}
	}
	r.mu.RUnlock()
	for batch := range slices.Chunk(moved, movesPerWrite) {
		var ops []state.Op
		for _, rec := range batch {
			rec.ClusterKey = newest
			b, err := json.Marshal(rec)
			if err != nil {
				return fmt.Errorf("encode node %s: %w", rec.ID, err)
			}
			ops = append(ops, state.OpPut(PrefixNodes+string(rec.ID), b))
		}
		if err := r.o.Store.Txn(ctx, conds[:len(ops)], ops); err != nil {
			return fmt.Errorf("store which nodes have the new cluster key: %w", err)
		}
		conds = conds[len(ops):]
	}
	return nil
}
