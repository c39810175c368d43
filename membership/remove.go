package membership

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// Forget removes a node. With a valid token it can enroll again, under a new ID. An
// unknown node yields an *api.Problem with status 404.
func (r *Registry) Forget(ctx context.Context, id binnacle.NodeID, actor string) error {
	return r.forget(ctx, id, actor, "", false)
}

// DismissRevoked ends the probes of a revoked node, whose key stays banned. It reports whether id names one.
func (r *Registry) DismissRevoked(ctx context.Context, id binnacle.NodeID) (bool, error) {
	r.mu.RLock()
	n := r.nodes[id]
	isRevoked := n != nil && !n.rec.Revoked.IsZero()
	r.mu.RUnlock()
	if !isRevoked {
		return false, nil
	}
	key := PrefixNodes + string(id)
	rec, version, err := state.GetJSON[Record](ctx, r.o.Store, key)
	if err == nil {
		rec.Dismissed = true
		_, err = state.UpdateJSON(ctx, r.o.Store, key, rec, version)
	}
	if err != nil {
		return true, fmt.Errorf("forget the revoked node %s: %w", id, err)
	}
	return true, r.reload(ctx, id)
}

// forget is Forget with the manager's reason, which is empty if a person asks. If readmit is set,
// the node may enroll again with its old token.
func (r *Registry) forget(ctx context.Context, id binnacle.NodeID, actor, why string, readmit bool) error {
	rec, ok := r.Record(id)
	if !ok {
		return errNoNode(id)
	}
	var back *readmission
	n, _ := r.Get(id, time.Now())
	left, byPerson := !readmit && n.State == api.Left, why == ""
	if !left || byPerson {
		back = &readmission{KeyFP: rec.KeyFP, Group: rec.Group, Forgotten: time.Now().UTC(), Left: left}
	}
	if byPerson {
		back.Dismissed = id
	}
	if readmit {
		back.Token = rec.Token
	}
	if err := r.reconciler.erase(ctx, rec, back); err != nil {
		return fmt.Errorf("forget node %s: %w", id, err)
	}
	r.announceChange()
	r.log.Info("node forgotten", "node", id, "name", rec.Name, "actor", actor)
	r.events.Record(ctx, api.Event{Kind: events.NodeForgotten, Group: rec.Group, Node: id, NodeName: rec.Name, Actor: actor, Message: rec.Name + " was forgotten" + why})
	return nil
}

// Revoke permanently bars a node's key and ID, but keeps its join token; see
// RevokeWith. An unknown node yields an *api.Problem with status 404.
func (r *Registry) Revoke(ctx context.Context, id binnacle.NodeID, actor string) error {
	_, err := r.RevokeWith(ctx, id, RevokeOptions{Actor: actor, KeepToken: true})
	return err
}

// RevokeOptions holds the actor and the extent of a revocation.
type RevokeOptions struct {
	Actor string
	// KeepToken leaves the node's join token valid. Anyone with access to the machine
	// can then enroll again with a new key.
	KeepToken bool
}

// RevokeWith permanently bars a node's key and ID, and revokes its join token in the
// same transaction. The result reports the token's state. An unknown node yields an
// *api.Problem with status 404.
func (r *Registry) RevokeWith(ctx context.Context, id binnacle.NodeID, o RevokeOptions) (api.RevokedNode, error) {
	var rec Record
	var done api.RevokedNode
	for range maxConflicts {
		var err error
		if rec, done, err = r.revoke(ctx, id, o); err == nil {
			break
		} else if errors.As(err, new(*api.Problem)) {
			return api.RevokedNode{}, err
		} else if !errors.Is(err, state.ErrConflict) {
			return api.RevokedNode{}, fmt.Errorf("revoke node %s: %w", id, err)
		}
	}
	if err := r.reload(ctx, id); err != nil {
		return api.RevokedNode{}, fmt.Errorf("revoke node %s: %w", id, err)
	}
	done.TokenNodes = r.enrolledBy(done.Token)
	done.Detail = aboutToken(done)
	if name := r.DeclaredName(rec.Token); name != "" {
		done.Token, done.TokenNodes = rec.Token, r.enrolledBy(rec.Token)
		done.Detail = "its join secret is still valid, so anyone with the machine can enroll it again under another id: replace the file " + name + " in --credentials-dir"
	}
	r.announceChange()
	r.log.Info("node revoked", "node", id, "name", rec.Name, "actor", o.Actor, "token", done.Token, "token_revoked", done.TokenRevoked)
	message := rec.Name + " was revoked: its key is banned"
	if done.Detail != "" {
		message += "; " + done.Detail
	}
	r.events.Record(ctx, api.Event{Kind: events.NodeRevoked, Group: rec.Group, Node: id, NodeName: rec.Name, Actor: o.Actor, Message: message})
	return done, nil
}

