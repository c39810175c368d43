package measure

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/reason"
	"github.com/binnacle-project/binnacle/rollout/gate"
)

const (
	// maxRawNodes bounds the nodes whose series of all endpoints are read at each look.
	maxRawNodes = 16

	rawEmpty  = "binnacle_gateway_response_empty_total"
	rawActive = "binnacle_gateway_request_active"
)

// raw selects a series that the cohort's nodes send. Such series have no revision label.
func (s Cohort) raw(name, more string) string {
	return fmt.Sprintf(`%s{group=%q,instance=~%q,job!=%q%s}`, name, s.Group,
		alternatives(s.Nodes[:min(len(s.Nodes), maxRawNodes)]), binnacle.ServiceAgent, more)
}

// responses is what raw series say about one endpoint, or about all traffic.
type responses struct {
	gate.Responses
	// failures counts by status, and by the classes "4" and "5". Bad is the part that was not expected.
	failures map[string]gate.Counts
}

// responsesByEndpoint is keyed by endpoint, with "" for all traffic.
type responsesByEndpoint map[string]*responses

// readResponses reads the raw series of a cohort. It leaves out what the operator expects.
func (r *Reader) readResponses(ctx context.Context, s Cohort, from, at time.Time, q Experiment) (responsesByEndpoint, error) {
	in := q.Intent
	out := responsesByEndpoint{}
	if s.Since.After(from) {
		from = s.Since
	}
	if len(s.Nodes) == 0 || !from.Before(at) {
		return out, nil
	}
	for name, add := range map[string]func(t *responses, g *seriesWindow, n float64){
		rawServer: func(t *responses, g *seriesWindow, n float64) {
			t.Total += n
			if status := g.labels.Get(labelStatus); strings.HasPrefix(status, "3") && status != "304" && !in.has(api.ExpectRedirects) {
				t.Redirects += n
			}
		},
		rawEmpty: func(t *responses, _ *seriesWindow, n float64) {
			if !in.has(api.ExpectEmpty) {
				t.Empty += n
			}
		},
		reason.SeriesRequests: func(t *responses, g *seriesWindow, n float64) {
			t.addFailures(g.labels.Get(labelStatus), reason.Reason(g.labels.Get(reason.Label)), n, in)
		},
		binnacle.RollupNodeBackend: func(t *responses, g *seriesWindow, n float64) {
			t.Calls += n
			if g.labels.Get(binnacle.LabelOutcome) == binnacle.Error.String() && !in.hasFailedCalls() && !slices.Contains(q.excused, backendOf(g.labels)) {
				t.FailedCalls += n
			}
		},
	} {
		series, err := r.since(ctx, s.raw(name, ""), from, at)
		if err != nil {
			return nil, err
		}
		for _, g := range series {
			n := g.increase(requestsOf)
			add(out.of(""), g, n)
			if endpoint := endpointName(g.labels); endpoint != "" && n > 0 {
				add(out.of(endpoint), g, n)
			}
		}
	}
	return out, nil
}

func (all responsesByEndpoint) of(endpoint string) *responses {
	if all[endpoint] == nil {
		all[endpoint] = &responses{Responses: gate.Responses{Reasons: map[string]float64{}}, failures: map[string]gate.Counts{}}
	}
	return all[endpoint]
}

func (t *responses) addFailures(status string, why reason.Reason, n float64, in Intent) {
	if n == 0 || status == "" || why == reason.RateLimitShare { // a node's share is not the revision's doing
		return
	}
	unexpected := 0.0
	if !in.hasReason(why) {
		unexpected = n
		t.Reasons[string(why)] += n
	}
	if status[0] == '2' {
		t.Incomplete += unexpected
	}
	for _, key := range []string{status, status[:1]} {
		c := t.failures[key]
		t.failures[key] = gate.Counts{Requests: c.Requests + n, Bad: c.Bad + unexpected}
	}
}

// complete adds an endpoint's responses to its tally from the roll-ups, and removes what the
// operator expects. It scales instead of subtracting, because raw series are a moment ahead of
// roll-ups and may cover fewer nodes.
func (all responsesByEndpoint) complete(t gate.Tally, endpoint string, in Intent) gate.Tally {
	r := all.of(endpoint)
	unexpected := func(n float64, key string) float64 {
		switch c := r.failures[key]; {
		case in.has(api.ExpectAnything):
			return 0
		case c.Requests > 0:
			return math.Round(n * c.Share())
		}
		return n
	}
	t.Responses = r.Responses
	t.Errors, t.Client = unexpected(t.Errors, "5"), unexpected(t.Client, "4")
	for status, n := range t.Status {
		t.Status[status] = unexpected(n, status)
	}
	if in.has(api.ExpectSlow) {
		t.Slow50, t.Slow99 = 0, 0
	}
	return t
}

// readCohort reads everything about a cohort: for all traffic, and by endpoint unless q.ByNode is
// set. witness is the cohort whose nodes provide the raw series.
func (r *Reader) readCohort(ctx context.Context, q Experiment, s, witness Cohort, from, at time.Time, slow map[string][2]float64) (all gate.Tally, ends map[string]gate.Tally, err error) {
	if all, err = r.tally(ctx, s, from, at, slow[""]); err != nil || q.ByNode {
		return all, nil, err
	}
	if ends, err = r.tallyByEndpoint(ctx, s, from, at, slow); err != nil {
		return all, nil, err
	}
	raw, err := r.readResponses(ctx, witness, from, at, q)
	if err != nil {
		return all, nil, err
	}
	for name, t := range ends {
		ends[name] = raw.complete(t, name, q.Intent)
	}
	return raw.complete(all, "", q.Intent), ends, nil
}
