package manager

import (
	"context"
	"crypto/ed25519"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/membership"
)

// validKeys returns the cluster keys that have not been ended. An ended one may have leaked.
func (m *Manager) validKeys() []ed25519.PublicKey {
	signing, newest := m.authority.Keys()
	return []ed25519.PublicKey{signing.PublicKey(), newest.PublicKey()}
}

// takeBackCredentials handles the revocations that a node returns after a restore, and records
// what became of them.
func (m *Manager) takeBackCredentials(ctx context.Context, n membership.Record, entries []api.Credential) (api.CredentialPosition, error) {
	r, err := m.credentials.TakeBack(ctx, n.Group, entries)
	if err != nil {
		return r.Position, err
	}
	if r.Refused+r.Omitted > 0 {
		m.log.Warn("ignored revocations that a node has returned", "node", n.ID, "name", n.Name, "forged_or_malformed", r.Refused, "beyond_the_review_limit", r.Omitted)
	}
	var parts []string
	if r.Revocations > 0 {
		parts = append(parts, words.Plural(r.Revocations, "revocation"))
	}
	if r.Lifts > 0 {
		parts = append(parts, words.Plural(r.Lifts, "lift"))
	}
	if r.Pending > 0 {
		parts = append(parts, words.Plural(r.Pending, "unverified revocation")+" for `binnacle revocation review`")
	}
	if len(parts) > 0 {
		m.record(ctx, api.Event{Kind: events.RevocationsRecovered, Group: n.Group, Node: n.ID, NodeName: n.Name, Actor: "manager",
			Message: n.Name + " returned what the restore had lost: " + words.And(parts)})
	}
	return r.Position, nil
}
