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
	namesOwner        = regexp.MustCompile(`(?i)^(f\.)?(o|%6F)wner(\[\])?(=|$)`)
	ambiguousRest     = regexp.MustCompile(`%2[Ff]|//|/\./`)
)

var pairsArrive = callRule{"A forwarded pair arrives", func(r generatedRequest, was, _ callOutcome) callOutcome {
	name, value, _ := strings.Cut(r.unparsed, "=")
	if was.call == "" || strings.Contains(was.call, name) {
		return was
	}
	if !strings.Contains(was.call, "?") {
		was.call += "?"
	} else if strings.Index(was.call, "?") < len(was.call)-1 {
		was.call += "&"
	}
	was.call += name + "=" + url.QueryEscape(value)
	return was
}}

var conflictsAreRefused = allowing("A conflict gets 400", func(r generatedRequest, _, is callOutcome) bool {
	repeats := namesOwner.MatchString(r.query) || namesOwner.MatchString(r.text()) || r.query == "k=9" && r.text() == "k=2"
	return repeats && verifiedOwner.MatchString(r.pattern) && is.call == "" && strings.HasPrefix(is.response, "400")
})

// callRulesSince has the rules that lead from each release to this gateway.
var callRulesSince = map[string][]callRule{
	"00338813": earlierCallRules,
	"275c3f23": callRules,
	"02899b12": {},
	"fd222f53": {},
	"eb6c9972": {},
}

// callRules lead from 275c3f23 to this gateway. The last four allow any outcome, so the comparisons
// with the other releases decide whether it is right.
var callRules = []callRule{
	pairsArrive,
	conflictsAreRefused,
	allowing("An error body loses only credentials", func(_ generatedRequest, was, is callOutcome) bool {
		return strings.Contains(was.response, "${env:") && was.call == is.call
	}),
	allowing("A claim can be empty", func(r generatedRequest, was, _ callOutcome) bool {
		return r.allowsEmptyClaim() && was.call == ""
	}),
	allowing("Code stays as it is written", func(r generatedRequest, _, _ callOutcome) bool {
		return r.literal != "" && r.body == r.literal
	}),
	allowing("A script can empty a parameter", func(r generatedRequest, _, _ callOutcome) bool {
		return r.literal != "" && r.text() == "all"
	}),
}

// earlierCallRules lead from 00338813 to this gateway.
var earlierCallRules = []callRule{
	allowing("A value names one thing", func(r generatedRequest, _, is callOutcome) bool {
		blank := !r.inQuery() && r.varied != variedParameter && (r.text() == "/" || r.text() == " ")
		return r.varied != "" && !r.allowsEmptyClaim() && is.call == "" && (blank || slices.Contains(valuesWithoutName, r.value))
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
	pairsArrive,
	conflictsAreRefused,
	{"A verified name is not repeated", func(r generatedRequest, was, _ callOutcome) callOutcome {
		if first, rest, ok := strings.Cut(was.call, "owner=u1"); ok && r.query == "owner=u1" {
			was.call = first + "owner=u1" + strings.Replace(rest, "&owner=u1", "", 1)
		}
		if r.text() == "owner=u2" && r.varied == variedField {
			was.call = strings.Replace(was.call, "?owner=u2&owner=u2", "?owner=u2", 1)
		}
		return was
	}},
	{"Errors are masked", func(r generatedRequest, was, _ callOutcome) callOutcome {
		if strings.Contains(r.pattern, "SHOP_KEY") {
			was.response = strings.ReplaceAll(was.response, vendorKey, "${env:SHOP_KEY}")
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
