package manager

import (
	"context"
	"errors"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile/endpoints"
	"github.com/binnacle-project/binnacle/manager/internal/observe/requests"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident"
	"github.com/binnacle-project/binnacle/rollout/configdiff"
)

// incidentOptions connects the watcher to the traffic, the rollouts and the consumers.
func (m *Manager) incidentOptions() incident.Options {
	return incident.Options{
		Secret: m.secretFor("incidents"), Erased: m.consumers.Erased, Consumers: m.consumers.Names, Traffic: m.evidence(),
		Endpoints: func(ctx context.Context, g binnacle.Group, n binnacle.Revision) ([]api.Endpoint, error) {
			_, config, err := m.rollout.Revision(ctx, g, n)
			if err != nil {
				return nil, err
			}
			return endpoints.Summaries(config)
		},
		Rollouts: m.rollout.Rollouts, Spares: m.spares, Revoked: m.credentials.IsRevoked,
		Aged:  m.date.Aged,
		Ready: m.readyForQueries, Leads: m.store.Leads, CutOff: m.group.CutOff,
	}
}

func (m *Manager) scanner() requests.Scanner {
	return requests.Scanner{Store: m.traceStore(), Declarations: m.senders.Groups}
}

// knownBackends returns those that the caller of ctx may know of.
func (m *Manager) knownBackends(ctx context.Context) []string {
	return m.operatorAPI.Catalog().Known(ctx).Backends()
}

// spares reports whether a rollout changes only other endpoints than some. It may change any if its
// revisions cannot be compared.
func (m *Manager) spares(ctx context.Context, r *api.Rollout, harmed []api.IncidentEndpoint) bool {
	if r.From == 0 || r.From == r.To {
		return false
	}
	_, before, errBefore := m.rollout.Revision(ctx, r.Group, r.From)
	_, after, errAfter := m.rollout.Revision(ctx, r.Group, r.To)
	changed, service, err := configdiff.Of(before, after).JSON()
	if errors.Join(errBefore, errAfter, err) != nil || len(service) > 0 || len(changed) == 0 {
		return false
	}
	for _, c := range changed {
		// A route that comes or goes can move requests to another.
		if c.Change != configdiff.Changed || slices.ContainsFunc(harmed, func(e api.IncidentEndpoint) bool { return c.Endpoint == e.Method+" "+e.Route }) {
			return false
		}
	}
	return true
}
