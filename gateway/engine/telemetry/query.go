package telemetry

import (
	"net/url"
	"slices"
	"strings"
)

const (
	// redacted replaces a secret, as the semantic conventions ask.
	redacted = "REDACTED"
	// maxPlainValue is the longest value that is shown. Generated keys and tokens are
	// longer, whatever their parameter is called.
	maxPlainValue = 19
	// maxQuery is about how many bytes of a query a span holds.
	maxQuery = 1 << 10
)

// secretParams are parts of the names of parameters that carry credentials.
var secretParams = slices.Concat(secretWords, []string{
	"key", "sig", "pass", "pw", "pin", "otp", "code", "sess", "sid", "jwt", "bearer", "ticket", "hmac", "hash", "card", "cvv",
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

func secretName(escaped string) bool {
	name, err := url.QueryUnescape(escaped)
	name = strings.ToLower(name)
	return err != nil || slices.ContainsFunc(secretParams, func(word string) bool { return strings.Contains(name, word) })
}

// secretValue also covers values with parts of their own: a URL with a query, JSON, or
// an e-mail address.
func secretValue(escaped string) bool {
	value, err := url.QueryUnescape(escaped)
	return err != nil || len(value) > maxPlainValue || strings.ContainsAny(value, "=@{")
}
