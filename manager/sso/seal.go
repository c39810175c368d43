package sso

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
)

// sealed is the plaintext of a stored login.
type sealed struct {
	Person Person `json:"person"`
	Grant  grant  `json:"grant"`
}

// newSealer derives a key for one issuer and client, so that a refresh token is never
// sent to another provider after the flags change.
func newSealer(o Options) (cipher.AEAD, error) {
	if len(o.SealKey) == 0 {
		o.SealKey = []byte(rand.Text())
	}
	key, err := hkdf.Key(sha256.New, o.SealKey, nil, fmt.Sprintf("binnacle sso login 1 %q %q", o.Issuer, o.ClientID), 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// SetSealKey replaces Options.SealKey. Logins that were sealed with another key end.
func (p *Provider) SetSealKey(key []byte) error {
	sealer, err := newSealer(Options{Issuer: p.options.Issuer, ClientID: p.options.ClientID, SealKey: key})
	if err == nil {
		p.sealer.Store(&sealer)
	}
	return err
}

// Seal encrypts a person and their refresh token for storage.
func (p *Provider) Seal(who Person) (string, error) {
	b, err := json.Marshal(sealed{who, who.grant})
	if err != nil {
		return "", fmt.Errorf("seal the login of %s: %w", who.Name, err)
	}
	return base64.RawStdEncoding.EncodeToString((*p.sealer.Load()).Seal(nil, nil, b, nil)), nil
}

// Unseal reverses Seal. It returns ErrEnded for text that was not sealed with the same
// key, issuer and client.
func (p *Provider) Unseal(text string) (Person, error) {
	b, err := base64.RawStdEncoding.DecodeString(text)
	if err == nil {
		b, err = (*p.sealer.Load()).Open(nil, nil, b, nil)
	}
	var s sealed
	if err != nil || json.Unmarshal(b, &s) != nil {
		return Person{}, ErrEnded
	}
	s.Person.grant = s.Grant
	return s.Person, nil
}
