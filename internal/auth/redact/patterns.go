package redact

import (
	"regexp"
	"slices"
	"strings"
)

// rule finds secrets by their form or their place. The first group of the pattern is the secret.
// Patterns are slow, so each runs only on a text that has one of its hints.
type rule struct {
	hints   []string
	pattern *regexp.Regexp
}

func newRule(hints, pattern string) rule {
	return rule{strings.Fields(hints), regexp.MustCompile(pattern)}
}

// tokenRules find issued API keys and JSON Web Tokens.
var tokenRules = []rule{
	newRule("bnk_", `bnk_([a-z0-9]{8,})`),
	newRule("eyJ", `(\beyJ[\w-]+(?:\.[\w-]*)*|eyJ[\w-]+\.[\w-]*\.[\w.-]*)`),
}

// userInfo finds the credentials of a URL, also with a password that has an unescaped / or @.
var userInfo = newRule("@", `://([^\s/:"]*:\d*[^\d\s/"][^\s"]*|[^\s/"]*)@`)

const (
	secretHints = "passw pwd secret token credential key"
	secretName  = `(?:password|passwd|pwd|secret|token|credentials?|(?:api|access|private|secret)[_-]?key)`
)

// textRules apply to free text. Their hints are in lower case.
var textRules = []rule{
	userInfo,
	// Every value in the query or the fragment of a URL.
	newRule("=", `[?&#;][^\s"=?&#;]+=([^\s"&#]+)`),
	// Headers that carry credentials.
	newRule("authorization cookie x-", `(?i)\b(?:authorization|cookie|x-[\w-]*(?:key|token|secret))"?: ?\[?"?([^"\]\n]+)`),
	newRule("bearer basic", `(?i)\b(?:bearer|basic) +([^\s",;\\]+)`),
	// Values whose name says that they are secret: in quotes, after =, and after a colon. "token:"
	// alone is left out, because many errors go on with their cause there.
	newRule(secretHints, `(?i)`+secretName+`(?:=|": ?)"((?:[^"\\]|\\.)+)`),
	// The same as Python, Ruby, PHP and Node.js print their maps: 'name': b'value', "name" => "value".
	newRule(secretHints, `(?i)`+secretName+`["']? *(?:=>|[:=]) *[bu]?'((?:[^'\\]|\\.)+)'`),
	newRule(secretHints, `(?i)`+secretName+`["']? *(?:=> *|[:=] *[bu])"((?:[^"\\]|\\.)+)"`),
	newRule(secretHints, `(?i)(?:`+secretName+`=|\bkey=|\bpassword: ?)([^\s"&]+)`),
	newRule(secretHints, `(?i)(?:password|passwd|pwd|secret|api[-_]?key|(?:access|refresh|id|auth)[-_]?token)\\?["']? *[:=] *\\?["']?([^\s"'&,;\\]+)`),
	// Join tokens and API tokens.
	newRule(".", `\b(?:t-)?[a-z0-9]{6,}\.([\w-]{32,})`),
	newRule("-----begin", `-----BEGIN [A-Z ]*PRIVATE KEY-----([^-]+)`),
}

// applyRules applies the rules that have a hint in hinted, which is a form of text.
func applyRules(rules []rule, text, hinted string) string {
	for _, r := range rules {
		if slices.ContainsFunc(r.hints, func(hint string) bool { return strings.Contains(hinted, hint) }) {
			text = r.apply(text)
		}
	}
	return text
}

func (r rule) apply(text string) string {
	e := edit{text: text}
	for _, at := range r.pattern.FindAllStringSubmatchIndex(text, -1) {
		if !onlyReferences(text[at[2]:at[3]]) {
			e.replace(at[2], at[3], Redacted)
		}
	}
	return e.String()
}

// The lengths from which a word with a digit is taken for a generated key. One with hyphens must
// also mix the cases, because the names of hosts and pods have only one.
const minGenerated, minHyphenated = 20, 24

// announcesID matches the end of a text that an id or a hash follows.
var announcesID = regexp.MustCompile(`\b(?:id|(?i:(?:trace|span|node|request)_?id)|sha256|fingerprint|cluster_key|old_key|commit|commit_url)"?[=: ] ?"?$`)

// maskGenerated masks long words with digits, apart from ids and the names in references.
func maskGenerated(text string) string {
	inWord := func(r rune) bool { return isAlphanumeric(r) || r == '_' || r == '+' }
	generated := func(before, word string) bool {
		if len(word) < minGenerated || !strings.ContainsAny(word, "0123456789") {
			return false
		}
		before = before[max(0, len(before)-256):] // keeps the time linear
		inReference := max(strings.LastIndex(before, "${env:"), strings.LastIndex(before, "${file:")) > strings.LastIndexAny(before, "} ")
		return !inReference && !announcesID.MatchString(before)
	}
	text = maskWords(text, func(r rune) bool { return !inWord(r) && r != '-' }, func(before, word string) bool {
		return len(word) >= minHyphenated && word != strings.ToLower(word) && word != strings.ToUpper(word) && generated(before, word)
	})
	return maskWords(text, func(r rune) bool { return !inWord(r) }, generated)
}

// maskWords masks the words of text that are secret. before is all text in front of a word.
func maskWords(text string, separates func(rune) bool, secret func(before, word string) bool) string {
	e, end := edit{text: text}, 0
	for word := range strings.FieldsFuncSeq(text, separates) {
		start := end + strings.Index(text[end:], word)
		end = start + len(word)
		if secret(text[:start], word) {
			e.replace(start, end, Redacted)
		}
	}
	return e.String()
}

// edit replaces parts of a text from left to right. It allocates nothing until the first change.
type edit struct {
	text string
	out  []byte
	done int // text[:done] is in out
}

func (e *edit) replace(start, end int, with string) {
	e.out, e.done = append(append(e.out, e.text[e.done:start]...), with...), end
}

// String returns the result.
func (e *edit) String() string {
	if e.out == nil {
		return e.text
	}
	return string(e.out) + e.text[e.done:]
}
