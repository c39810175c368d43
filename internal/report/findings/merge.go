// Package findings merges, bounds and judges what the nodes of a preview have found, and puts it
// into sentences. The comparison itself is in gateway/engine/internal/preview.
package findings

import (
	"cmp"
	"slices"

	"github.com/binnacle-project/binnacle/api"
)

// The bounds of findings, which keep them well below the largest value of the control state.
const (
	maxEndpoints           = 1000
	maxDifferences         = 500
	maxEndpointDifferences = 20
	maxExamples            = 500
)

// Merge adds up the findings of several nodes, sorts them by importance, and drops the least
// important ones if there are too many. It does not change its arguments.
func Merge(all ...api.PreviewFindings) api.PreviewFindings {
	out := api.PreviewFindings{Endpoints: []api.PreviewEndpoint{}}
	index := map[string]int{}
	for _, f := range all {
		out.Omitted, out.Untested = max(out.Omitted, f.Omitted), union(out.Untested, f.Untested)
		for _, e := range f.Endpoints {
			i, ok := index[e.Endpoint]
			if !ok {
				i, index[e.Endpoint] = len(out.Endpoints), len(out.Endpoints)
				out.Endpoints = append(out.Endpoints, api.PreviewEndpoint{Endpoint: e.Endpoint})
			}
			add(&out.Endpoints[i], e)
		}
	}
	trim(&out)
	return out
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

func add(sum *api.PreviewEndpoint, e api.PreviewEndpoint) {
	sum.Change, sum.NotPreviewed = cmp.Or(sum.Change, e.Change), cmp.Or(sum.NotPreviewed, e.NotPreviewed)
	sum.Compared, sum.Different = sum.Compared+e.Compared, sum.Different+e.Different
	sum.Failed += e.Failed
	sum.Untested = union(sum.Untested, e.Untested)
	sum.Examples = api.MergeExamples(sum.Examples, e.Examples)
	for cause, n := range e.Skipped {
		if sum.Skipped == nil {
			sum.Skipped = map[string]int{}
		}
		sum.Skipped[cause] += n
	}
	for _, d := range e.Differences {
		i := slices.IndexFunc(sum.Differences, func(have api.PreviewDifference) bool { return identity(have) == identity(d) })
		if i < 0 {
			sum.Differences = append(sum.Differences, d)
			continue
		}
		have := &sum.Differences[i]
		have.Count += d.Count
		if d.Unsent && (d.Kind == api.DiffCallHost || d.Kind == api.DiffCallTLS) { // one node's proof of the host is enough
			have.Breaking = have.Breaking && d.Breaking
		} else {
			have.Breaking = have.Breaking || d.Breaking
		}
	}
}

func identity(d api.PreviewDifference) api.PreviewDifference {
	d.Count, d.Breaking, d.Text = 0, false, ""
	return d
}

func trim(f *api.PreviewFindings) {
	slices.SortFunc(f.Endpoints, func(a, b api.PreviewEndpoint) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Endpoint, b.Endpoint))
	})
	if n := len(f.Endpoints) - maxEndpoints; n > 0 {
		f.Endpoints, f.Omitted = f.Endpoints[:maxEndpoints], f.Omitted+n
	}
	left, examplesLeft := maxDifferences, maxExamples
	for i := range f.Endpoints {
		e := &f.Endpoints[i]
		slices.SortFunc(e.Differences, func(a, b api.PreviewDifference) int {
			return cmp.Or(first(a.Breaking, b.Breaking), first(a.Kind == api.DiffStatus, b.Kind == api.DiffStatus), cmp.Compare(b.Count, a.Count),
				cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Backend, b.Backend), cmp.Compare(a.From, b.From))
		})
		// Each endpoint keeps its worst difference, so that its outcome stays the same.
		e.Differences = e.Differences[:min(len(e.Differences), maxEndpointDifferences, max(left, 1))]
		left -= len(e.Differences)
		if len(e.Examples) > max(examplesLeft, 1) { // likewise
			worst := func(x api.ExampleResult) int {
				return slices.Index([]string{api.ExampleUntested, api.ExampleFailed}, x.Outcome)
			}
			slices.SortStableFunc(e.Examples, func(a, b api.ExampleResult) int { return worst(b) - worst(a) })
			e.Examples = e.Examples[:max(examplesLeft, 1)]
		}
		examplesLeft -= len(e.Examples)
	}
}

// first orders true before false.
func first(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

func rank(e api.PreviewEndpoint) int {
	switch o := outcome(e); {
	case o == api.OutcomeBreaking:
		return 0
	case o == api.OutcomeDifferent:
		return 1
	case (e.Change != "" && e.Change != api.PreviewAffected || len(e.Untested) > 0) && e.Compared > 0:
		return 2
	case e.Change != "" && e.Change != api.PreviewAffected || len(e.Untested) > 0:
		return 3
	case o != api.OutcomeNoTraffic:
		return 4
	case e.Change != "":
		return 5
	}
	return 6
}
