package telemetry

import (
	"regexp"
	"strings"
	"unicode"
)

const (
	// maxErrorText bounds the error on a span, in bytes.
	maxErrorText = 512
)

var (
	// urlUser matches the user and password of a URL. A password may contain @.
	urlUser = regexp.MustCompile(`://[^\s/"]*@`)
	// credential matches what follows an authentication scheme or the name of a secret.
	credential = regexp.MustCompile(`(?i)(\b(?:bearer|basic) +|(?:password|passwd|secret|api[-_]?key|(?:access|refresh|id|auth)[-_]?token)\\?"? *[:=] *\\?"?|\b(?:token|key)=)[^\s"&,;\\]+`)
	// longWord matches a JWT, or a word that is taken for a key if it has a digit.
	longWord = regexp.MustCompile(`eyJ[\w-]+(?:\.[\w-]*)*|[\w+]{20,}=*`)
)

// maskError returns the beginning of an error's text on one line, without what looks
// like a secret.
func maskError(text string) string {
	cut := len(text) > maxErrorText
	if cut { // at a space, because half of a secret may not be recognized
		text = text[:maxErrorText]
		text = text[:max(0, strings.LastIndexFunc(text, unicode.IsSpace))]
	}
	text = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, text)
	text = maskURLs(urlUser.ReplaceAllLiteralString(text, "://"+redacted+"@"))
	text = credential.ReplaceAllString(text, "${1}"+redacted)
	text = longWord.ReplaceAllStringFunc(text, func(word string) string {
		if strings.HasPrefix(word, "eyJ") || strings.ContainsFunc(word, unicode.IsDigit) {
			return redacted
		}
		return word
	})
	if cut || len(text) > maxErrorText {
		return strings.ToValidUTF8(text[:min(len(text), maxErrorText)], "") + "…"
	}
	return text
}
