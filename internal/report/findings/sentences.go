package findings

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// predicates continue "3 of 50 responses" or "3 of 50 calls to /users". NAME is the difference's name.
var predicates = map[string]string{
	api.DiffFieldLost:       "lose NAME",
	api.DiffFieldAdded:      "gain NAME",
	api.DiffFieldType:       "have a different type in NAME",
	api.DiffFieldValue:      "have a different value in NAME",
	api.DiffBody:            "have a different body",
	api.DiffHeaderLost:      "lose the header NAME",
	api.DiffHeaderAdded:     "gain the header NAME",
	api.DiffHeaderValue:     "have a different value in the header NAME",
	api.DiffCookieLost:      "no longer set the cookie NAME",
	api.DiffCallOrderLost:   "no longer wait for the call to NAME",
	api.DiffCallOrderAdded:  "now wait for the call to NAME",
	api.DiffCallLost:        "are no longer made",
	api.DiffCallAdded:       "are new",
	api.DiffCallMethod:      "change their method to NAME",
	api.DiffCallHost:        "go to a different host",
	api.DiffCallTLS:         "have different TLS settings",
	api.DiffCallPath:        "have a different path",
	api.DiffCallBody:        "have a different body",
	api.DiffCallQueryLost:   "lose the query parameter NAME",
	api.DiffCallQueryAdded:  "gain the query parameter NAME",
	api.DiffCallQueryValue:  "have a different value in the query parameter NAME",
	api.DiffCallHeaderLost:  "lose the header NAME",
	api.DiffCallHeaderAdded: "gain the header NAME",
	api.DiffCallHeaderValue: "have a different value in the header NAME",
}

// wholePredicates are used if the field is the whole response.
var wholePredicates = map[string]string{
	api.DiffFieldLost:  "become `null`",
	api.DiffFieldType:  "change their top-level type, such as from a list to an object",
	api.DiffFieldValue: "have a different top-level value or length",
}

func describe(d api.PreviewDifference, compared int) string {
	share := fmt.Sprintf("%d of %d", d.Count, compared)
	switch {
	case d.Kind == api.DiffStatus:
		return describeStatus(d, share+" responses")
	case d.Kind == api.DiffAuthLost && d.Detail != "":
		return "the endpoint no longer checks `" + d.Detail + "` in `" + d.Name + "`"
	case d.Kind == api.DiffAuthLost:
		return "the endpoint no longer checks `" + d.Name + "`"
	case d.Kind == api.DiffFilterLost && d.Name != "":
		return "`" + d.Detail + "` no longer removes `" + d.Name + "` from the response of " + d.Backend
	case d.Kind == api.DiffFilterLost:
		return "`" + d.Detail + "` no longer limits the fields of " + d.Backend
	case d.Kind == api.DiffExample:
		return "the example " + d.Name + " fails: " + d.Detail
	case d.Kind == api.DiffCachePublic:
		return "`cache_ttl` lets shared caches store responses that need authentication"
	case d.Kind == api.DiffUnreachable && d.Reason != "":
		return d.Name + " cannot be reached (" + reason.Reason(d.Reason).Describe().Text + ")"
	case d.Kind == api.DiffUnreachable:
		return d.Name + " gives no usable response"
	case d.Name == "." && wholePredicates[d.Kind] != "":
		return share + " responses " + wholePredicates[d.Kind]
	}
	subject := "responses"
	if d.Backend != "" {
		subject = "calls to " + d.Backend
	}
	predicate := cmp.Or(predicates[d.Kind], "differ in "+d.Kind+" NAME") // from a newer node
	text := share + " " + subject + " " + strings.Replace(predicate, "NAME", "`"+d.Name+"`", 1)
	if d.Unsent && d.From != 0 {
		text += fmt.Sprintf(" (not sent; these requests get %d today)", d.From)
	} else if d.Unsent {
		text += " (not sent)"
	}
	return text
}

func describeStatus(d api.PreviewDifference, responses string) string {
	var why []string
	isStatus := strings.HasPrefix(d.Detail, "status ")
	if isStatus {
		d.Detail = "a backend responded with " + d.Detail
	}
	if d.Reason != "" && (!isStatus || reason.Reason(d.Reason) != reason.BackendStatus) {
		why = append(why, reason.Reason(d.Reason).Describe().Text)
	}
	if d.Detail != "" {
		why = append(why, d.Detail)
	}
	cause := strings.Join(why, ": ")
	switch {
	case d.From == d.To && cause == "":
		return fmt.Sprintf("%s keep the status %d and no longer fail", responses, d.From)
	case d.From == d.To:
		return fmt.Sprintf("%s keep the status %d but fail (%s)", responses, d.From, cause)
	case cause == "":
		return fmt.Sprintf("%d becomes %d in %s", d.From, d.To, responses)
	}
	return fmt.Sprintf("%d becomes %d (%s) in %s", d.From, d.To, cause, responses)
}

