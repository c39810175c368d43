package oncall

import (
	"context"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backenddeploys"
)

func (s *Service) openBackendDeploys(ctx context.Context) (err error) {
	p := s.o.Pipeline
	s.BackendDeploys, err = backenddeploys.Open(ctx, backenddeploys.Options{
		Traces: &p.Versions,
		State:  s.o.Status.Store,
		Events: s.o.Status.Events,
		Traffic: func(ctx context.Context, q api.TrafficQuery) (api.TrafficList, error) {
			return s.API.ReadTraffic(ctx, q)
		},
		Spread:   s.spreadOf,
		Names:    p.BackendNames.Directory,
		Services: p.Senders.Directory,
		Leads:    func() bool { return s.o.Incidents.Leads() && s.o.Incidents.Ready() },
		Log:      s.o.Status.Log,
	})
	return err
}

// spreadOf returns the longest interval of a group's unmanaged gateways, over which the store spreads each of their
// exports. Nodes export at the end of each step.
func (s *Service) spreadOf(g binnacle.Group) (spread time.Duration) {
	store := s.o.Pipeline.Metrics.Traffic()
	for _, d := range store.Deliveries() {
		if d.Group == g && !d.Managed {
			spread = max(spread, store.Interval(d.Node), tally.Step)
		}
	}
	return spread
}
