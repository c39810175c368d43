package redact

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

const (
	// maxPlainValue is the longest value that is shown. Generated keys and tokens are
	// longer, whatever their parameter is called.
	maxPlainValue = 19
	// minToken is the length from which a word of letters and digits looks generated.
	minToken = 8
	// maxDigits admits a date, but not the number of a card, an account or a phone.
	maxDigits = 8
	// maxQuery is about how many bytes of a query a span holds.
	maxQuery = 1 << 10
)

// secretWords are parts of the names of headers that carry credentials.
var secretWords = []string{"auth", "cookie", "token", "secret", "password", "passwd", "-key", "_key", "apikey", "credential", "jwt", "session", "signature", "assertion", "csrf", "xsrf"}

// SecretHeader reports whether a header's name, in lower case, suggests a credential.
func SecretHeader(name string) bool {
	return slices.ContainsFunc(secretWords, func(word string) bool { return strings.Contains(name, word) })
}

// secretParams are parts of the names of parameters that carry credentials.
var secretParams = slices.Concat(secretWords, []string{
	"key", "sig", "pass", "pw", "pin", "otp", "code", "sess", "sid", "bearer", "ticket", "hmac", "hash", "card", "cvv",
	"cvc", "cred", "nonce", "saml", "mfa", "2fa", "verif", "invit", "licen", "ssn", "iban",
})

// Query returns a raw query with every value masked that may be a secret.
func (m Masker) Query(raw string) string { return m.query(m.Path(raw)) }

// query masks the values that look secret, or whose names do.
func (m Masker) query(raw string) string {
	var b strings.Builder
	b.Grow(min(len(raw), maxQuery))
	for pair := range strings.SplitSeq(raw, "&") {
		if b.Len() > 0 {
			b.WriteByte('&')
		}
		name, value, _ := strings.Cut(pair, "=")
		switch {
		case b.Len()+len(name) > maxQuery:
			return b.String() + "…"
		case onlyReferences(cmp.Or(value, name)) && len(pair) < maxQuery:
			b.WriteString(pair)
		case strings.Trim(value, "=") == "" && secretValue(name): // a bare token, padded or not
			b.WriteString(Redacted)
		case value != "" && (m.secretParam(name) || secretValue(value)):
			b.WriteString(name + "=" + Redacted)
		default:
			b.WriteString(pair)
		}
	}
	return b.String()
}

func (m Masker) secretParam(escaped string) bool {
	name, err := url.QueryUnescape(escaped)
	lower := strings.ToLower(name)
	return err != nil || slices.Contains(m.params, name) || slices.ContainsFunc(secretParams, func(word string) bool { return strings.Contains(lower, word) })
}

// secretValue also covers values with parts of their own: a URL with a query, JSON,
// user:password, or an e-mail address.
func secretValue(escaped string) bool {
	value, err := url.QueryUnescape(escaped)
	return err != nil || len(value) > maxPlainValue || strings.ContainsAny(value, "=@{:") || looksGenerated(value)
}

// looksGenerated recognizes short tokens and long numbers.
func looksGenerated(value string) bool {
	digits := 0
	for word := range strings.FieldsFuncSeq(value, func(r rune) bool { return !isAlphanumeric(r) }) {
		n := 0
		for _, r := range word {
			if unicode.IsDigit(r) {
				n++
			}
		}
		if digits += n; digits > maxDigits || len(word) >= minToken && n > 0 && n < len(word) {
			return true
		}
	}
	return false
}

// urlParameters matches the query or fragment of a URL within a text.
var urlParameters = regexp.MustCompile(`[?#][^\s#]*[^\s#":;,>]`)

// urls masks the queries and fragments of all URLs in a text.
func (m Masker) urls(text string) string {
	if !strings.ContainsAny(text, "?#") {
		return text
	}
	return urlParameters.ReplaceAllStringFunc(text, func(s string) string { return s[:1] + m.query(s[1:]) })
}

// Template masks the constants in a backend's url_pattern. Placeholders stay.
func (m Masker) Template(template string) string {
	template = m.Path(template)
	path, query, ok := strings.Cut(template, "?")
	if !ok {
		return template
	}
	pairs := strings.Split(query, "&")
	for i, pair := range pairs {
		if !placeholder.MatchString(pair) {
			pairs[i] = m.query(pair)
		}
	}
	return path + "?" + strings.Join(pairs, "&")
}

var placeholder = regexp.MustCompile(`^[^=]*=\{[\w.-]+\}$`)
