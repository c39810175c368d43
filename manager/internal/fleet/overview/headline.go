package overview

import (
	"context"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/manager/health"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// trafficTimeout bounds the reads of the last minute. Health checks run `binnacle status`, so a store
// that hangs must not hold up the rest of the headline.
const trafficTimeout = 3 * time.Second

func (a API) getHeadline(r *http.Request) (api.Headline, error) {
	selected := feature.Selected(r)
	byGroup, total := a.lastMinute(r.Context(), services.Encode(selected.Groups))
	deploys, err := a.LatestDeploys(r.Context())
	if err != nil {
		return api.Headline{}, err
	}
	nodes := a.All(time.Now(), feature.ShortWindow)
	seen := a.seen(r.Context(), a.cluster(nodes), nodes)
	if seen == nil {
		return api.Headline{}, context.Canceled
	}
	troubles := health.Troubles(seen)
	seen.NameOf = feature.Namer(r)
	seen.SpentBudgets = a.SpentBudgets
	seen.AwaitsCounts = a.AwaitsCounts
	seen.MarkCounts = a.MarkCounts()
	seen.StoresNothing = a.Metrics != nil && a.Metrics.ReadOnly()
	all := health.Services(seen, troubles, byGroup, deploys)
	rows := feature.KeepSelected(r, all, func(s api.ServiceHeadline) binnacle.Group { return s.Group })
	return api.Headline{
		Services:   rows,
		News:       health.NewsAfter(rows, health.News(seen, services.WithoutOthers(troubles, selected.Groups))),
		LastMinute: total,
		Notices:    selected.Notices,
	}, nil
}

// lastMinute reads the traffic of each group, and the sum of those that are selected. It returns nil for what it cannot read,
// and the sentences then say so.
func (a API) lastMinute(ctx context.Context, selected api.Filters) (*api.TrafficList, *api.LastMinute) {
	ctx, cancel := context.WithTimeout(ctx, trafficTimeout)
	defer cancel()
	byGroup, err := a.LastMinute(ctx, api.TrafficQuery{By: api.ByGroup})
	if err != nil {
		return nil, nil
	}
	cluster, err := a.LastMinute(ctx, api.TrafficQuery{By: api.ByCluster, Filters: selected})
	if err != nil {
		return &byGroup, nil
	}
	total := &api.LastMinute{
		Until:   cluster.Until,
		Partial: !cluster.DataSince.IsZero() || !cluster.ReportedUntil.IsZero() || !cluster.IncompleteSince.IsZero() || len(cluster.Gaps) > 0,
	}
	if len(cluster.Rows) > 0 {
		total.Traffic = cluster.Rows[0]
	}
	return &byGroup, total
}