func notes(e api.PreviewEndpoint) (out []string) {
	if e.NotPreviewed != "" {
		out = append(out, "not previewed: "+e.NotPreviewed)
	}
	for _, cause := range slices.Sorted(maps.Keys(e.Skipped)) {
		out = append(out, words.Count(e.Skipped[cause], "request")+words.Agree(e.Skipped[cause], " was", " were")+" not previewed: "+cause)
	}
	if len(e.Untested) > 0 && e.Outcome == api.OutcomeBreaking {
		out = append(out, "there may be other effects of the change to "+strings.Join(e.Untested, ", "))
	} else if len(e.Untested) > 0 {
		out = append(out, "a preview cannot test the change to "+strings.Join(e.Untested, ", "))
	}
	for _, x := range e.Examples {
		if x.Outcome == api.ExampleUntested {
			out = append(out, "the example "+x.Name+" is untested: "+x.Detail)
		}
	}
	switch {
	case !untried(e) || e.Outcome == api.OutcomeBreaking:
	case e.Compared > 0:
		out = append(out, "untested, because the candidate serves none of "+words.Count(e.Compared, "compared request"))
	case e.Outcome == api.OutcomeNoTraffic && e.Change == api.PreviewAdded && len(e.Examples) == 0:
		out = append(out, "added and untested, because it had no traffic and has no @examples")
	case e.Outcome == api.OutcomeNoTraffic && e.Change != api.PreviewAffected:
		out = append(out, e.Change+", and had no traffic")
	}
	if slices.ContainsFunc(e.Differences, func(d api.PreviewDifference) bool { return strings.Contains(d.Name, "*") && d.Count > 0 }) {
		out = append(out, "a `*` stands for a name that may be data; binnacle try shows the whole response")
	}
	return out
}

func summary(p *api.Preview) string {
	var sentences []string
	if n := countNodes(p, api.PreviewNodeFailed); n > 0 {
		sentences = append(sentences, "The candidate failed on "+words.Count(n, "node")+".")
	}
	switch unable := countNodes(p, api.PreviewNodeUnable); {
	case len(p.Nodes) == 0:
		sentences = append(sentences, "The group has no live node.")
	case unable == len(p.Nodes):
		sentences = append(sentences, "No node in the group can run a preview.")
	}
	if s := countOutcomes(p.Endpoints); s != "" {
		sentences = append(sentences, s)
	}
	if p.Omitted > 0 {
		sentences = append(sentences, words.Count(p.Omitted, "more endpoint")+words.Agree(p.Omitted, " is", " are")+" not listed.")
	}
	if len(p.Untested) > 0 {
		sentences = append(sentences, "A preview cannot test the change to "+strings.Join(p.Untested, ", ")+".")
	}
	return strings.Join(sentences, " ")
}

// countOutcomes returns a sentence such as "12 endpoints are identical, and 2 had no traffic."
func countOutcomes(endpoints []api.PreviewEndpoint) string {
	counts := map[string]int{}
	for _, e := range endpoints {
		if isEvidence(e) || len(e.Differences) > 0 {
			counts[e.Outcome]++
		}
	}
	var parts []string
	one, many := "endpoint ", "endpoints "
	for _, o := range []struct{ outcome, one, many string }{
		{api.OutcomeBreaking, "has breaking differences", "have breaking differences"},
		{api.OutcomeDifferent, "has compatible differences", "have compatible differences"},
		{api.OutcomeIdentical, "is identical", "are identical"},
		{api.OutcomeExamplesPassed, "is new and passes its examples", "are new and pass their examples"},
		{api.OutcomeNotPreviewed, "was not previewed", "were not previewed"},
		{api.OutcomeNoTraffic, "had no traffic", "had no traffic"},
	} {
		if n := counts[o.outcome]; n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, words.Agree(n, one+o.one, many+o.many)))
			one, many = "", ""
		}
	}
	if len(parts) == 0 {
		return ""
	}
	if last := len(parts) - 1; last > 0 {
		parts[last] = "and " + parts[last]
	}
	return strings.Join(parts, ", ") + "."
}
