package operatorapi

import (
	"context"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/logs/eventsink"
	"github.com/binnacle-project/binnacle/manager/internal/configs/edits"
	"github.com/binnacle-project/binnacle/manager/internal/configs/previews"
	"github.com/binnacle-project/binnacle/manager/internal/configs/revisions"
	"github.com/binnacle-project/binnacle/manager/internal/configs/rollouts"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/fleet/discovery"
	"github.com/binnacle-project/binnacle/manager/internal/fleet/license"
	"github.com/binnacle-project/binnacle/manager/internal/fleet/nodes"
	"github.com/binnacle-project/binnacle/manager/internal/keys/keyrotation"
	"github.com/binnacle-project/binnacle/manager/internal/keys/snapshot"
	"github.com/binnacle-project/binnacle/manager/internal/observe/datasources"
	"github.com/binnacle-project/binnacle/manager/internal/observe/eventlog"
	"github.com/binnacle-project/binnacle/manager/internal/observe/filters"
	"github.com/binnacle-project/binnacle/manager/internal/observe/live"
	"github.com/binnacle-project/binnacle/manager/internal/observe/traffic"
	"github.com/binnacle-project/binnacle/manager/internal/operators/auditlog"
	"github.com/binnacle-project/binnacle/manager/internal/operators/login"
	"github.com/binnacle-project/binnacle/manager/internal/operators/tokens"
	"github.com/binnacle-project/binnacle/manager/internal/self/managers"
	"github.com/binnacle-project/binnacle/manager/internal/self/status"
)

// addCore adds the features that every caller of New gets. They need only Options. AddStatus adds those
// that show incidents. All others, and any new one, are rows in manager/features.go.
func (a *API) addCore() {
	record := eventsink.Sink{Events: a.Events, Log: a.Log}.Record
	a.failures = &login.Failures{Record: record}
	view := nodes.View{Senders: a.Senders, Registry: a.Registry, Keeper: a.Keeper, Rollout: a.Rollout, Metrics: a.Metrics, Activity: a.Activity, Lease: a.Lease}
	group := managers.API{Group: a.Group, Registry: a.Registry, Name: a.Name}
	a.view = view
	a.catalog = &filters.Catalog{
		Metrics: a.Telemetry, Configs: a.Rollout, Consumers: a.Consumers, Keys: a.Credentials, Services: a.Senders.Directory,
		BackendNames: a.BackendNames,
		Nodes:        func() []api.Node { return view.All(time.Now(), feature.ShortWindow) },
	}
	counts := traffic.API{
		Reader:  traffic.Reader{Metrics: a.Telemetry, Recent: new(tally.Recent), Settled: new(tally.Settled), Unreplicated: a.Replication.MissingCounts, NodeName: a.nodeName},
		Catalog: a.catalog, Services: view.Services, Names: a.BackendNames, Fleet: a.Senders.Fleet,
	}
	a.counts = counts
	a.Add(
		status.API{Name: a.Name, Flags: a.Flags, Ready: a.Ready, Abandoned: a.Abandoned, WriteMetrics: a.WriteMetrics}.Feature(),
		login.API{Access: a.Access, Store: a.Store, SSO: a.SSO, Failures: a.failures, Log: a.Log}.Feature(),
		tokens.API{Access: a.Access, Tokens: a.Tokens, Record: record}.Feature(),
		nodes.API{View: view, Drop: a.Drop}.Feature(),
		discovery.API{Registry: a.Registry, Rollout: a.Rollout}.Feature(),
		license.API{Keeper: a.Keeper, Nodes: view, Traffic: a.Telemetry}.Feature(),
		live.API{Activity: a.Activity, ServiceAt: a.BackendNames.NameOf}.Feature(),
		counts.Feature(),
		datasources.API{Metrics: a.Metrics, TraceAPI: a.TraceAPI, TraceStore: a.TraceStore, Replication: a.Replication, HasLeftEmptyGroup: a.Senders.HasLeftEmptyGroup, Log: a.Log}.Feature(),
		revisions.API{Rollout: a.Rollout, Registry: a.Registry, Activity: a.Activity}.Feature(),
		previews.API{Rollout: a.Rollout}.Feature(),
		edits.API{Rollout: a.Rollout, Activity: a.Activity}.Feature(),
		rollouts.API{Rollout: a.Rollout}.Feature(),
		eventlog.API{Events: a.Events, Services: a.Senders.Directory, Stopping: a.stopping}.Feature(),
		auditlog.API{Audit: a.Audit, AuditLogs: a.AuditLogs, Managers: group.Status, Routes: a.Routes}.Feature(),
		a.catalog.Feature(),
		group.Feature(),
		keyrotation.API{ClusterKey: a.ClusterKey}.Feature(),
		snapshot.API{Store: a.Store, Name: a.Name, EncryptedKeys: a.EncryptedKeys, Counts: a.BackupCounts, Downloaded: a.BackupDownloaded}.Feature(),
	)
}

// ResolveFilters returns the filters that the caller of ctx has meant, and a notice for each value that was
// interpreted or is unknown. A zero until means now.
func (a *API) ResolveFilters(ctx context.Context, typed api.Filters, since, until time.Time) (api.Filters, []api.QueryNotice) {
	return a.catalog.ResolveEncoded(ctx, typed, since, until)
}

// Counts returns the readers of the stored traffic.
func (a *API) Counts() traffic.API { return a.counts }

// Catalog returns the names that filters can have.
func (a *API) Catalog() *filters.Catalog { return a.catalog }

// nodeName returns the name of an enrolled node, or "".
func (a *API) nodeName(id binnacle.NodeID) string {
	record, _ := a.Registry.Record(id)
	return record.Name
}
