package requests

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// maxSummarized bounds the requests of a summary, and so its time and memory.
const maxSummarized = 10_000

// A search returns the newest requests that match a query.
type search func(context.Context, api.RequestQuery) (api.RequestList, error)

// A reading says how far readNewest has come.
type reading struct {
	since     time.Time
	isPartial bool
	warnings  []string
}

// readNewest gives take each of the newest maxSummarized requests that match q, the newest first.
func readNewest(ctx context.Context, find search, q api.RequestQuery, take func(*api.KeptRequest)) (reading, error) {
	read := reading{since: q.Since.UTC()}
	taken := 0
	q.Limit = MaxLimit
	// A page ends among the requests of one moment, so the next one reads those again.
	var repeated []api.KeptRequest
	for isWhole := false; !isWhole && !read.isPartial; {
		page, err := find(ctx, q)
		if err != nil {
			return reading{}, err
		}
		before := taken
		for _, r := range page.Items {
			isRead := r.Time.Equal(q.Until) && slices.Contains(repeated, r)
			if isRead || taken == maxSummarized {
				continue
			}
			take(&r)
			taken++
			q.Until = r.Time
		}
		repeated = page.Items
		read.warnings = append(read.warnings, page.Warnings...)
		isWhole = len(page.Items) < MaxLimit && taken < maxSummarized
		switch {
		case !page.StoppedAt.IsZero():
			read.isPartial, read.since = true, page.StoppedAt
		case !isWhole && (taken == maxSummarized || taken == before):
			read.isPartial, read.since = true, q.Until.UTC()
		}
	}
	slices.Sort(read.warnings)
	read.warnings = slices.Compact(read.warnings)
	return read, nil
}

// summarize says who has made the newest requests that match q, and how long they took. q.Limit bounds its lists.
func summarize(ctx context.Context, find search, q api.RequestQuery) (api.RequestSummary, error) {
	clients := callers{}
	consumers := callers{}
	var durations []float64
	read, err := readNewest(ctx, find, q, func(r *api.KeptRequest) {
		clients.add(r.Client, r.ClientIsPeer, r)
		consumers.add(r.Consumer, r.ConsumerIsReported, r)
		durations = append(durations, r.Duration)
	})
	if err != nil {
		return api.RequestSummary{}, err
	}
	s := api.RequestSummary{Since: read.since, Until: q.Until.UTC(), IsPartial: read.isPartial, Warnings: read.warnings}
	s.Requests = len(durations)
	s.ClientCount = len(clients)
	s.Clients = clients.busiest(q.Limit)
	s.ConsumerCount = len(consumers)
	s.Consumers = consumers.busiest(q.Limit)
	s.Latency, s.Slowest = quantiles(durations)
	return s, nil
}

// callers has them by name.
type callers map[string]*api.TracedCaller

func (all callers) add(name string, isDoubtful bool, r *api.KeptRequest) {
	if name == "" {
		return
	}
	c := all[name]
	if c == nil {
		c = &api.TracedCaller{Name: name, Last: r.Time} // The newest request comes first.
		all[name] = c
	}
	c.Requests++
	c.IsUnverified = c.IsUnverified || isDoubtful
	switch reason.Kind(r.Result) {
	case reason.Rejected:
		c.Rejected++
	case reason.Failed:
		c.Failed++
	}
}

func (all callers) busiest(n int) []api.TracedCaller {
	sorted := slices.SortedFunc(maps.Values(all), func(a, b *api.TracedCaller) int {
		return cmp.Or(cmp.Compare(b.Requests, a.Requests), cmp.Compare(a.Name, b.Name))
	})
	list := make([]api.TracedCaller, min(n, len(sorted)))
	for i := range list {
		list[i] = *sorted[i]
	}
	return list
}

// quantiles returns those of some durations by their nearest rank, and the longest. It sorts the durations.
func quantiles(durations []float64) (_ *api.Latency, longest float64) {
	const p50, p95, p99 = 0.5, 0.95, 0.99

	if len(durations) == 0 {
		return nil, 0
	}
	slices.Sort(durations)
	at := func(q float64) float64 { return durations[int(math.Ceil(q*float64(len(durations))))-1] }
	return &api.Latency{P50: at(p50), P95: at(p95), P99: at(p99)}, at(1)
}
