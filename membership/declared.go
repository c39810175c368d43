package membership

import (
	"crypto/ed25519"
	"net/http"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/declared"
	"github.com/binnacle-project/binnacle/membership/bootstrap"
)

// Declare replaces the declared join secrets with those among all. They work like join tokens
// of one group without limits, but are not stored, so their uses are not counted.
func (t *Tokens) Declare(all []declared.Credential) {
	var tokens []storedToken
	for _, c := range all {
		proof := c.Secret.Proof()
		if c.Kind.Joins() {
			tokens = append(tokens, storedToken{
				Token: api.Token{
					ID: c.Secret.ID(), Kind: KindJoin, Name: c.Name, Group: c.Group, Created: c.Modified,
					ShortLived: c.Kind == declared.JoinShortLived, Declared: true,
				},
				Hash: hashSecret(proof), BootstrapKey: bootstrap.TokenKey(proof).Public().(ed25519.PublicKey), proof: proof,
			})
		}
	}
	t.declared.Store(&tokens)
}

// allDeclared returns the declared join secrets. The caller must not change the slice.
func (t *Tokens) allDeclared() []storedToken {
	if all := t.declared.Load(); all != nil {
		return *all
	}
	return nil
}

func (t *Tokens) findDeclared(id string) (storedToken, bool) {
	for _, tok := range t.allDeclared() {
		if tok.ID == id {
			return tok, true
		}
	}
	return storedToken{}, false
}

// DeclaredName returns the name of the declared join secret id, or "".
func (r *Registry) DeclaredName(id string) string {
	tok, _ := r.o.Tokens.findDeclared(id)
	return tok.Name
}

// Vouch proves to the holder of the declared join secret id that this manager knows it too.
// An unknown id yields an *api.Problem with status 401.
func (r *Registry) Vouch(id, nonce string) (api.Voucher, error) {
	tok, ok := r.o.Tokens.findDeclared(id)
	if !ok {
		return api.Voucher{}, problem(http.StatusUnauthorized, "The join secret is not valid",
			"the manager does not know this join secret: put it into a file join.GROUP in the --credentials-dir of every manager")
	}
	fingerprint := r.o.Authority.Newest().Fingerprint()
	return api.Voucher{Fingerprint: fingerprint, MAC: declared.Claim{Fingerprint: fingerprint, Nonce: nonce}.Voucher(tok.proof)}, nil
}
