package traffic

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// This file finds the busiest minute of a range.

const (
	defaultPeakRange = 7 * 24 * time.Hour
	// peakStepsPerRead bounds the memory of a read that has a row for each endpoint and step.
	peakStepsPerRead = 240
)

var peaksParams = append([]spec.Param{
	spec.Query("by", spec.Text, "What has a peak of its own: group (the default), cluster, or a list of service, group, node, endpoint, backend and backend_name, separated by commas."),
}, selectingParams...)

func (a API) peaksRoute() feature.Route {
	return feature.Route{
		Pattern: "GET /v1/traffic/peaks", Role: access.Viewer,
		ID: "getTrafficPeaks", Tag: "traffic", Summary: "Get the peak rate of requests in a time range, and its minute", Command: "traffic --peak",
		Details: "The default range is the last seven days. It cannot select by consumer. Estimated time has no peak.",
		Params:  peaksParams,
		Handler: feature.OK(a.getPeaks),
	}
}

func (a API) getPeaks(r *http.Request) (api.TrafficPeaks, error) {
	since, _, err := feature.Range(r, defaultPeakRange)
	if err != nil {
		return api.TrafficPeaks{}, err
	}
	peaks, notices, err := search(a, r, peaksParams, func(reader Reader, ctx context.Context, q api.TrafficQuery) (api.TrafficPeaks, error) {
		return reader.peaks(ctx, api.TrafficQuery{By: cmp.Or(q.By, api.ByGroup), Since: since, Until: q.Until, Calls: q.Calls, Blame: q.Blame, Filters: q.Filters})
	})
	peaks.Notices = notices
	if err == nil && namesGroups(peaks.By) {
		nameOf := feature.Namer(r)
		for i := range peaks.Peaks {
			peaks.Peaks[i].Service = nameOf(peaks.Peaks[i].Group)
		}
	}
	return peaks, err
}

func namesGroups(by api.ActivityBy) bool {
	asked, err := queryOf(api.TrafficQuery{By: by})
	return err == nil && asked.By&tally.ByGroup != 0
}

func (r Reader) peaks(ctx context.Context, q api.TrafficQuery) (api.TrafficPeaks, error) {
	asked, err := queryOf(q)
	if err != nil {
		return api.TrafficPeaks{}, err
	}
	if hasConsumers(&asked) || q.Blame || asked.By&(tally.ByRevision|tally.ByStatus|tally.ByReason) != 0 {
		return api.TrafficPeaks{}, fmt.Errorf("%w: a peak can be by cluster, group, node, endpoint or backend, and cannot select by consumer or blame", ErrQuery)
	}
	asked.Blame, asked.Latency, asked.AllStatuses = false, false, false
	reader := tally.Reader{Metrics: r.Metrics}
	var list api.TrafficList
	if _, err := r.plan(&list, q, reader, asked.Selects); err != nil {
		return api.TrafficPeaks{}, err
	}
	if reader.Store() == nil {
		return api.TrafficPeaks{}, fmt.Errorf("%w: this manager has no store of traffic", ErrQuery)
	}

	// Other stores would need several queries for each minute.
	first := timerange.Later(reader.Store().FirstExport(asked.Selects), reader.Store().Since())
	edges, minutesSince := peakEdges(reader, timerange.Later(list.Since, first.Truncate(max(reader.Resolution(first), time.Minute))), list.Until)
	busiest := map[tally.Key]*api.TrafficPeak{}
	spread := estimatesOf(reader, &asked, list.Since, list.Until)
	read := newNamedRows(r.names, q.By, asked.Group).merging(func(asked tally.Query, edges []time.Time) ([]tally.Tally, error) {
		return reader.ReadSteps(ctx, asked, edges)
	})
	for from := 0; from < len(edges)-1; from += peakStepsPerRead {
		some := edges[from:min(from+peakStepsPerRead+1, len(edges))]
		steps, err := read(asked, some)
		if err != nil {
			return api.TrafficPeaks{}, fmt.Errorf("read the traffic by minute: %w", err)
		}
		for i, t := range steps {
			notePeaks(busiest, t, some[i], some[i+1], spread.cutBy(some[i], some[i+1]))
			list.IncompleteSince = t.IncompleteSince
		}
	}
	list.Step = time.Minute.Seconds() // The answer lists the estimates that it has left out.
	r.addGaps(&list, reader, &asked)

	result := api.TrafficPeaks{
		By: q.By, Since: list.Since.UTC(), Until: list.Until.UTC(), IncompleteSince: list.IncompleteSince.UTC(),
		Gaps: list.Gaps, MoreGaps: list.MoreGaps, MinutesSince: minutesSince.UTC(), Peaks: []api.TrafficPeak{},
	}
	if edges[0].Sub(list.Since) > tally.FirstExportSlack {
		result.DataSince = edges[0].UTC()
	}
	for _, p := range busiest {
		if p.Time.IsZero() { // All its requests are spread.
			continue
		}
		p.MeanPerSecond /= list.Until.Sub(edges[0]).Seconds()
		result.Peaks = append(result.Peaks, *p)
	}
	slices.SortFunc(result.Peaks, func(a, b api.TrafficPeak) int {
		return cmp.Or(cmp.Compare(b.RequestsPerSecond, a.RequestsPerSecond), cmp.Compare(a.Group, b.Group), cmp.Compare(a.Node, b.Node),
			cmp.Compare(a.Route, b.Route), cmp.Compare(a.Method, b.Method), cmp.Compare(a.Backend, b.Backend))
	})
	return result, nil
}

// peakEdges divides a range into minutes, or into the stored steps where those are longer. minutesSince is the
// end of the last such step, or zero.
func peakEdges(reader tally.Reader, since, until time.Time) (edges []time.Time, minutesSince time.Time) {
	edges = []time.Time{since}
	for edge := since; edge.Before(until); {
		length := max(reader.Resolution(edge), time.Minute)
		edge = timerange.Earlier(edge.Truncate(length).Add(length), until)
		edges = append(edges, edge)
		if length > time.Minute {
			minutesSince = edge
		}
	}
	return edges, minutesSince
}

// notePeaks adds the requests of a step to MeanPerSecond, and keeps the step if it is the busiest so far.
// spread has the estimates that keep the step from being a peak.
func notePeaks(busiest map[tally.Key]*api.TrafficPeak, t tally.Tally, since, until time.Time, spread estimates) {
	seconds := until.Sub(since).Seconds()
	for k, row := range t.Rows {
		n := row.Requests()
		if n == 0 {
			continue
		}
		p := busiest[k]
		if p == nil {
			p = &api.TrafficPeak{Group: k.Group, Node: k.Node, Backend: k.Backend, Method: k.Method, Route: k.Route}
			busiest[k] = p
		}
		p.MeanPerSecond += n
		if spread.concern(k) {
			continue
		}
		// A few seconds at an end of the range must not outdo whole minutes by chance.
		rateOf := func(n, seconds float64) float64 { return n / max(seconds, time.Minute.Seconds()) }
		if rateOf(n, seconds) > rateOf(float64(p.Requests), p.Step) {
			p.Time, p.Step = since.UTC(), seconds
			p.Requests, p.RequestsPerSecond = uint64(math.Round(n)), n/seconds
		}
	}
}
