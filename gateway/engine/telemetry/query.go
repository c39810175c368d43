package telemetry

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

const (
	// redacted replaces a secret, as the semantic conventions ask.
	redacted = "REDACTED"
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

// secretParams are parts of the names of parameters that carry credentials.
var secretParams = slices.Concat(secretWords, []string{
	"key", "sig", "pass", "pw", "pin", "otp", "code", "sess", "sid", "bearer", "ticket", "hmac", "hash", "card", "cvv",
	"cvc", "cred", "nonce", "saml", "mfa", "2fa", "verif", "invit", "licen", "ssn", "iban",
})

// maskQuery returns a raw query with every value masked that may be a secret.
func maskQuery(raw string) string {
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
		case strings.Trim(value, "=") == "" && secretValue(name): // a bare token, padded or not
			b.WriteString(redacted)
		case value != "" && (secretName(name) || secretValue(value)):
			b.WriteString(name + "=" + redacted)
		default:
			b.WriteString(pair)
		}
	}
	return b.String()
}

// parameter matches a parameter at the start of a query, or within a URL.
var parameter = regexp.MustCompile(`(?:^|[?&;])[^?&;=]+=[^&]*`)

// maskParams masks the values of the named parameters in a query or a URL.
func maskParams(text string, names []string) string {
	if len(names) == 0 {
		return text
	}
	return parameter.ReplaceAllStringFunc(text, func(pair string) string {
		escaped, _, _ := strings.Cut(pair, "=")
		if name, _ := url.QueryUnescape(strings.TrimLeft(escaped, "?&;")); slices.Contains(names, name) {
			return escaped + "=" + redacted
		}
		return pair
	})
}

func secretName(escaped string) bool {
	name, err := url.QueryUnescape(escaped)
	name = strings.ToLower(name)
	return err != nil || slices.ContainsFunc(secretParams, func(word string) bool { return strings.Contains(name, word) })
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
	for word := range strings.FieldsFuncSeq(value, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }) {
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

// maskURLs masks the queries and fragments of all URLs in a text.
func maskURLs(text string) string {
	if !strings.ContainsAny(text, "?#") {
		return text
	}
	return urlParameters.ReplaceAllStringFunc(text, func(s string) string { return s[:1] + maskQuery(s[1:]) })
}

// maskTemplate masks the constants in a backend's url_pattern. Placeholders stay.
func maskTemplate(template string) string {
	path, query, ok := strings.Cut(template, "?")
	if !ok {
		return template
	}
	pairs := strings.Split(query, "&")
	for i, pair := range pairs {
		if !placeholder.MatchString(pair) {
			pairs[i] = maskQuery(pair)
		}
	}
	return path + "?" + strings.Join(pairs, "&")
}

var placeholder = regexp.MustCompile(`^[^=]*=\{[\w.-]+\}$`)
