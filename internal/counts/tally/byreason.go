package tally

import (
	"context"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// splitByReason divides rows among their reasons, and adds the parts up as r asks. The requests
// that were served in full have no reason. Gateways measure durations by status, so a part has a
// latency only if it is the whole of its row.
func (r *reading) splitByReason(rows map[Key]*Row) (split map[Key]*Row, noLatency bool) {
	split = map[Key]*Row{}
	untimed := map[*Row]bool{}
	for k, row := range rows {
		parts := row.byReason()
		for why, part := range parts {
			if !r.Reason.Has(why) {
				continue
			}
			key := r.keyOf(k)
			if r.By&ByReason != 0 {
				key.Reason = why
			}
			if split[key] == nil {
				split[key] = &Row{Statuses: map[int]float64{}}
			}
			sum := split[key]
			for o, n := range part.Outcomes {
				sum.Outcomes[o] += n
			}
			if row.Statuses[k.Status] > 0 && (!r.Calls || r.By&ByStatus != 0) {
				sum.Statuses[k.Status] += part.Requests()
			}
			sum.Failures, sum.Latency = append(sum.Failures, part.Failures...), merge(sum.Latency, row.Latency)
			if len(parts) > 1 && row.Latency != nil {
				untimed[sum] = true
			}
		}
	}
	for row := range untimed {
		row.Latency = nil
	}
	return split, len(untimed) > 0
}

// byReason returns the outcomes and failures of each reason.
func (r *Row) byReason() map[reason.Reason]*Row {
	rest, parts := &Row{Outcomes: r.Outcomes}, map[reason.Reason]*Row{}
	for _, f := range r.Failures {
		if parts[f.Reason] == nil {
			parts[f.Reason] = new(Row)
		}
		part, left := parts[f.Reason], f.N
		part.Failures = append(part.Failures, f)
		if f.Status == 0 && (f.Reason == reason.ClientGaveUp || f.Reason == reason.BreakerOpen) {
			continue // These calls are not among the outcomes.
		}
		order := []binnacle.Outcome{binnacle.OutcomeOf(f.Status, f.ErrorType), binnacle.Error, binnacle.ClientError, binnacle.Limited}
		switch f.Reason {
		case reason.Truncated:
			order = slices.Insert(order, 0, binnacle.Error)
		case reason.BackendStatus:
			order = slices.Insert(order, 0, binnacle.ClientError)
		}
		for _, o := range order {
			n := min(left, rest.Outcomes[o])
			part.Outcomes[o], rest.Outcomes[o], left = part.Outcomes[o]+n, rest.Outcomes[o]-n, left-n
		}
	}
	if rest.Requests() > 0 {
		parts[""] = rest
	}
	return parts
}

// ReadBlamed is ReadSteps for failed requests, selected and told apart by the backend that is to
// blame. They have no latency. q needs Blame.
func (r Reader) ReadBlamed(ctx context.Context, q Query, edges []time.Time) ([]Tally, error) {
	all := q
	all.Backend = filter.Set[binnacle.BackendID]{}
	all.By, all.Latency = q.By&^ByBackend, false
	steps, err := r.ReadSteps(ctx, all, edges)
	for i, step := range steps {
		rows := map[Key]*Row{}
		for k, row := range step.Rows {
			for _, f := range row.Failures {
				if !q.Backend.Has(f.Backend) {
					continue
				}
				if q.By&ByBackend != 0 {
					k.Backend = f.Backend
				}
				if rows[k] == nil {
					rows[k] = &Row{Statuses: map[int]float64{}}
				}
				rows[k].Outcomes[binnacle.OutcomeOf(f.Status, f.ErrorType)] += f.N
				rows[k].Statuses[f.Status] += f.N
				rows[k].Failures = append(rows[k].Failures, f)
			}
		}
		steps[i].Rows = rows
	}
	return steps, err
}
