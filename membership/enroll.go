package membership

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/loginlimit"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/logs/eventsink"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// maxConflicts limits the retries of an enrollment after a write conflict. Conflicts
// come from another manager or from concurrent use of a token.
const maxConflicts = 20

// enroller admits nodes. It checks their tokens and seats, and writes their records.
type enroller struct {
	table     *nodeTable
	tracker   *tracker
	store     *state.Store
	tokens    *Tokens
	authority *pki.Authority
	license   Seats // may be nil
	seats     seatRule
	periods   Periods
	events    eventsink.Sink
	log       *slog.Logger

	limiter  peerLimiter
	refusals *refusalLog
	mu       sync.Mutex // held while a seat is counted and taken
}

// Enroll registers a node and issues its certificate. A member with the same key keeps
// its ID. The membership is durable when Enroll returns. peer is the request's source.
//
// Refusals are *api.Problem: 400 for a malformed request, 401 for the token,
// 403 for a revoked key, another group than the token's, or a full cluster, 429
// for a peer that failed too often.
func (r *Registry) Enroll(ctx context.Context, q api.EnrollRequest, peer netip.Addr) (Record, []byte, error) {
	rec, certPEM, err := r.enroller.enroll(ctx, q, peer)
	var p *api.Problem
	switch {
	case err == nil:
		r.count.enrollment("ok").Inc()
	case errors.As(err, &p):
		r.count.enrollment("refused").Inc()
		r.enroller.recordRefusal(ctx, q, peer, p)
		r.log.Warn("enrollment refused", "peer", peer, "name", q.Name, "token", fmt.Sprintf("%.32q", q.TokenID), "status", p.Status, "reason", p.Error())
	default:
		r.count.enrollment("failed").Inc()
		err = fmt.Errorf("enroll %s: %w", peer, err)
	}
	return rec, certPEM, err
}

