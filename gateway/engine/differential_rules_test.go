//go:build e2e && !race

package engine

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// A callRule is an intended difference between two releases. Its name stands in the upgrade notes.
type callRule struct {
	name string
	// apply returns what becomes of the old outcome under the rule.
	apply func(r generatedRequest, was, is callOutcome) callOutcome
}

// allowing makes a rule that accepts the new outcome as a whole if holds says so.
func allowing(name string, holds func(r generatedRequest, was, is callOutcome) bool) callRule {
	return callRule{name, func(r generatedRequest, was, is callOutcome) callOutcome {
		if holds(r, was, is) {
			return is
		}
		return was
	}}
}

var (
	valuesWithoutName = []string{"", "null", `""`, "[]", "[null]", `[{"id":3}]`, "{}", `{"id":3}`}
	verifiedOwner     = regexp.MustCompile(`owner\]?=(x:)?\{(JWT|resp)|[?&]\{(JWT\.v|resp0_v)\}`)
	repeatedPair      = regexp.MustCompile(`(?i)&(owner(%5B%5D)?=u2|owner%3Du2(=1)?|owner=1|owner|f\.owner=u2|k=9)(&|$)`)
	ambiguousRest     = regexp.MustCompile(`%2[Ff]|//|/\./`)
)

// callRules lead from 00338813 to this gateway.
var callRules = []callRule{
	allowing("A value names one thing", func(r generatedRequest, _, is callOutcome) bool {
		blank := !r.inQuery() && r.varied != variedParameter && (r.text() == "/" || r.text() == " ")
		return r.varied != "" && is.call == "" && (blank || slices.Contains(valuesWithoutName, r.value))
	}),
	{"A verified header has one spelling", func(_ generatedRequest, was, _ callOutcome) callOutcome {
		was.users = strings.TrimSuffix(was.users, " u2")
		return was
	}},
	allowing("Text is only text", func(r generatedRequest, was, is callOutcome) bool {
		return r.text() == "<nil>" && was.call == "" && strings.Contains(is.call, "%3Cnil%3E")
	}),
	{"Escapes stay", func(r generatedRequest, was, _ callOutcome) callOutcome {
		if strings.HasPrefix(r.pattern, "/a%2Fb/") {
			was.call = strings.Replace(was.call, "/a/b/", "/a%2Fb/", 1)
		}
		return was
	}},
	allowing("A value stays in its place", func(r generatedRequest, was, is callOutcome) bool {
		if r.varied == variedParameter && strings.Trim(r.text(), ".") == "" {
			return is.call == "" && strings.Count(r.pattern, "{") > 1
		}
		if r.varied == variedField && r.inQuery() && was.call == "" { // a space made the request line invalid
			return strings.Contains(r.text(), " ") && strings.Contains(is.call, url.PathEscape(r.text()))
		}
		escaped := strings.NewReplacer("?", "%3F", "#", "%23").Replace(r.text())
		return escaped != r.text() && strings.Contains(is.call, escaped) && (r.inQuery() || strings.Count(r.pattern, "{") > 1)
	}),
	{"A verified name is not repeated", func(r generatedRequest, was, is callOutcome) callOutcome {
		if verifiedOwner.MatchString(r.pattern) && lacksOnlyRepeatedPairs(was.call, is.call) {
			was.call = is.call
		}
		return was
	}},
	allowing("Checks judge every reading", func(r generatedRequest, _, is callOutcome) bool {
		return r.check != "none" && r.check != "prefix" && ambiguousRest.MatchString(r.rest) && is.call == ""
	}),
	allowing("A backend's script sees its call", func(r generatedRequest, _, is callOutcome) bool {
		return is.call == "/v2/of-prefix"+r.rest
	}),
}

// lacksOnlyRepeatedPairs reports whether is results from was by removing matches of repeatedPair.
func lacksOnlyRepeatedPairs(was, is string) bool {
	kept := strings.Split(is, "&")
	for pair := range strings.SplitSeq(was, "&") {
		if len(kept) > 0 && kept[0] == pair {
			kept = kept[1:]
		} else if !repeatedPair.MatchString("&" + pair) {
			return false
		}
	}
	return len(kept) == 0
}

// earlierCallRules lead from 52f62ce4 to 00338813.
var earlierCallRules = []callRule{
	allowing("A value names one thing", func(r generatedRequest, _, is callOutcome) bool {
		return r.varied != "" && is.call == "" && (r.value == "" || r.value == "null" || r.value == "[null]" || r.text() == "<nil>")
	}),
	{"Numbers keep their digits", func(_ generatedRequest, was, _ callOutcome) callOutcome {
		was.call = strings.ReplaceAll(was.call, "1234567890123456768", "1234567890123456789")
		return was
	}},
	allowing("Checks judge every reading", func(r generatedRequest, was, is callOutcome) bool {
		decoded, _ := url.PathUnescape(r.rest)
		return r.check == "authorizer" && was.call == "" && strings.HasPrefix(decoded, "/team/") && is.call == "/of-authorizer"+r.rest
	}),
}
