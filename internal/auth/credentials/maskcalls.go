package credentials

import (
	"regexp"
	"strings"
)

// This file masks the credentials that a configuration adds to the calls of its backends. It goes by
// fewer names than telemetry does, because a diff must show a change of sort_key or country_code.

var credentialName = regexp.MustCompile(`(?i)(^|api|app|access|secret|private|subscription|licen[cs]e|auth|client|consumer|user|functions|^x)[-_]?key$|` +
	`(token|credentials?|signature|auth|authorization|jwt|cookie)$|secret|passw|session|^(app_?id|sig|sid|pwd|code)$`)

// queryPair matches a pair in a JSON string. Its groups are the separator, the name and the value.
var queryPair = regexp.MustCompile(`([?&]|\\u0026)([\w.-]+)=((?:[^&#"'\\\s]|\\/)+)`)

// variable matches a reference or a placeholder.
var variable = regexp.MustCompile(`\$?\{[^{}]*\}`)

// maskQuery masks the credentials in the queries within a JSON string.
func maskQuery(text string) string {
	return queryPair.ReplaceAllStringFunc(text, func(pair string) string {
		m := queryPair.FindStringSubmatch(pair)
		if !credentialName.MatchString(m[2]) || strings.Contains(m[3], "{") {
			return pair
		}
		return m[1] + m[2] + "=" + redacted(m[3])
	})
}

const jsonText = `"(?:[^"\\\n]|\\.)*"`

var (
	// settingModifier matches a modifier of martian that sets a header, a pair or a cookie.
	settingModifier = regexp.MustCompile(`"(?:header|querystring|cookie)\.(?:Modifier|Append)"\s*:\s*\{(?:` + jsonText + `|[^{}"])*`)
	modifierName    = regexp.MustCompile(`(?i)"name"\s*:\s*"([^"]*)"`)
	modifierValue   = regexp.MustCompile(`(?i)"value"\s*:\s*(` + jsonText + `)`)
	keyHeader       = regexp.MustCompile(`(?i)^x-.*-key$`)
)

// maskModifiers masks the values that modifiers set under the name of a credential.
func maskModifiers(text string) string {
	return settingModifier.ReplaceAllStringFunc(text, func(modifier string) string {
		name, at := modifierName.FindStringSubmatch(modifier), modifierValue.FindStringSubmatchIndex(modifier)
		if name == nil || at == nil {
			return modifier
		}
		quoted := modifier[at[2]:at[3]]
		isCredential := credentialName.MatchString(name[1]) || keyHeader.MatchString(name[1])
		if !isCredential || variable.MatchString(quoted) || secretText.MatchString(quoted) { // MaskSecrets keeps the scheme of those
			return modifier
		}
		return modifier[:at[2]] + `"` + redacted(strings.Trim(quoted, `"`)) + `"` + modifier[at[3]:]
	})
}