// revoke writes a revocation. It returns ErrConflict if the node or its token changed
// concurrently.
func (r *Registry) revoke(ctx context.Context, id binnacle.NodeID, o RevokeOptions) (Record, api.RevokedNode, error) {
	var done api.RevokedNode
	key := PrefixNodes + string(id)
	rec, version, err := state.GetJSON[Record](ctx, r.o.Store, key)
	if errors.Is(err, state.ErrNotFound) || err == nil && !rec.Revoked.IsZero() {
		return rec, done, errNoNode(id)
	} else if err != nil {
		return rec, done, err
	}
	now := time.Now().UTC()
	rec.Revoked, rec.RevokedBy = now, o.Actor
	r.mu.RLock()
	if n := r.nodes[id]; n != nil {
		rec.RevokedPeer = n.lastPeer()
	}
	r.mu.RUnlock()
	b, err := json.Marshal(rec)
	if err != nil {
		return rec, done, err
	}
	conds, ops := []state.Cond{state.IfVersion(key, version)}, []state.Op{state.OpPut(key, b)}
	tokenKey := PrefixTokens + rec.Token
	token, tokenVersion, err := state.GetJSON[storedToken](ctx, r.o.Store, tokenKey)
	switch u := (use{token, tokenVersion}); {
	case errors.Is(err, state.ErrNotFound):
	case err != nil:
		return rec, done, err
	case !o.KeepToken:
		done.Token, done.TokenRevoked = rec.Token, true
		conds = append(conds, state.IfVersion(tokenKey, tokenVersion))
		ops = append(ops, state.OpDelete(tokenKey))
	case u.expired(now) == nil && u.allowsUse() == nil:
		done.Token = rec.Token
	}
	return rec, done, r.o.Store.Txn(ctx, conds, ops)
}

// RevokeAgain bars nodes in a control state that was restored from before they were
// revoked. It returns how many were members there. No registry may be open yet.
func RevokeAgain(ctx context.Context, store *state.Store, revoked []Record) (members int, err error) {
	for _, rec := range revoked {
		b, err := json.Marshal(rec)
		if err != nil {
			return members, fmt.Errorf("revoke node %s again: %w", rec.ID, err)
		}
		ops := []state.Op{state.OpPut(PrefixNodes+string(rec.ID), b), state.OpPut(prefixKeys+rec.KeyFP, []byte(rec.ID))}
		switch id, err := store.Get(ctx, prefixKeys+rec.KeyFP); {
		case errors.Is(err, state.ErrNotFound):
		case err != nil:
			return members, fmt.Errorf("revoke node %s again: %w", rec.ID, err)
		default:
			if was, _, err := state.GetJSON[Record](ctx, store, PrefixNodes+string(id.Value)); err == nil && was.Revoked.IsZero() {
				members++
			}
			if string(id.Value) != string(rec.ID) { // it was forgotten and has enrolled again
				ops = append(ops, state.OpDelete(PrefixNodes+string(id.Value)))
			}
		}
		if err := store.Txn(ctx, nil, ops); err != nil {
			return members, fmt.Errorf("revoke node %s again: %w", rec.ID, err)
		}
	}
	return members, nil
}

// enrolledBy counts the members that enrolled by a join token.
func (r *Registry) enrolledBy(token string) (count int) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, n := range r.nodes {
		if token != "" && n.rec.Token == token && n.rec.Revoked.IsZero() {
			count++
		}
	}
	return count
}

// aboutToken describes the state of a revoked node's join token, and the consequences.
func aboutToken(n api.RevokedNode) string {
	others := fmt.Sprintf("%d other nodes", n.TokenNodes)
	if n.TokenNodes == 1 {
		others = "1 other node"
	}
	switch {
	case n.Token == "":
		return ""
	case !n.TokenRevoked:
		return fmt.Sprintf("its join token %s is still valid, so anyone with the machine can enroll it again under another id: revoke it with `binnacle token revoke %s`", n.Token, n.Token)
	case n.TokenNodes > 0:
		return fmt.Sprintf("its join token %s was revoked, too; %s enrolled with it and can stay, but new ones need another token", n.Token, others)
	}
	return fmt.Sprintf("its join token %s was revoked, too", n.Token)
}

func errNoNode(id binnacle.NodeID) error {
	return problem(http.StatusNotFound, "No such node", "no node %.60q is registered", string(id))
}
