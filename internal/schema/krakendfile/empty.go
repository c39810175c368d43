package krakendfile

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/internal/schema/blocks"
)

// An empty value turns some checks off, and is a credential that everybody knows. In such places, an
// empty reference gets a value that nothing matches. The rest of the configuration still runs.

// emptyStandIn is unguessable, and equal within a process, so that resolving twice gives one result.
var emptyStandIn = emptyPrefix + rand.Text()

const emptyPrefix = "empty-reference-"

// HadEmptyReference reports whether a resolved text has the value that replaces an empty reference in a check.
func HadEmptyReference(text string) bool { return strings.Contains(text, emptyPrefix) }

// A resolution is one reference with its value. The offsets are those in the configuration.
type resolution struct {
	start, end int
	value      string
}

// tightenEmpty replaces the empty values that would loosen a check. raw is valid JSON.
func tightenEmpty(raw []byte, all []resolution) {
	isEmpty := func(r resolution) bool { return strings.TrimSpace(r.value) == "" }
	if !slices.ContainsFunc(all, isEmpty) {
		return
	}
	eachText(json.NewDecoder(bytes.NewReader(raw)), nil, func(keys []string, start, end int) {
		start += bytes.IndexByte(raw[start:], '"') + 1
		count := 0
		for count < len(all) && all[count].start < end {
			count++
		}
		inText := slices.Clip(all[:count])
		all = all[count:]
		allEmpty := !slices.ContainsFunc(inText, func(r resolution) bool { return !isEmpty(r) })
		for i, r := range inText {
			if isEmpty(r) && r.start >= start { // an earlier one is in a key
				place := emptyPlace{keys, unquoted(raw[start:r.start]), unquoted(raw[r.end : end-1]), allEmpty}
				inText[i].value = cmp.Or(place.strictValue(), r.value)
			}
		}
	})
}

// eachText calls visit for each string in the next value of d, with the keys that lead to it. The
// range of offsets ends with its closing quote, and can begin before its opening one.
func eachText(d *json.Decoder, keys []string, visit func(keys []string, start, end int)) {
	d.UseNumber()
	start := d.InputOffset()
	token, _ := d.Token() // the text is valid
	switch token := token.(type) {
	case string:
		visit(keys, int(start), int(d.InputOffset()))
	case json.Delim:
		for d.More() {
			inner := keys
			if token == '{' {
				key, _ := d.Token()
				inner = append(keys, key.(string))
			}
			eachText(d, inner, visit)
		}
		_, _ = d.Token()
	}
}

// unquoted decodes a part of a JSON string.
func unquoted(part []byte) (text string) {
	_ = json.Unmarshal([]byte(`"`+string(part)+`"`), &text) // a reference splits no escape
	return text
}

// An emptyPlace is where an empty reference stands.
type emptyPlace struct {
	keys          []string
	before, after string // the rest of its string
	allEmpty      bool   // the other references of that string are empty too
}

// strictValue returns the value that keeps a check closed, or "" if an empty value does no harm.
func (p emptyPlace) strictValue() string {
	i := slices.IndexFunc(p.keys, func(key string) bool { return blocks.Find(key).Guards })
	if i < 0 {
		return ""
	}
	key := strings.ToLower(p.keys[len(p.keys)-1])
	authenticates := blocks.Find(p.keys[i]).Credential != ""
	wholeText := p.allEmpty && reference.ReplaceAllString(p.before+p.after, "") == ""
	switch {
	case authenticates && wholeText && key == "scopes_matcher" && p.before == "":
		return "all"
	case authenticates && wholeText && (key == "issuer" || key == "scopes_key"):
		return emptyStandIn
	case authenticates && p.allEmpty && !wholeText && key == "key": // a key that is wholly empty is a fault
		return emptyStandIn
	case (key == "check_expr" || key == "pre") && p.isCompared():
		return emptyStandIn
	}
	return ""
}

// These match the code around a reference that is a whole literal, or all of one after Bearer or Basic.
var (
	opensLiteral   = regexp.MustCompile(`['"](Bearer |Basic )?$`)
	followsEquals  = regexp.MustCompile(`([=!~]=|\bin\s*\[([^\]]*,)?)\s*$`)
	precedesEquals = regexp.MustCompile(`^['"]\s*([=!~]=|in\b)`)
	followsSearch  = regexp.MustCompile(`\.(startsWith|endsWith|contains|matches)\(\s*$`)
	negation       = regexp.MustCompile(`![^=]|\bfalse\b`)
	testsForEmpty  = regexp.MustCompile(`\}['"]\s*[=!~]=\s*(''|"")|(''|"")\s*[=!~]=\s*['"]\$\{`)
)

// isCompared reports whether a condition or a script demands that something matches the reference.
func (p emptyPlace) isCompared() bool {
	code := p.before + "${}" + p.after
	leading := opensLiteral.ReplaceAllString(p.before, "")
	isLiteral := leading != p.before && strings.IndexAny(p.after, `'"`) == 0
	if !isLiteral || testsForEmpty.MatchString(code) { // then its author has decided what empty means
		return false
	}
	searched := followsSearch.MatchString(leading) && !negation.MatchString(code)
	return searched || followsEquals.MatchString(leading) || precedesEquals.MatchString(p.after)
}
