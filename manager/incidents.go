package manager

import (
	"context"
	"crypto/sha256"
	"errors"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/krakendfile/endpoints"
	"github.com/binnacle-project/binnacle/manager/internal/observe/requests"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident"
	"github.com/binnacle-project/binnacle/rollout/configdiff"
)

// openIncidents connects the watcher to the traffic, the event log and the alert rules.
func (m *Manager) openIncidents(ctx context.Context) (err error) {
	secret := sha256.Sum256(append([]byte("binnacle incidents "), m.authority.Key().Seed()...))
	m.incidents, err = incident.Open(ctx, incident.Options{
		Dir: filepath.Join(m.opts.DataDir, "incidents"), Secret: secret[:], Erased: m.consumers.Erased,
		Store: m.store, Consumers: m.consumers.Names, Traffic: m.evidence(),
		Incomplete: m.activity.IncompleteSince, Events: m.events,
		Node: func(id binnacle.NodeID) (incident.Node, bool) {
			rec, ok := m.registry.Record(id)
			return incident.Node{Name: rec.Name, Group: rec.Group}, ok
		},
		Requests: func(ctx context.Context, q api.RequestQuery) (api.RequestList, error) {
			return requests.Find(ctx, m.traceStore(), q, m.senders.Declarations()...)
		},
		Traces: m.scanner(), ServiceAt: m.senders.ServiceAt,
		Endpoints: func(ctx context.Context, g binnacle.Group, n binnacle.Revision) ([]api.Endpoint, error) {
			_, config, err := m.rollout.Revision(ctx, g, n)
			if err != nil {
				return nil, err
			}
			return endpoints.Summaries(config)
		},
		Rollouts: m.rollout.Rollouts, Spares: m.spares, Revoked: m.credentials.IsRevoked, Budgets: m.objectives, Gateways: m.senders,
		IsDeclared: func(g binnacle.Group) bool {
			return slices.ContainsFunc(m.senders.Declarations(), func(d api.Declaration) bool { return d.Group == g })
		},
		Lines:  func(ctx context.Context) []api.Trouble { return m.operatorAPI.Attention(ctx) }, // it opens later
		Firing: m.alerts.Firing, Alert: m.alerts.Wake,
		Aged:  m.date.Aged,
		Ready: m.readyForQueries, Leads: m.store.Leads, CutOff: m.group.CutOff, Log: m.opts.Log, Metrics: m.set,
	})
	m.watched.Store(m.incidents)
	return err
}

func (m *Manager) scanner() requests.Scanner {
	return requests.Scanner{Store: m.traceStore(), Declarations: m.senders.Declarations}
}

// spares reports whether a rollout changes only other endpoints than some. It may change any if its
// revisions cannot be compared.
func (m *Manager) spares(ctx context.Context, r *api.Rollout, harmed []api.IncidentEndpoint) bool {
	if r.From == 0 || r.From == r.To {
		return false
	}
	_, before, errBefore := m.rollout.Revision(ctx, r.Group, r.From)
	_, after, errAfter := m.rollout.Revision(ctx, r.Group, r.To)
	changed, service, err := configdiff.JSON(before, after)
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

// watched passes telemetry to the watcher, which opens after the stores that feed it.
type watched struct {
	atomic.Pointer[incident.Watcher]
}

func (w *watched) export(x *tally.Export) {
	if watcher := w.Load(); watcher != nil {
		watcher.Observe(x)
	}
}

func (w *watched) usage(from binnacle.Origin, r *usage.Report) {
	if watcher := w.Load(); watcher != nil {
		watcher.ObserveUsage(from, r)
	}
}
