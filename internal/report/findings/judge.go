package findings

import (
	"fmt"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// MaxTries is how many requests to an endpoint a node copies for each sample that it wants.
// Requests that cannot be compared use them up.
const MaxTries = 10

// Judge sets the verdict of p and all its sentences, from its nodes and findings.
func Judge(p *api.Preview) {
	failed := countNodes(p, api.PreviewNodeFailed) > 0
	for i := range p.Endpoints {
		e := &p.Endpoints[i]
		if e.Outcome = outcome(*e); failed && e.Outcome == api.OutcomeNoTraffic { // its samples may be lost
			e.Outcome = api.OutcomeNotPreviewed
		}
		e.Notes = notes(*e)
		for _, x := range e.Examples {
			d := api.PreviewDifference{Kind: api.DiffExample, Name: x.Name, Detail: x.Detail, Breaking: true}
			if x.Outcome == api.ExampleFailed && !slices.ContainsFunc(e.Differences, func(have api.PreviewDifference) bool { return identity(have) == identity(d) }) {
				e.Differences = append(e.Differences, d)
			}
		}
		for j := range e.Differences {
			e.Differences[j].Text = describe(e.Differences[j], e.Compared)
		}
	}
	p.Verdict = verdict(p)
	p.Summary = summary(p)
}

func outcome(e api.PreviewEndpoint) string {
	switch {
	case slices.ContainsFunc(e.Differences, func(d api.PreviewDifference) bool { return d.Breaking }), hasExample(e, api.ExampleFailed):
		return api.OutcomeBreaking
	case len(e.Differences) > 0:
		return api.OutcomeDifferent
	case e.Compared > 0:
		return api.OutcomeIdentical
	case e.Change == api.PreviewAdded && hasExample(e, api.ExamplePassed):
		return api.OutcomeExamplesPassed
	case e.NotPreviewed != "" || len(e.Skipped) > 0:
		return api.OutcomeNotPreviewed
	}
	return api.OutcomeNoTraffic
}

func hasExample(e api.PreviewEndpoint, outcome string) bool {
	return slices.ContainsFunc(e.Examples, func(x api.ExampleResult) bool { return x.Outcome == outcome })
}

// Untested reports whether a change of e was not tested, in whole or in part.
func Untested(e api.PreviewEndpoint) bool {
	return len(e.Untested) > 0 || untried(e) || e.Change != "" && hasExample(e, api.ExampleUntested)
}

// ServiceUntested reports the same of the changes that belong to no listed endpoint.
func ServiceUntested(p *api.Preview) bool {
	return len(p.Untested) > 0 || p.Omitted > 0 && p.Endpoints[len(p.Endpoints)-1].Change != ""
}

// untried reports whether a change of e has met no request that the candidate serves. Examples
// stand in for requests only where no client depends on more than they state.
func untried(e api.PreviewEndpoint) bool {
	switch {
	case e.Change == "":
		return false
	case e.Change == api.PreviewRemoved:
		return e.Compared == 0
	case e.Change == api.PreviewAdded && hasExample(e, api.ExamplePassed):
		return false
	}
	return e.Failed == e.Compared
}

// needsEvidence reports whether the candidate may fail the clients of e. An endpoint that is added
// or removed has none while it has no traffic.
func needsEvidence(e api.PreviewEndpoint) bool {
	return e.Change == api.PreviewChanged || e.Change == api.PreviewRemoved && outcome(e) != api.OutcomeNoTraffic ||
		e.Change == api.PreviewAdded && e.Compared > 0 && untried(e)
}

// isEvidence is false for requests that match no endpoint, such as health checks.
func isEvidence(e api.PreviewEndpoint) bool {
	return e.Endpoint != api.PreviewOtherRequests || e.Change != ""
}

func verdict(p *api.Preview) api.PreviewVerdict {
	var compared, tested, missing, different bool
	partial := ServiceUntested(p)
	for _, e := range p.Endpoints {
		if e.Outcome == api.OutcomeBreaking {
			return api.PreviewBreaking
		}
		tried := e.Change != "" && (!untried(e) || hasExample(e, api.ExamplePassed))
		compared = compared || isEvidence(e) && (e.Compared > 0 || tried)
		different = different || e.Outcome == api.OutcomeDifferent || e.Outcome == api.OutcomeExamplesPassed
		tested, missing = tested || needsEvidence(e) && tried, missing || needsEvidence(e) && !tried
		partial = partial || Untested(e)
	}
	switch {
	case countNodes(p, api.PreviewNodeFailed) > 0:
		return api.PreviewBreaking
	case !compared || missing && !tested:
		return api.PreviewInconclusive
	case partial:
		return api.PreviewPartial
	case different:
		return api.PreviewCompatible
	}
	return api.PreviewIdentical
}

func countNodes(p *api.Preview, state string) (n int) {
	for _, node := range p.Nodes {
		if node.State == state {
			n++
		}
	}
	return n
}

// Waiting says what a running preview waits for. It returns "" if the preview can end.
func Waiting(p *api.Preview) string {
	starting, sampling := countNodes(p, api.PreviewNodeStarting), countNodes(p, api.PreviewNodeSampling)
	if starting+sampling == 0 || countNodes(p, api.PreviewNodeFailed) > 0 {
		return ""
	}
	var short []string
	total, enough := 0, false
	for _, e := range p.Endpoints {
		if !isEvidence(e) {
			continue
		}
		total += e.Compared
		switch {
		case e.Compared >= p.Samples || skipped(e) >= MaxTries*p.Samples:
			enough = true
		case e.Change != "" && e.Change != api.PreviewAdded && e.NotPreviewed == "":
			short = append(short, fmt.Sprintf("%s (%d of %d)", e.Endpoint, e.Compared, p.Samples))
		}
	}
	switch {
	case sampling > 0 && len(short) > 0:
		return "requests to " + list(short)
	case sampling > 0 && total < p.Samples && !enough:
		return fmt.Sprintf("requests to any endpoint (%d of %d)", total, p.Samples)
	case starting > 0: // it may still refuse the candidate
		return words.Count(starting, "node") + " to start the candidate"
	}
	return ""
}

func skipped(e api.PreviewEndpoint) (n int) {
	for _, k := range e.Skipped {
		n += k
	}
	return n
}

func list(items []string) string {
	const most = 3
	if len(items) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(items[:most], ", "), len(items)-most)
	}
	return strings.Join(items, ", ")
}
