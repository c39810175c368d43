package credentials

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/internal/schema/blocks"
)

// jsonToken matches the keys, strings and brackets of JSON.
var jsonToken = regexp.MustCompile(`("(?:[^"\\\n]|\\.)*")(\s*:)?|[{}\[\]]`)

// secretText matches what is a secret wherever it stands: a bcrypt hash, the password of a URL,
// and the value of an Authorization header. Its groups are what stays.
var secretText = regexp.MustCompile(`\$2[abxy]\$\d\d\$[./\w]{53}|(://[^/:@"\s]*:)[^/@"\s]+(@)|("(?:Bearer|Basic) )[\w.~+/=-]{12,}(")`)

// signsOfSecrets has a character of each match of secretText and queryPair. It spares most tokens both patterns.
const signsOfSecrets = "$@B="

// MaskSecrets replaces the secrets in the text of a configuration, which need not be
// valid JSON. Different secrets get different replacements, so that a diff still shows a change.
func MaskSecrets(text string) string {
	path := []string{""} // the last key at each depth; empty in a list
	return jsonToken.ReplaceAllStringFunc(maskModifiers(text), func(token string) string {
		switch {
		case token == "{" || token == "[":
			path = append(path, "")
		case token == "}" || token == "]":
			path = path[:max(len(path)-1, 1)]
		case strings.HasSuffix(token, ":"):
			_ = json.Unmarshal([]byte(strings.TrimSuffix(token, ":")), &path[len(path)-1]) // an invalid key names no block
		case isSecret(path) && !strings.HasPrefix(token, `"${`): // a reference is no secret
			return `"` + redacted(token[1:len(token)-1]) + `"`
		}
		if !strings.ContainsAny(token, signsOfSecrets) {
			return token
		}
		return secretText.ReplaceAllStringFunc(maskQuery(token), func(secret string) string {
			if strings.Contains(secret, "${") {
				return secret
			}
			stays := secretText.FindStringSubmatch(secret)
			return stays[1] + stays[3] + redacted(secret) + stays[2] + stays[4]
		})
	})
}

func redacted(secret string) string { return "REDACTED " + DefaultName(Digest(secret)) }

// isSecret reports whether path leads through a block, and then through one of its secret keys.
// The block may be commented out.
func isSecret(path []string) bool {
	for i, name := range path {
		for _, secret := range blocks.Find(strings.TrimLeft(name, "@_#$/ ")).Secrets {
			if slices.ContainsFunc(path[i+1:], func(key string) bool { return strings.EqualFold(key, secret) }) {
				return true
			}
		}
	}
	return false
}
