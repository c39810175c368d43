package deploys

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// This file finds the bad deploys whose failed endpoints serve requests again. An endpoint without requests
// shows nothing, so its deploy stays bad.

const (
	recoveryEvery = 10 * time.Second
	// An endpoint must have served for minRecovered, and for longer if it has few requests, up to maxRecovered.
	minRecovered = time.Minute
	maxRecovered = 7 * day
)

// noteRecoveries records the end of each bad deploy that has recovered. runs has the processes of each service.
func (w *Watcher) noteRecoveries(ctx context.Context, runs map[service][]tally.Run, now time.Time) error {
	if now.Sub(w.recoveriesAt) < recoveryEvery {
		return nil
	}
	w.recoveriesAt = now
	latest, err := w.records.Latest(ctx)
	for _, d := range latest {
		if isBad(d) && !isOpen(d) {
			err = errors.Join(err, w.noteRecovery(ctx, d, newFleet(runs[w.keyOf(d)], now, w.leadsSince)))
		}
	}
	return err
}

func (w *Watcher) noteRecovery(ctx context.Context, d api.Deploy, f *fleet) error {
	t := &trial{deploy: d, since: d.Started, groups: w.renames.groupsOf(w.keyOf(d)), names: map[string]string{}}
	steps, err := t.readSinceFailure(ctx, tally.Reader{Metrics: w.o.Traffic}, f)
	lasts := func(harm api.DeployFinding) bool { return !t.hasRecovered(harm, steps) }
	if err != nil || slices.ContainsFunc(harmOf(d), lasts) || !w.o.Leads() {
		return err
	}
	message := "the endpoints for which " + w.subjectOf(d) + " has failed serve requests again"
	return w.recordEnding(ctx, d, api.Event{Kind: events.AftermathRecovered, Actor: "manager", Message: message})
}

// harmOf returns all findings that have failed a deploy. If it names none or too many, all traffic stands in.
func harmOf(d api.Deploy) []api.DeployFinding {
	all := d.Harm
	if d.FollowUp != nil {
		all = slices.Concat(all, d.FollowUp.Harm)
	}
	if len(all) > 0 && len(all) < maxFindings {
		return all
	}
	everything := api.DeployFinding{Endpoint: allTraffic, What: whatFailing, New: api.Sample{Requests: 1, Bad: 1}}
	return append(slices.Clip(all), everything)
}

// readSinceFailure reads what the new processes have served since the verdict, by endpoint. The newest step is first,
// and each further one doubles the time that they cover.
func (t *trial) readSinceFailure(ctx context.Context, r tally.Reader, f *fleet) (steps []map[string]*tally.Row, _ error) {
	var names []binnacle.NodeID
	for _, p := range f.where(t.isNew) {
		names = append(names, p.Node)
	}
	end := f.now.Add(-f.interval).Truncate(tally.Step) // Later exports are still on their way.
	start := timerange.Later(lastFailure(t.deploy), end.Add(-maxRecovered)).Truncate(tally.Step)
	if len(names) == 0 || end.Sub(start) < minRecovered {
		return nil, nil
	}
	edges := []time.Time{end}
	for back := minRecovered; end.Add(-back).After(start); back *= 2 {
		edges = append(edges, end.Add(-back))
	}
	edges = append(edges, start)
	slices.Reverse(edges)

	q := tally.Query{Scope: t.scopeOf(names), By: tally.ByEndpoint, Reasons: true, Latency: true}
	results, err := r.ReadSteps(ctx, q, edges)
	if err != nil {
		return nil, fmt.Errorf("read the traffic of %s since its failed deploy: %w", t.deploy.Service, err)
	}
	for _, result := range slices.Backward(results) {
		steps = append(steps, t.byEndpoint(result))
	}
	return steps, nil
}

// hasRecovered reports whether the newest of some steps are free of a finding's harm.
func (t *trial) hasRecovered(harm api.DeployFinding, steps []map[string]*tally.Row) bool {
	at := t.complaintOf(harm).endpoint
	var since api.Sample
	for _, rows := range steps {
		for endpoint, row := range rows {
			if endpoint == at && at != allTraffic || at == allTraffic && isEndpoint(endpoint) {
				s := sampleOf(harm, row)
				since.Requests += s.Requests
				since.Bad += s.Bad
			}
		}
		if rulesOut(harm, since) {
			return true
		}
	}
	return false
}

// sampleOf counts the requests of a row that have a finding's harm, among those and the served ones.
// Requests that go badly in another way show no recovery.
func sampleOf(harm api.DeployFinding, row *tally.Row) api.Sample {
	c := countsOf(row)
	served := successesOf(c)
	switch harm.What {
	case whatSlow:
		if row.Latency == nil || row.Latency.Count == 0 {
			return api.Sample{}
		}
		return api.Sample{Requests: served, Bad: min(served, row.Slower(harm.Threshold))}
	case whatRejecting, whatUnanswered:
		return api.Sample{Requests: served + c.bad[rejected], Bad: c.bad[rejected]}
	}
	return api.Sample{Requests: served + c.bad[failed], Bad: c.bad[failed]}
}

// rulesOut reports whether a sample is close to the requests before a finding, and too good to have its harm.
func rulesOut(harm api.DeployFinding, s api.Sample) bool {
	const (
		// So much of the rise may be left.
		tolerance = 0.1
		// With this bound, five served requests end a total outage.
		maxShare = 0.96
		// This log-likelihood ratio leaves a chance of one in a million for each look.
		minEvidence = 13.8
	)

	harmed := min(shareOf(harm.New), maxShare)
	usual := shareOf(harm.Old)
	if harm.What == whatVanished {
		harmed = maxShare
		usual = 0
	}
	calm := usual + (harmed-usual)*tolerance
	if calm >= harmed || shareOf(s) > calm {
		return false
	}
	evidence := s.Bad*math.Log(calm/harmed) + (s.Requests-s.Bad)*math.Log((1-calm)/(1-harmed))
	return evidence >= minEvidence
}
