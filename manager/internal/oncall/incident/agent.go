package incident

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/observe/useragent"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/episodes"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

const (
	// agentsEvery is the least time between two searches for an incident's user agent. The time grows
	// with its age.
	agentsEvery = 4 * time.Second
	// agentSample bounds the requests that one search reads, and agentEndpoints the endpoints of a comparison.
	agentSample, agentEndpoints = 200, 3
)

// findRequests searches the requests that gateways have kept.
type findRequests = func(context.Context, api.RequestQuery) (api.RequestList, error)

// findAgents returns the user agent that the requests of each incident share. The count has none, so it compares the
// requests that gateways kept: the harmed ones, and the sample of those that were served.
func (t *tracer) findAgents(ctx context.Context, find findRequests, incidents []*episodes.Incident, now time.Time) (found map[int]string, err error) {
	// The search repeats less often as the incident ages, because its answer seldom changes.
	const searchesPerAge, maxSearchPause = 8, 5 * time.Minute

	found = map[int]string{}
	next := map[int]time.Time{}
	for _, in := range incidents {
		if !in.Until.IsZero() || in.Selector == (api.RequestQuery{}) {
			continue
		}
		id := in.Serial
		found[id], next[id] = t.agents[id], t.nextAgent[id]
		if !now.Before(next[id]) {
			var searchErr error
			found[id], searchErr = searchAgent(ctx, find, &in.Record, found[id])
			next[id] = now.Add(min(max(now.Sub(in.Since)/searchesPerAge, agentsEvery), maxSearchPause))
			err = errors.Join(err, searchErr)
		}
	}
	t.nextAgent = next
	return found, err
}

// searchAgent compares the requests at an incident's worst endpoints. It returns last if it cannot read them.
func searchAgent(ctx context.Context, find findRequests, r *history.Record, last string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, agentsEvery)
	defer cancel()
	var harmed, served []api.KeptRequest
	for _, e := range r.Endpoints[:min(len(r.Endpoints), agentEndpoints)] {
		q := r.Selector.InGroup(e.Group)
		q.Method = e.Method
		q.Route = e.Route
		q.Since = r.Since.Add(harm.ReportDelay)
		q.Limit = agentSample
		found, err := find(ctx, q)
		if err != nil {
			return last, err
		}
		all, err := find(ctx, api.RequestQuery{Group: q.Group, Method: q.Method, Route: q.Route, Since: q.Since, Limit: q.Limit})
		if err != nil {
			return last, err
		}
		harmed = append(harmed, found.Items...)
		served = append(served, slices.DeleteFunc(all.Items, func(k api.KeptRequest) bool { return k.Reason != "" || k.Slow })...)
	}
	return sharedAgent(harmed, served, last), nil
}

// programs counts the requests by each name of their clients' programs. rank has the place of a name among those of a program.
func programs(requests []api.KeptRequest) (counts map[string]float64, rank map[string]int) {
	counts = map[string]float64{}
	rank = map[string]int{}
	for _, r := range requests {
		p := useragent.Parse(r.UserAgent)
		if p.Name == useragent.Unknown {
			continue
		}
		for i, name := range p.Names() {
			counts[name]++
			rank[name] = max(rank[name], i)
		}
	}
	return counts, rank
}

// sharedAgent returns the name of the program that most harmed requests have and few served ones, or "". last needs
// less evidence, so that the sentence does not flicker.
func sharedAgent(harmed, served []api.KeptRequest, last string) (best string) {
	// A program is named only if most harmed requests have it.
	const minAgentShare = 0.8

	inHarmed, rank := programs(harmed)
	inServed, _ := programs(served)
	byPreference := func(a, b string) int { return cmp.Or(cmp.Compare(rank[a], rank[b]), cmp.Compare(a, b)) }
	most := float64(harm.PartEvidence)
	for _, name := range slices.SortedFunc(maps.Keys(inHarmed), byPreference) {
		with := harm.Ratio{Requests: float64(len(harmed)), Harmed: inHarmed[name]}
		without := harm.Ratio{Requests: float64(len(served)), Harmed: inServed[name]}
		evidence := with.Differs(without)
		if name == last {
			evidence *= 2
		}
		if with.Share() >= minAgentShare && without.Share() <= with.Share()/2 && evidence > most {
			best, most = name, evidence
		}
	}
	return best
}
