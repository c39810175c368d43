package effective

import (
	"encoding/base64"
	"maps"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// This file finds the settings under which no token passes, in the order in which krakend-jose meets them.

var algorithms = strings.Fields("EdDSA HS256 HS384 HS512 RS256 RS384 RS512 ES256 ES384 ES512 PS256 PS384 PS512")

const insecureKeys = "it has neither an https:// jwk_url nor disable_jwk_security"

// fault says why no token can pass, or returns "". s has been decoded from block. A reference can stand for any value.
func (s validatorSettings) fault(block any, g Gateway) (why string, stopsStart bool) {
	written, isObject := block.(map[string]any)
	isKnown := func(keys ...string) bool {
		return !slices.ContainsFunc(keys, func(key string) bool { return HasReference(written[key]) })
	}
	isMistyped := func(key string) bool {
		return isKnown(key) && !decodeBlock(map[string]any{key: written[key]}, new(validatorSettings))
	}
	isNoBase64 := func(text string) bool {
		_, err := base64.URLEncoding.DecodeString(text)
		return err != nil
	}
	keys := slices.Sorted(maps.Keys(written))
	mistyped := slices.IndexFunc(keys, isMistyped)
	url := strings.ToLower(s.URL)
	hasKeys := s.LocalPath != "" || strings.HasPrefix(url, "http://") || strings.HasPrefix(url, "https://")
	// binnacle-gateway refuses the file where KrakenD refuses the requests.
	isStrict := g == Binnacle
	switch {
	case !isObject && HasReference(block):
	case !isObject:
		return "it is no object", isStrict
	case mistyped >= 0:
		return "its " + strings.ToLower(keys[mistyped]) + " has the wrong type", isStrict
	case isKnown("jwk_url", "disable_jwk_security") && !strings.HasPrefix(s.URL, "https://") && !s.AllowsHTTP:
		return insecureKeys, isStrict
	case isKnown("alg") && !slices.Contains(algorithms, s.Algorithm):
		return "its alg is missing or unknown", true
	case isKnown("jwk_fingerprints") && slices.ContainsFunc(s.Fingerprints, isNoBase64):
		return "one of its jwk_fingerprints is not in the base64 of URLs", true
	case g == Community && s.Cache && s.LocalPath != "":
		return "it has both cache and jwk_local_path", true
	case isKnown("jwk_url") && !hasKeys:
		return "it has neither an HTTP address in jwk_url nor a jwk_local_path", false
	}
	return "", false
}

// SignerFault says why auth/signer makes the endpoint refuse every request, or returns "".
func (e *Endpoint) SignerFault() string {
	block, _ := e.Blocks[SignerBlock].(map[string]any)
	url, _ := block["jwk_url"].(string)
	isSecure := strings.HasPrefix(url, "https://") || !krakendfile.MeansOff(block["disable_jwk_security"])
	if block == nil || isSecure || HasReference(url) {
		return ""
	}
	return insecureKeys
}
