// Package jwks reads JSON Web Key Sets (RFC 7517) and keeps those of identity providers
// up to date. Package jwt decides which endpoints share a set, and checks the tokens.
package jwks

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/go-jose/go-jose/v3"
	krakendjose "github.com/krakend/krakend-jose/v2"
)

// ErrUnknownKey is returned for a key that a set does not have.
var ErrUnknownKey = errors.New("the key set has no such key")

// ID names a key.
type ID struct {
	// Strategy is a value of key_identify_strategy. Empty means kid.
	Strategy string
	Value    string
}

// Set is a list of keys. It is not changed after Parse.
type Set []jose.JSONWebKey

// Parse reads a key set. It skips keys that it does not understand (RFC 7517, section 5),
// unless no other is left. An empty list is valid: the provider has withdrawn its keys.
func Parse(data []byte) (Set, error) {
	var document struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if json.Unmarshal(data, &document) != nil || document.Keys == nil { // the error could quote a key
		return nil, errors.New(`want a JSON object with the list "keys"`)
	}
	var set Set
	var err error
	for _, raw := range document.Keys {
		var key jose.JSONWebKey
		if err = key.UnmarshalJSON(raw); err == nil {
			set = append(set, key)
		}
	}
	if len(set) == 0 && err != nil {
		return nil, fmt.Errorf("no key is usable: %w", err)
	}
	return set, nil
}

// Find returns a key, or nil. Of several with one ID the last counts, as in KrakenD.
func (s Set) Find(id ID) *jose.JSONWebKey {
	name := krakendjose.KeyIDGetterFactory(id.Strategy)
	for i := range slices.Backward(s) {
		if name.Get(&s[i]) == id.Value {
			return &s[i]
		}
	}
	return nil
}
