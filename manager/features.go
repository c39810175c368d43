package manager

import (
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
	"github.com/binnacle-project/binnacle/manager/internal/clients/credentiallists"
	"github.com/binnacle-project/binnacle/manager/internal/clients/quotas"
	"github.com/binnacle-project/binnacle/manager/internal/clients/shares"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
	"github.com/binnacle-project/binnacle/manager/internal/observe/deploys"
	"github.com/binnacle-project/binnacle/manager/internal/observe/diagnostics"
	"github.com/binnacle-project/binnacle/manager/internal/observe/emptygroup"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/objectives"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/silences"
)

// features lists the features besides the core of package operatorapi. A new feature is one
// more row. All parts of the manager are open when this is called.
func (m *Manager) features() []feature.Feature {
	return append(m.pipeline.Features(),
		(&backendnames.Learner{Traces: m.scanner(), Backends: m.activity.Backends, Publish: m.senders.NameBackends, Log: m.log}).Feature(),
		m.clockFeature(),
		consumers.API{Consumers: m.consumers, Store: m.store, Resolve: m.operatorAPI.ResolveFilters, Log: m.log}.Feature(),
		credentiallists.API{Credentials: m.credentials, Store: m.store, Registry: m.registry, Rollout: m.rollout, Started: m.started, Restored: m.restored}.Feature(),
		deploys.New(deploys.Options{
			Runs: m.pipeline.Runs, Traffic: m.evidence(), Events: m.events, Log: m.log,
			Leads: func() bool { return m.store.Leads() && m.readyForQueries() },
		}).Feature(),
		diagnostics.API{Diagnostics: m.diagnostics, Registry: m.registry}.Feature(),
		emptygroup.API{IsLeft: m.senders.HasLeftEmptyGroup, Rules: m.ruleGroups, Silences: m.silences.List}.Feature(),
		feature.Feature{Name: "harmful rollouts", Run: m.stopHarmfulRollouts},
		m.incidents.Feature(),
		objectives.API{Objectives: m.objectives}.Feature(),
		quotas.API{Quotas: m.quotas}.Feature(),
		shares.API{Shares: m.shares}.Feature(),
		silences.API{Silences: m.silences, History: m.incidents}.Feature(),
	)
}
