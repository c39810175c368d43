// Package redact masks secrets in text that leaves a node or goes into a support bundle. The
// values of ${env:…} and ${file:…} become their references. API keys, and whatever looks like a
// credential, become REDACTED. docs/reference/masking.md has the rules for operators.
//
// Each method of Masker is for one kind of text. The more a kind of text can quote, the more is
// masked in it: Name masks the least, and Text the most.
package redact

import (
	"net"
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

// Redacted replaces a secret, as the semantic conventions of OpenTelemetry ask.
const Redacted = "REDACTED"

// Secrets are what a configuration adds to the patterns.
type Secrets struct {
	// References is a result of Substitutions.
	References map[string]string
	// Keys are API keys in plain text.
	Keys []string
	// IsKey recognizes the API keys of which only a hash is known. It may be nil.
	IsKey func(word string) bool
	// Params name the query parameters that carry API keys.
	Params []string
}

// Masker masks the secrets of one configuration. The zero value knows only the patterns. It is
// safe for concurrent use.
type Masker struct {
	references, keys *replacer // nil is none
	pathKeys         *replacer // see ForPattern
	isKey            func(string) bool
	params           []string
}

// New returns a Masker for s.
func New(s Secrets) Masker {
	keys := map[string]string{}
	for _, key := range s.Keys {
		keys[key] = Redacted
	}
	return Masker{references: newReplacer(s.References), keys: newReplacer(keys), isKey: s.IsKey, params: s.Params}
}

// Name puts references in the place of their values, and masks nothing else. The endpoints and
// hosts of a configuration come out as its file spells them, so metrics can be joined with it.
func (m Masker) Name(text string) string { return m.references.replace(text) }

// Route is Name for the path of an endpoint. The result keeps the leading slash even if that came
// from a reference, because the manager names endpoints so, and takes anything else for no route.
func (m Masker) Route(path string) string {
	name := m.Name(path)
	if strings.HasPrefix(path, "/") && !strings.HasPrefix(name, "/") {
		return "/" + name
	}
	return name
}

// Address returns the name under which calls to host:port are reported. The port may be 0.
func (m Masker) Address(host string, port int) string {
	if m.references == nil {
		return host
	}
	// Two backends can have the same host, of which only one comes from a reference.
	suffix := ":" + strconv.Itoa(port)
	if name, ok := strings.CutSuffix(m.references.exact[net.JoinHostPort(host, suffix[1:])], suffix); ok {
		return strings.Trim(name, "[]")
	}
	return m.Name(host)
}

// Path masks a path, a URL without its query, or a value that a client chose. Ids stay.
func (m Masker) Path(path string) string {
	path = m.keys.replace(m.Name(path))
	if m.isKey != nil {
		path = m.hashedKeys(path)
	}
	return applyRules(tokenRules, path, path)
}

// Header masks the value of a header, which may have URLs in it.
func (m Masker) Header(value string) string {
	value = m.Path(value)
	if strings.Contains(value, "@") {
		value = userInfo.apply(value)
	}
	return m.urls(value)
}

// Text masks a log line, an error or any other text that can quote anything.
func (m Masker) Text(text string) string { return m.Member("", text) }

// Member is Text for the value of a JSON member. It keeps an id or a hash that the name announces.
func (m Masker) Member(name, text string) string {
	text = m.quoted(text)
	if announcesID.MatchString(name + "=") {
		return text
	}
	return maskGenerated(text)
}

// quoted masks the secrets that a text has in a known form or under a telling name.
func (m Masker) quoted(text string) string {
	text = m.urls(m.Path(text))
	return applyRules(textRules, text, strings.ToLower(text))
}

// Line is Text on one line of at most limit bytes, and an ellipsis if it was longer.
func (m Masker) Line(text string, limit int) string {
	text = m.Name(text) // before the cut, because a value can have spaces and several lines
	cut := len(text) > limit
	if cut { // at a space, because half of a secret may not be recognized
		text = text[:max(0, strings.LastIndexFunc(text[:limit], unicode.IsSpace))]
	}
	text = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, m.Text(text))
	if cut || len(text) > limit {
		return strings.ToValidUTF8(text[:min(len(text), limit)], "") + "…"
	}
	return text
}

// reference matches a reference, with the second dollar that escapes it.
var reference = regexp.MustCompile(`\$?\$\{(?:env|file):[^{}"\\]*\}`)

// onlyReferences reports whether text has references, and apart from them only punctuation.
func onlyReferences(text string) bool {
	if !strings.Contains(text, "${") {
		return false
	}
	rest := reference.ReplaceAllString(text, "")
	return rest != text && !strings.ContainsFunc(rest, isAlphanumeric)
}

func isAlphanumeric(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }
