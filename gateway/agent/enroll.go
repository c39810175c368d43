package agent

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/declared"
	"github.com/binnacle-project/binnacle/internal/storage/fileowner"
	"github.com/binnacle-project/binnacle/internal/wait/nodetiming"
	"github.com/binnacle-project/binnacle/internal/wait/retry"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/membership"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// Backoff after a manager refuses an enrollment. It is short enough to notice a free
// seat or a new token soon, and long enough to limit the load from a wrong token.
const (
	refusedBase = 5 * time.Second
	refusedCap  = 30 * time.Second
)

// enroll asks for membership until it is granted or ctx ends. Meanwhile the node
// serves standalone. former, if not nil, is an identity that a manager no longer knew.
// If one accepts it again, enroll returns it with a nil response.
func (a *Agent) enroll(ctx context.Context, former *identity) (*identity, *api.EnrollResponse, error) {
	key, err := a.state.loadKey()
	if err != nil {
		return nil, nil, err
	}
	last := ""
	for n := 0; ; n++ {
		id, resp, err := a.enrollOnce(ctx, key)
		if err == nil {
			a.log.Info("enrolled", "node", id.NodeID, "cluster", id.Cluster, "group", id.Group)
			return id, &resp, nil
		}
		if former != nil && a.stillKnown(ctx, former) {
			a.log.Info("the manager recognizes this node again", "node", former.NodeID)
			return former, nil, nil
		}
		if ctx.Err() != nil {
			return nil, nil, ctx.Err()
		}
		a.metric("binnacle_agent_enroll_failures_total").Inc()
		if api.RefusedWith(err)/100 != 4 && a.needsBootstrap() { // a manager's refusal stands
			if perr := a.fetchFromPeers(ctx); perr != nil {
				err = fmt.Errorf("%w; no peer provided the group's configuration: %w", err, perr)
			}
		}
		a.credentials.settle()
		a.setJoin(joinWaiting, err.Error())
		// Repeated errors go to the debug log.
		if err.Error() != last {
			a.log.Warn("not a member of the cluster yet; serving standalone and retrying", "err", err)
			last = err.Error()
		} else {
			a.log.Debug("enrollment failed again", "err", err)
		}
		delay := nodetiming.RetryDelay(n, 0, rand.Float64())
		var r *api.Refusal
		if errors.As(err, &r) && r.Status < 500 {
			a.markTurnedAway()
			delay = retry.Backoff{First: refusedBase, Max: refusedCap, Jitter: 0.25}.Delay(n)
			delay = max(delay, min(r.RetryAfter, refusedCap))
		}
		if err := sleep.For(ctx, delay); err != nil {
			return nil, nil, err
		}
	}
}

// stillKnown asks whether a manager answers a poll of id after all. One that does not learns
// that the node is still serving.
func (a *Agent) stillKnown(ctx context.Context, id *identity) bool {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	_, err := a.managers.client().Plan(ctx, id.NodeID, api.PlanPoll{Node: string(id.Group) + "/" + id.Name})
	return err == nil
}

// enrollOnce tries each manager once and returns the first success. If all fail, it
// prefers a refusal to a connection error.
func (a *Agent) enrollOnce(ctx context.Context, key ed25519.PrivateKey) (*identity, api.EnrollResponse, error) {
	tok, err := a.token()
	if err == nil && tok.Fingerprint == "" {
		tok.Fingerprint, err = learnFingerprint(ctx, distinct(a.opts.Managers, a.managers.ranking()), tok)
	}
	if err != nil {
		return nil, api.EnrollResponse{}, err
	}
	csr, err := pki.NewCSR(key)
	if err != nil {
		return nil, api.EnrollResponse{}, err
	}
	rt := transport(pki.EnrollTLS(a.keyToTrust(tok.Fingerprint)))
	defer rt.CloseIdleConnections()
	var failed error
	for _, addr := range distinct(a.opts.Managers, a.managers.ranking()) {
		id, resp, err := a.enrollAt(ctx, api.NewNodeClient(addr, rt), api.EnrollRequest{
			TokenID: tok.ID, Secret: tok.Secret, CSR: string(csr),
			Name: a.opts.Name, Group: a.opts.Group, Labels: a.opts.Labels,
			Address: a.advertised(), GossipAddress: a.gossipAdvertised(), Version: binnacle.Version,
		}, key)
		if err == nil {
			return id, resp, nil
		}
		if failed == nil || outcomeRank(err) > outcomeRank(failed) {
			failed = err
		}
	}
	return nil, api.EnrollResponse{}, failed
}

func (a *Agent) enrollAt(ctx context.Context, c *api.NodeClient, req api.EnrollRequest, key ed25519.PrivateKey) (*identity, api.EnrollResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	resp, err := c.Enroll(ctx, req)
	if err != nil {
		return nil, resp, err
	}
	var id *identity
	saved, err := withOldKeys(savedIdentity{
		NodeID: resp.NodeID, Cluster: resp.Cluster, Name: resp.Name, Group: resp.Group,
		Certificate: resp.Certificate, CA: resp.CA, MembershipCert: resp.MembershipCert,
		GossipLabel: resp.GossipLabel, Enrolled: time.Now().UTC(),
	}, resp.OldKey, a.lastIdentity.Load())
	if err == nil {
		id, err = newIdentity(saved, key)
	}
	if err != nil {
		return nil, resp, fmt.Errorf("enroll at %s: invalid response: %w", c.Addr(), err)
	}
	return id, resp, a.state.saveIdentity(id)
}

// token reads the join token or join secret. It is not cached, because the file may appear
// or change while the node runs.
func (a *Agent) token() (membership.JoinToken, error) {
	text, err := declared.ReadText(a.opts.TokenFile)
	if err != nil {
		return membership.JoinToken{}, fmt.Errorf("join token (token_file of the @cluster block): %w", fileowner.Explain(err))
	}
	tok, err := parseToken(text)
	if err != nil {
		return membership.JoinToken{}, fmt.Errorf("join token file %s: %w", a.opts.TokenFile, err)
	}
	return tok, nil
}

// renew asks for a new certificate once a third of its lifetime has passed, or for a new cluster
// key. A failure is harmless, because even an expired certificate of a registered key can be renewed.
func (a *Agent) renew(ctx context.Context, id *identity, c *api.NodeClient) (*identity, error) {
	csr, err := pki.NewCSR(id.key)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	resp, err := c.Renew(ctx, api.RenewRequest{CSR: string(csr)})
	if err != nil {
		return nil, err
	}
	next, err := id.renewed(resp)
	if err != nil {
		return nil, fmt.Errorf("renew the certificate: invalid response: %w", err)
	}
	moved := next.fingerprint != id.fingerprint
	if err := a.state.saveIdentity(next); err != nil && moved {
		return nil, fmt.Errorf("save the new cluster key: %w", err) // a restart would undo the move
	} else if err != nil {
		a.log.Error("could not save the renewed certificate", "err", err)
	}
	a.setIdentity(next)
	if moved {
		a.log.Info("moved to the new cluster key", "key", next.fingerprint)
		a.gossip.wakeUp()
	}
	a.log.Info("the node's certificate was renewed", "until", next.cert.Leaf.NotAfter)
	return next, nil
}

// forgotten reports whether err says that the manager does not know this node:
// it was forgotten, and a valid token enrolls it again.
func forgotten(err error) bool { return api.RefusedWith(err) == http.StatusUnauthorized }
