package preview

import (
	"slices"
	"sync"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/findings"
)

// tally counts the results of samples. It is safe for concurrent use.
type tally struct {
	untested []string

	mu        sync.Mutex // guards what follows
	endpoints map[string]*endpointTally
	// proven has the hosts with live responses, and is true for those of which none broke anything.
	// Calls that are not sent may go there.
	proven map[string]bool
}

type endpointTally struct {
	api.PreviewEndpoint
	counts  map[difference]int
	unknown int // see result.unknown
}

// result is the result of one sample.
type result struct {
	skipped           string
	differences       []difference
	failed            bool // under the candidate
	unknown           bool // it fails, but with calls that were not sent or not finished
	proven, disproven []string
}

func newTally(endpoints []api.PreviewEndpoint, untested []string) *tally {
	t := &tally{untested: untested, endpoints: map[string]*endpointTally{}, proven: map[string]bool{}}
	for _, e := range endpoints {
		t.endpoints[e.Endpoint] = &endpointTally{PreviewEndpoint: e}
	}
	return t
}

func (t *tally) add(endpoint string, r result) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.endpoints[endpoint]
	if e == nil {
		e = &endpointTally{PreviewEndpoint: api.PreviewEndpoint{Endpoint: endpoint}}
		t.endpoints[endpoint] = e
	}
	if e.counts == nil {
		e.counts, e.Skipped = map[difference]int{}, map[string]int{}
	}
	if r.skipped != "" {
		e.Skipped[r.skipped]++
		return
	}
	e.Compared++
	if len(r.differences) > 0 {
		e.Different++
	}
	if r.unknown {
		e.unknown++
	}
	if r.failed {
		e.Failed++
	}
	for i, d := range r.differences {
		room := len(e.counts) < maxDifferences || d.Breaking && len(e.counts) < 2*maxDifferences
		if (room || e.counts[d] > 0) && !slices.Contains(r.differences[:i], d) {
			e.counts[d]++
		}
	}
	for _, host := range r.proven {
		if _, known := t.proven[host]; !known {
			t.proven[host] = true
		}
	}
	for _, host := range r.disproven {
		t.proven[host] = false
	}
}

// findings returns what may leave the node.
func (t *tally) findings() api.PreviewFindings {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := api.PreviewFindings{Untested: t.untested}
	for _, e := range t.endpoints {
		out := e.PreviewEndpoint
		out.Differences = slices.Clone(out.Differences) // those known in advance
		if 2*e.unknown > e.Compared {
			out.Untested = append(slices.Clip(out.Untested), "calls that cannot be sent, or that time out today")
		}
		if e.Skipped[skipEffects] > 0 {
			out.Untested = append(slices.Clip(out.Untested), "calls that seem to need @side_effects")
		}
		for d, count := range e.counts {
			if d.unsure && (count < 2 || 2*count < e.Compared) { // the name may belong to one client's data
				d.Name = masked
			}
			d.Count, d.Breaking = count, d.Breaking && !t.proven[d.host]
			out.Differences = append(out.Differences, d.PreviewDifference)
		}
		f.Endpoints = append(f.Endpoints, out)
	}
	return findings.Merge(f)
}
