package telemetry

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
)

const (
	// maxErrorText bounds the error on a span, in bytes.
	maxErrorText = 512
	// minKeyWord is the length from which a word with a digit is taken for a key.
	minKeyWord = 20
)

// textSecrets are the secrets that a pattern finds; its first group stays. Patterns are
// slow, so each runs only on a text that has one of its hints in lower case.
var textSecrets = []struct {
	hints   []string
	pattern *regexp.Regexp
}{
	{[]string{"@"}, regexp.MustCompile(`(://)[^\s/"]*(@)`)}, // a URL's password may contain @
	{[]string{"eyj"}, regexp.MustCompile(`()\beyJ[\w-]+(?:\.[\w-]*)*`)},
	{[]string{"bearer ", "basic "}, regexp.MustCompile(`(?i)(\b(?:bearer|basic) +)[^\s",;\\]+`)},
	{[]string{"passw", "secret", "key", "token"}, regexp.MustCompile(
		`(?i)((?:password|passwd|secret|api[-_]?key|(?:access|refresh|id|auth)[-_]?token)\\?["']? *[:=] *\\?["']?|\b(?:token|key)=)[^\s"'&,;\\]+`)},
}

// maskError returns the beginning of an error's text on one line, without what looks
// like a secret.
func maskError(text string) string {
	cut := len(text) > maxErrorText
	if cut { // at a space, because half of a secret may not be recognized
		text = text[:max(0, strings.LastIndexFunc(text[:maxErrorText], unicode.IsSpace))]
	}
	text = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, text)
	lower := strings.ToLower(text)
	for _, s := range textSecrets {
		if slices.ContainsFunc(s.hints, func(hint string) bool { return strings.Contains(lower, hint) }) {
			text = s.pattern.ReplaceAllString(text, "${1}"+redacted+"${2}")
		}
	}
	text = maskKeyWords(maskURLs(text))
	if cut || len(text) > maxErrorText {
		return strings.ToValidUTF8(text[:min(len(text), maxErrorText)], "") + "…"
	}
	return text
}

// maskKeyWords masks the long words that have a digit.
func maskKeyWords(text string) string {
	separates := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '_' && r != '+' }
	masked := text
	for word := range strings.FieldsFuncSeq(text, separates) {
		if len(word) >= minKeyWord && strings.ContainsFunc(word, unicode.IsDigit) {
			masked = strings.Replace(masked, word, redacted, 1)
		}
	}
	return masked
}