func (e *enroller) enroll(ctx context.Context, q api.EnrollRequest, peer netip.Addr) (Record, []byte, error) {
	now := time.Now()
	if err := e.limiter.allow(peer, now); err != nil {
		return Record{}, nil, err
	}
	pub, keyFP, err := checkRequest(q)
	if err != nil {
		e.limiter.failed(peer, now)
		return Record{}, nil, err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	var rec Record
	var use use
	for range maxConflicts {
		var back *readmission
		if use, back, err = e.checkToken(ctx, q, keyFP, now); err != nil {
			if errors.As(err, new(*api.Problem)) {
				e.limiter.failed(peer, now)
			}
			break
		}
		rec, err = e.admit(ctx, q, use, back, pub, keyFP, peer, now)
		if !errors.Is(err, state.ErrConflict) {
			break
		}
	}
	if p, refused := errors.AsType[*api.Problem](err); refused {
		e.table.noteRefused(RefusedNode{KeyFP: keyFP, Name: q.Name, Peer: peer, Cause: p.Error(), HasToken: use.token.ID != ""}, now)
	}
	if err != nil {
		return Record{}, nil, err
	}
	if err := e.table.reload(ctx, rec.ID); err != nil {
		return Record{}, nil, err
	}
	certPEM, _, err := e.authority.IssueNode([]byte(q.CSR), rec.ID)
	if err != nil {
		return Record{}, nil, err
	}
	e.tracker.markEnrolled(rec, peer, now)
	e.events.Record(ctx, api.Event{Kind: events.NodeEnrolled, Group: rec.Group, Node: rec.ID, Actor: string(rec.ID),
		Message: fmt.Sprintf("%s enrolled with the join token %s from %s", rec.Name, use.name(), peer)})
	e.log.Info("node enrolled", "node", rec.ID, "name", rec.Name, "group", rec.Group, "peer", peer)
	return rec, certPEM, nil
}

// recordRefusal records a refusal event, at most hourly for the same refusal and peer.
// A node refused by a full cluster keeps retrying.
func (e *enroller) recordRefusal(ctx context.Context, q api.EnrollRequest, peer netip.Addr, p *api.Problem) {
	if p.Status == http.StatusTooManyRequests || !e.refusals.first(refusal{loginlimit.Network(peer), p.Title}, time.Now()) {
		return
	}
	if binnacle.CheckName("group", string(q.Group)) != nil {
		q.Group = "" // a stranger's text is no group: it would stay as the label of a counter
	}
	e.events.Record(ctx, api.Event{Kind: events.NodeRefused, Group: q.Group, Actor: peer.String(), Message: "enrollment from " + peer.String() + " refused: " + p.Error()})
}

func checkRequest(q api.EnrollRequest) (ed25519.PublicKey, string, error) {
	if err := checkEnroll(q); err != nil {
		return nil, "", err
	}
	pub, keyFP, err := pki.ParseCSR([]byte(q.CSR))
	if err != nil {
		return nil, "", problem(http.StatusBadRequest, "The enrollment is not valid", "csr: %v", err)
	}
	return pub, keyFP, nil
}

// admit decides on one enrollment and writes the record. It returns ErrConflict if the
// state that it read has changed. back may be nil.
func (e *enroller) admit(ctx context.Context, q api.EnrollRequest, u use, back *readmission, pub ed25519.PublicKey, keyFP string, peer netip.Addr, now time.Time) (Record, error) {
	old, version, err := e.byFingerprint(ctx, keyFP)
	if err != nil {
		return Record{}, err
	}
	known := version != 0
	if known && !old.Revoked.IsZero() {
		return Record{}, errRevoked(old)
	}
	returns := back.allows(q, u)
	if !known && returns {
		old.Group = back.Group
	}
	group, err := chooseGroup(q.Group, u.token.Group, old.Group)
	if err != nil {
		return Record{}, err
	}
	// A repeat with the same key may follow a lost response, so it is not another use
	// of the token. A move to another group is, because it reveals that group's
	// configuration. A lost node that returns was counted when it first enrolled.
	uses := !known && !returns || group != old.Group
	if uses {
		if err := u.allowsUse(); err != nil {
			return Record{}, err
		}
	}
	clusterKey := keyForEnrollment(e.authority)
	if err := e.admitSeat(keyFP, now); err != nil {
		return Record{}, err
	}
	rec := Record{
		ID: old.ID, Group: group, Labels: q.Labels, KeyFP: keyFP, PublicKey: pub,
		Address: reachable(q.Address, peer), GossipAddress: reachable(q.GossipAddress, peer), Version: q.Version,
		Enrolled: old.Enrolled, Token: u.token.ID, ShortLived: u.token.ShortLived, Readmitted: old.Readmitted, ClusterKey: clusterKey,
	}
	if !known {
		rec.ID, rec.Enrolled, rec.Readmitted = newNodeID(), now.UTC(), back != nil && !back.Left
	}
	rec.Name = e.chooseName(q.Name, rec.ID, now)
	if !uses {
		return rec, e.write(ctx, rec, version, nil)
	}
	return rec, e.write(ctx, rec, version, &u)
}

// admitSeat asks the license for a seat, unless the key's node holds one.
func (e *enroller) admitSeat(keyFP string, now time.Time) error {
	if e.license == nil {
		return nil
	}
	e.table.mu.RLock()
	n := e.table.byKey[keyFP]
	holds := n != nil && e.seats.holds(n, now)
	taken := 0
	for _, o := range e.table.nodes {
		if e.seats.holds(o, now) || o != n && e.seats.awaits(o, now) {
			taken++
		}
	}
	e.table.mu.RUnlock()
	if holds {
		return nil
	}
	return e.license.Admit(taken)
}

// write stores rec over the record with the given version, or as a new one for 0. If u
// is not nil, the same write counts a use of the token.
func (e *enroller) write(ctx context.Context, rec Record, version int64, u *use) error {
	b, err := json.Marshal(rec)
	if err != nil {
		return fmt.Errorf("encode node %s: %w", rec.ID, err)
	}
	nodeKey := PrefixNodes + string(rec.ID)
	conds := []state.Cond{state.IfVersion(nodeKey, version)}
	ops := []state.Op{state.OpPut(nodeKey, b)}
	if version == 0 {
		conds = append(conds, state.IfAbsent(prefixKeys+rec.KeyFP))
		ops = append(ops, state.OpPut(prefixKeys+rec.KeyFP, []byte(rec.ID)))
	}
	if u != nil {
		useConds, useOps, err := u.ops()
		if err != nil {
			return err
		}
		conds, ops = append(conds, useConds...), append(ops, useOps...)
	}
	return e.store.Txn(ctx, conds, ops)
}

// byFingerprint reads the record of the node with that key, with its version,
// which is 0 if there is none.
func (e *enroller) byFingerprint(ctx context.Context, keyFP string) (Record, int64, error) {
	kv, err := e.store.Get(ctx, prefixKeys+keyFP)
	if errors.Is(err, state.ErrNotFound) {
		return Record{}, 0, nil
	} else if err != nil {
		return Record{}, 0, err
	}
	return state.GetJSON[Record](ctx, e.store, PrefixNodes+string(kv.Value))
}

// chooseGroup selects a node's group. The token's group, if set, is binding.
func chooseGroup(requested, token, old binnacle.Group) (binnacle.Group, error) {
	switch {
	case token != "" && requested != "" && token != requested:
		return "", problem(http.StatusForbidden, "The join token is for another group",
			"the token is for group %q but the node requested %q: create one with `binnacle token create --group %[2]s`, or omit the group", token, requested)
	case token != "":
		return token, nil
	case requested != "":
		return requested, nil
	case old != "":
		return old, nil
	}
	return binnacle.DefaultGroup, nil
}

// chooseName returns the requested name, with a number appended if a live node already
// has it. Without one, the id serves.
func (e *enroller) chooseName(requested string, id binnacle.NodeID, now time.Time) string {
	if requested == "" {
		return string(id)
	}
	taken := map[string]bool{}
	e.table.mu.RLock()
	for _, n := range e.table.nodes {
		if n.rec.ID == id || !n.rec.Revoked.IsZero() || !strings.HasPrefix(n.rec.Name, requested[:min(len(requested), 50)]) {
			continue
		}
		if v := lifeOf(n.signs, now, e.periods); v.State == api.Alive || v.State == api.Suspect {
			taken[n.rec.Name] = true
		}
	}
	e.table.mu.RUnlock()
	name := requested
	for i := 2; taken[name]; i++ {
		suffix := fmt.Sprintf("-%d", i)
		name = requested[:min(len(requested), 63-len(suffix))] + suffix
	}
	return name
}

func newNodeID() binnacle.NodeID {
	b := make([]byte, 6)
	rand.Read(b) // never fails
	return binnacle.NodeID("n-" + hex.EncodeToString(b))
}

// Renew issues a new certificate to the node identified by cs, whose old one may have
// expired. To change its key, a node must enroll again. Refusals are *api.Problem.
func (r *Registry) Renew(_ context.Context, cs *tls.ConnectionState, csrPEM []byte) (Record, []byte, error) {
	rec, err := r.Authenticate(cs, true)
	if err != nil {
		return Record{}, nil, err
	}
	_, keyFP, err := pki.ParseCSR(csrPEM)
	if err != nil {
		return Record{}, nil, problem(http.StatusBadRequest, "The renewal is not valid", "csr: %v", err)
	}
	if keyFP != rec.KeyFP {
		return Record{}, nil, problem(http.StatusBadRequest, "The renewal is not valid",
			"csr: its key is not the key of node %s: a new key needs a new enrollment", rec.ID)
	}
	certPEM, _, err := r.o.Authority.IssueNode(csrPEM, rec.ID)
	if err != nil {
		return Record{}, nil, err
	}
	r.log.Info("node certificate renewed", "node", rec.ID)
	return rec, certPEM, nil
}
