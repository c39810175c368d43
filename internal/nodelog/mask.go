package nodelog

import (
	"regexp"
	"strings"
)

const redacted = "REDACTED"

// secrets match the usual places of a secret. Group 1 and, if present, group 2 surround it.
var secrets = []*regexp.Regexp{
	// The credentials of a URL, also with a password that has an unescaped slash.
	regexp.MustCompile(`(://)(?:[^\s/:"]*:\d*[^\d\s/"][^\s"]*|[^\s/"]*)(@)`),
	// Every value in the query or the fragment of a URL.
	regexp.MustCompile(`([?&#;][^\s"=?&#;]+=)[^\s"&#]+`),
	// Headers that carry credentials.
	regexp.MustCompile(`(?i)(\b(?:authorization|cookie|x-[\w-]*(?:key|token|secret))"?: ?\[?"?)[^"\]\n]+`),
	regexp.MustCompile(`(\b(?:[Bb]earer|Basic) )[\w.~+/=-]{8,}`),
	// Assignments and JSON members whose name says that they are secret.
	regexp.MustCompile(`(?i)(` + secretName + `(?:=|": ?)")(?:[^"\\]|\\.)*`),
	regexp.MustCompile(`(?i)(` + secretName + `=|\bpassword: ?)[^\s"&]+`),
	// Issued API keys, JSON Web Tokens, join tokens and API tokens.
	regexp.MustCompile(`(\bbnk_)[a-z0-9]+`),
	regexp.MustCompile(`()\beyJ[\w-]+\.[\w.-]*`),
	regexp.MustCompile(`(\b(?:t-)?[a-z0-9]{6,}\.)[\w-]{32,}`),
	regexp.MustCompile(`(-----BEGIN [A-Z ]*PRIVATE KEY-----)[^-]*`),
}

const secretName = `(?:password|passwd|pwd|secret|token|credentials?|(?:api|access|private|secret)[_-]?key)`

var longWord = regexp.MustCompile(`[\w+-]{24,}`)

// Mask replaces everything in text that looks like a secret.
func Mask(text string) string {
	for _, secret := range secrets {
		text = secret.ReplaceAllString(text, "${1}"+redacted+"${2}")
	}
	return longWord.ReplaceAllStringFunc(text, func(word string) string {
		// Mixed case with digits is a generated key. Host names, hashes and ids have one case.
		if strings.ContainsAny(word, "0123456789") && word != strings.ToLower(word) && word != strings.ToUpper(word) {
			return redacted
		}
		return word
	})
}
