package oncall

import (
	"context"

	"github.com/binnacle-project/binnacle/api"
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
		Names:    p.BackendNames.Directory,
		Services: p.Senders.Directory,
		Leads:    func() bool { return s.o.Incidents.Leads() && s.o.Incidents.Ready() },
		Log:      s.o.Status.Log,
	})
	return err
}
