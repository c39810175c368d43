package agent

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/declared"
	"github.com/binnacle-project/binnacle/membership"
)

// parseToken reads a join token or a declared join secret. The token of a secret has no
// fingerprint: a manager or a peer's bundle must vouch for one.
func parseToken(text string) (membership.JoinToken, error) {
	tok, err := membership.ParseJoinToken(text)
	if err == nil || text == "" || declared.IsJoinToken(text) {
		return tok, err
	}
	secret, err := declared.ParseSecret(text)
	if err != nil {
		return tok, fmt.Errorf("it is neither a join token (id.secret.fingerprint) nor a join secret: %w", err)
	}
	return membership.JoinToken{ID: secret.ID(), Secret: secret.Proof()}, nil
}

// learnFingerprint returns the fingerprint for which a manager vouches with the join secret
// of tok. If all fail, it prefers a refusal to a connection error.
func learnFingerprint(ctx context.Context, managers []string, tok membership.JoinToken) (_ string, failed error) {
	// The voucher authenticates itself, and the request carries only the secret's public id.
	rt := transport(&tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true})
	defer rt.CloseIdleConnections()
	nonce := rand.Text()
	for _, addr := range managers {
		try, cancel := context.WithTimeout(ctx, 10*time.Second)
		v, err := api.NewNodeClient(addr, rt).Voucher(try, tok.ID, nonce)
		cancel()
		switch {
		case err == nil && declared.Claim{Fingerprint: v.Fingerprint, Nonce: nonce}.Verify(v.MAC, tok.Secret):
			return v.Fingerprint, nil
		case err == nil:
			err = fmt.Errorf("the server at %s did not prove that it knows the join secret", addr)
		}
		if failed == nil || outcomeRank(err) > outcomeRank(failed) {
			failed = err
		}
	}
	return "", failed
}
