package manager

import (
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
	"github.com/binnacle-project/binnacle/manager/internal/clients/credentiallists"
	"github.com/binnacle-project/binnacle/manager/internal/clients/quotas"
	"github.com/binnacle-project/binnacle/manager/internal/clients/shares"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
	"github.com/binnacle-project/binnacle/manager/internal/observe/diagnostics"
	"github.com/binnacle-project/binnacle/manager/internal/observe/emptygroup"
)

// features lists the features besides those of the packages operatorapi, pipeline and oncall. A new
// feature is one more row. All parts of the manager are open when this is called.
func (m *Manager) features() []feature.Feature {
	return []feature.Feature{
		backendnames.API{Names: m.pipeline.BackendNames, Known: m.knownBackends, Followers: m.backendFollowers}.Feature(),
		(&backendnames.Learner{Names: m.pipeline.BackendNames, Traces: m.scanner(), Activity: m.activity, Log: m.log}).Feature(),
		m.clockFeature(),
		m.clearText.Feature(),
		consumers.API{Consumers: m.consumers, Store: m.store, Resolve: m.operatorAPI.ResolveFilters, Log: m.log}.Feature(),
		credentiallists.API{Credentials: m.credentials, Store: m.store, Registry: m.registry, Rollout: m.rollout, Started: m.started, Restored: m.restored}.Feature(),
		diagnostics.API{Diagnostics: m.diagnostics, Registry: m.registry}.Feature(),
		emptygroup.API{IsLeft: m.senders.HasLeftEmptyGroup, Rules: m.ruleGroups, Silences: m.silences.List}.Feature(),
		feature.Feature{Name: "harmful rollouts", Run: m.stopHarmfulRollouts},
		m.heart.Feature(),
		quotas.API{Quotas: m.quotas}.Feature(),
		m.receivers.Feature(m.heart),
		m.safekeeping.Feature(),
		m.setup.Feature(),
		shares.API{Shares: m.shares}.Feature(),
		m.tokenExpiry.Feature(),
	}
}
