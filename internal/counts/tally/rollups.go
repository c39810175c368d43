package tally

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
)

// This file reads the count where no Store has it: from before the store, and from remote engines.

// readSeries reads the roll-ups and the gateways' own series.
func (r *reading) readSeries(ctx context.Context) error {
	for _, part := range []struct {
		wanted bool
		read   func(context.Context) error
	}{{true, r.readTotals}, {r.Reasons || r.Blame, r.readReasons}, {r.AllStatuses, r.readSuccesses}, {r.Latency, r.readLatency}} {
		if part.wanted {
			if err := part.read(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// rollups returns the histogram and the counter that have the labels which the query needs.
// Either is empty if there is none.
func (r *reading) rollups() (totals, irregular string) {
	switch {
	case r.Calls && (r.needsEndpoint() || r.needsStatus()):
		return "", ""
	case r.Calls && r.Smoothed && !r.needsNode():
		return binnacle.RollupBackend, binnacle.RollupFailedCalls
	case r.Calls:
		return binnacle.RollupNodeBackend, binnacle.RollupFailedCalls
	case r.needsNode() && r.needsEndpoint(), r.needsStatus():
	case r.needsNode():
		totals, irregular = binnacle.RollupNode, binnacle.RollupNodeIrregular
	default:
		totals, irregular = binnacle.RollupEndpoint, binnacle.RollupEndpointIrregular
	}
	if r.Blame && !r.needsRevision() {
		irregular = binnacle.RollupFailedRequests
	}
	return totals, irregular
}

// mixesRevisions reports whether the totals or the reasons come from series without a revision.
func (r *reading) mixesRevisions() bool {
	totals, _ := r.rollups()
	p, ok := r.Metrics.(Progress)
	explainsOwn := (r.Reasons || r.Blame) && ok && p.CountedSince().After(r.Since)
	return totals == "" || r.Calls && r.Blame || explainsOwn
}

func (r *reading) readTotals(ctx context.Context) (err error) {
	var totals []Count
	if rollup, _ := r.rollups(); rollup != "" {
		totals, err = r.counts(ctx, r.Calls, rollup+"_count")
	} else {
		totals, err = r.own().responses(ctx, r.Calls)
	}
	for _, c := range totals {
		if c.N > 0 {
			r.row(c.Key).Outcomes[c.Outcome] += c.N
		}
	}
	return err
}

func (r *reading) readSuccesses(ctx context.Context) error {
	responses, err := r.own().responses(ctx, r.Calls)
	for _, c := range responses {
		if c.N > 0 && c.Status > 0 && c.Status < 400 {
			r.row(c.Key).Statuses[c.Status] += c.N
		}
	}
	return err
}

// readReasons reads the counters for the time that they cover, and explains the rest from the
// gateways' own series.
func (r *reading) readReasons(ctx context.Context) error {
	_, rollup := r.rollups()
	before, counted := r.own(), *r
	if p, ok := r.Metrics.(Progress); ok && p.CountedSince().After(r.Since) {
		counted.Since = p.CountedSince()
	}
	if rollup != "" && counted.Since.Before(r.Until) {
		before.Until = counted.Since
		counts, err := counted.counts(ctx, r.Calls, rollup)
		if err != nil {
			return err
		}
		var statuses []Count
		if r.Calls {
			if statuses, err = counted.counts(ctx, true, binnacle.RollupErrorStatuses); err != nil {
				return err
			}
		}
		r.addIrregular(counts, statuses)
	}
	if !before.Since.Before(before.Until) {
		return nil
	}
	return before.explainOwn(ctx)
}

// own returns the reading of the gateways' own series. It adds to the same rows.
func (r *reading) own() *reading {
	own := *r
	if r.RevisionSince.After(r.Since) {
		own.Since = r.RevisionSince
	}
	own.Revision = filter.Set[binnacle.Revision]{}
	if len(r.RevisionNodes) > 0 {
		own.Node.Only = r.RevisionNodes
	}
	return &own
}

// explainOwn does for the gateways' own series what the store does for each export.
func (r *reading) explainOwn(ctx context.Context) error {
	type process struct {
		Report
		sent Signals
	}
	type call struct {
		backend binnacle.BackendID
		route   string
	}
	processes, called := map[Key]*process{}, map[call]bool{}
	for s := range NumSignals {
		// The reported reasons of calls have no route, so those of one route are derived.
		if r.Calls && (!s.OfCalls() || s == FailedCalls && (r.needsEndpoint() || r.needsStatus())) {
			continue
		}
		counts, err := r.signal(ctx, s)
		if err != nil {
			return err
		}
		for _, c := range counts {
			id := Key{Node: c.Node, Process: c.Process}
			if processes[id] == nil {
				processes[id] = &process{}
			}
			processes[id].sent = processes[id].sent.With(s)
			processes[id].Add(s, c)
			if s == Calls {
				called[call{c.Backend, c.Route}] = true
			}
		}
	}
	for _, p := range processes {
		p.Explain(p.sent, func(b binnacle.BackendID, route string) bool { return called[call{b, route}] })
		if r.Calls {
			r.addIrregular(p.FailedCalls, p.ErrorStatuses)
		} else {
			r.addIrregular(p.Irregular, nil)
		}
	}
	return nil
}

func (r *reading) signal(ctx context.Context, s Signal) ([]Count, error) {
	switch s {
	case Responses:
		return r.responses(ctx, false, LabelStatus+`!~"[12].."`, labelOldStatus+`!~"[12].."`)
	case Calls:
		return r.responses(ctx, true)
	}
	return r.counts(ctx, s.OfCalls(), counters[s].stored)
}

// readLatency adds histograms to the rows, from a roll-up or else from the gateways' own series.
func (r *reading) readLatency(ctx context.Context) error {
	rollup, _ := r.rollups()
	selectors := []string{r.selector(r.Calls, rollup, binnacle.LabelOutcome+`!="`+binnacle.Limited.String()+`"`)}
	if rollup == "" {
		const served = labelErrorType + `!="` + binnacle.ErrorTypeLimit + `"`
		ours, stock := durations(r.Calls)
		r = r.own()
		selectors = []string{r.selector(r.Calls, ours, OfGateways, served), r.selector(r.Calls, stock, OfGateways)}
	}
	// The window takes in the sample before the range. Only a bake begins between two steps,
	// and it has a sample every two seconds.
	window := r.length() + Step
	if !r.Since.Truncate(Step).Equal(r.Since) {
		window = r.length() + 2*time.Second
	}
	for _, selector := range selectors {
		if len(r.rows) == 0 {
			break
		}
		v, err := r.query(ctx, fmt.Sprintf("sum by (%s) (increase(%s[%s]))", r.latencyLabels(), selector, promDuration(window)))
		if err != nil {
			return err
		}
		for _, sample := range v {
			k := KeyOf(sample.Metric)
			if row := r.rows[r.keyOf(k)]; row != nil && sample.H != nil && r.selectsSeries(r.Calls, k) {
				row.Latency = merge(row.Latency, sample.H)
			}
		}
	}
	return nil
}

// latencyLabels returns the labels that keyOf and selectsSeries need.
func (r *reading) latencyLabels() string {
	names := []string{binnacle.LabelGroup}
	if r.By&ByNode != 0 || len(r.Node.Not) > 0 {
		names = append(names, binnacle.LabelInstance)
	}
	if r.By&ByRevision != 0 {
		names = append(names, binnacle.LabelRevision)
	}
	if r.needsStatus() {
		names = append(names, LabelStatus, labelOldStatus)
	}
	if r.Calls {
		names = append(names, LabelAddress, LabelPort, LabelRoute, labelStockRoute)
	} else if r.needsEndpoint() {
		names = append(names, LabelMethod, labelOldMethod, LabelRoute)
	}
	return strings.Join(names, ",")
}
