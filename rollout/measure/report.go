package measure

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/route"
)

// maxReportEndpoints bounds the lines of a report.
const maxReportEndpoints = 100

// Report compares the old revision in the minutes before a rollout with the new
// revision between from and to.
func Report(ctx context.Context, t Telemetry, ro api.Rollout, from, to time.Time) (api.RolloutReport, error) {
	r := NewReader(t)
	rep := api.RolloutReport{BeforeFrom: ro.Started.Add(-BaselineFor), BeforeTo: ro.Started, AfterFrom: from, AfterTo: to}
	before, err := r.summarize(ctx, Cohort{Group: ro.Group, Revision: ro.From}, rep.BeforeFrom, rep.BeforeTo)
	if err != nil {
		return rep, err
	}
	after, err := r.summarize(ctx, Cohort{Group: ro.Group, Revision: ro.To}, rep.AfterFrom, rep.AfterTo)
	if err != nil {
		return rep, err
	}
	addLines(&rep, before, after)
	return rep, nil
}

// addLines fills in a report from two results of summarize.
func addLines(rep *api.RolloutReport, before, after map[string]api.ReportSide) {
	rep.All = api.ReportLine{Before: before[""], After: after[""]}
	newNames := map[string]string{}
	for name := range after {
		newNames[route.Identity(name)] = name
	}
	for name, side := range maps.Clone(before) {
		if is := newNames[route.Identity(name)]; is != "" && before[is].Requests == 0 && after[name].Requests == 0 {
			delete(before, name)
			before[is] = side
		}
	}
	names := slices.Collect(maps.Keys(before))
	for name := range after {
		if _, ok := before[name]; !ok {
			names = append(names, name)
		}
	}
	busy := func(name string) float64 { return before[name].Requests + after[name].Requests }
	harm := func(name string) float64 { return grossHarm(before[name], after[name]) }
	slices.SortFunc(names, func(a, b string) int {
		return cmp.Or(cmp.Compare(harm(b), harm(a)), cmp.Compare(busy(b), busy(a)), strings.Compare(a, b))
	})
	for _, name := range names {
		if name != "" && busy(name) > 0 && len(rep.Endpoints) < maxReportEndpoints {
			rep.Endpoints = append(rep.Endpoints, api.ReportLine{Endpoint: name, Before: before[name], After: after[name]})
		}
	}
	if rep.All.Before.Requests == 0 || rep.All.After.Requests == 0 {
		rep.Note = "nothing to compare: one of the two periods had no traffic"
	} else if len(rep.Endpoints) > 0 && harm(rep.Endpoints[0].Endpoint) > 0 { // the totals can hide it
		l := rep.Endpoints[0]
		rep.Note = fmt.Sprintf("%s got worse: %.0f of %.0f requests failed, were refused or were incomplete, against %.0f of %.0f before",
			l.Endpoint, unserved(l.After), l.After.Requests, unserved(l.Before), l.Before.Requests)
	}
}

func unserved(s api.ReportSide) float64 { return min(s.Requests, s.Errors+s.Incomplete+s.ClientErrors) }

// grossHarm returns how many more requests were not served than before, if they are at least five and a tenth of all.
func grossHarm(before, after api.ReportSide) float64 {
	excess := unserved(after) - after.Requests*unserved(before)/max(before.Requests, 1)
	if excess < max(5, after.Requests/10) {
		return 0
	}
	return excess
}

// summarize returns the figures of a window by endpoint, with "" for all traffic.
func (r *Reader) summarize(ctx context.Context, of Cohort, from, to time.Time) (map[string]api.ReportSide, error) {
	all, err := r.tally(ctx, of, from, to, [2]float64{}, nil)
	if err != nil {
		return nil, err
	}
	ends, err := r.tallyByEndpoint(ctx, of, from, to, nil, nil)
	if err != nil {
		return nil, err
	}
	ends[""] = all
	latencies, err := r.quantiles(ctx, of, max(to.Sub(from), time.Second), to)
	if err != nil {
		return nil, err
	}
	out := make(map[string]api.ReportSide, len(ends))
	for name, t := range ends {
		summary := api.ReportSide{Requests: t.Requests, Errors: t.Errors, ClientErrors: t.Client, Incomplete: t.Responses.Incomplete}
		if t.Requests > 0 {
			summary.ErrorRatio = new(min(1, (t.Errors+summary.Incomplete)/t.Requests))
			if q, ok := latencies[name]; ok {
				summary.P50, summary.P99 = &q[0], &q[1]
			}
		}
		out[name] = summary
	}
	return out, nil
}
