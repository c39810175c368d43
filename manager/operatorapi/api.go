package operatorapi

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/alerting/notify"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/audit"
	"github.com/binnacle-project/binnacle/events"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/licensing"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
	"github.com/binnacle-project/binnacle/manager/internal/clients/credentiallists"
	"github.com/binnacle-project/binnacle/manager/internal/clients/quotas"
	"github.com/binnacle-project/binnacle/manager/internal/clients/shares"
	"github.com/binnacle-project/binnacle/manager/internal/observe/diagnostics"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/objectives"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/silences"
	"github.com/binnacle-project/binnacle/manager/peering"
	"github.com/binnacle-project/binnacle/manager/replication"
	"github.com/binnacle-project/binnacle/manager/sso"
	"github.com/binnacle-project/binnacle/membership"
	"github.com/binnacle-project/binnacle/rollout"
	"github.com/binnacle-project/binnacle/state"
	"github.com/binnacle-project/binnacle/telemetry/activity"
	"github.com/binnacle-project/binnacle/telemetry/metrics"
	"github.com/binnacle-project/binnacle/telemetry/traces"
	"github.com/binnacle-project/binnacle/telemetry/traces/jaegerapi"
)

// Options of New. All but SSO are needed.
type Options struct {
	Store    *state.Store
	Events   *events.Log
	Access   *access.Access
	Tokens   *membership.Tokens
	Registry *membership.Registry
	Keeper   *licensing.Keeper
	Rollout  *rollout.Service
	Metrics  *metrics.Store
	Traces   *traces.Store
	Activity *activity.Aggregator
	Audit    *audit.Log
	Refusals *audit.Refusals
	Notifier *notify.Notifier
	// Telemetry answers the queries behind /v1/traffic; nil means Metrics.
	Telemetry rollout.Telemetry
	// Diagnostics has the log lines and top clients of nodes.
	Diagnostics *diagnostics.Service
	// Consumers has the count by consumer.
	Consumers *consumers.Store
	// Objectives has the error budgets.
	Objectives *objectives.Service
	// Shares has each node's part of its group's rate limits.
	Shares *shares.Service
	// Quotas has nodes read and reset quotas.
	Quotas *quotas.Desk
	// Credentials has the revoked tokens and the API keys of all groups.
	Credentials *credentiallists.Lists
	// Silences has the silences and acknowledgements; nil leaves their routes out.
	Silences *silences.Store
	// Firing returns the alerts that fire.
	Firing func() []api.Alert
	// Incidents is the source of incidents; nil means that there are none.
	Incidents Incidents
	// History has them by id; nil means that none has one.
	History History
	// TraceAPI serves Jaeger's query API; nil means that of Traces.
	TraceAPI http.Handler
	// TraceStore is what TraceAPI reads; nil means Traces.
	TraceStore jaegerapi.Store
	// Remotes returns the state of the remote engines; nil means that there are none.
	Remotes func() []api.Remote
	// Limits returns the limits that are near or reached; nil means that there are none.
	Limits func() []api.Trouble
	// SSO is the identity provider; nil when single sign-on is off.
	SSO *sso.Provider
	// Abandoned reports whether load balancers should prefer the other managers. It may be nil.
	Abandoned func() bool
	// AuditLogs has Audit and the logs of the other managers; nil reads only Audit.
	AuditLogs *audit.Logs
	// ClusterKey rotates the cluster key; nil leaves its routes out.
	ClusterKey ClusterKey
	// Group is the manager group; nil is a manager that can have none.
	Group *peering.Group

	// Cluster is the id of the cluster, Name that of this manager in it, and
	// Started when it started.
	Cluster binnacle.ClusterID
	Name    string
	Started time.Time
	// Restored is set on the first start after a restore.
	Restored bool
	// Flags is what GET /v1/settings shows.
	Flags map[string]string
	// Addresses returns where the operator API and the node API listen.
	Addresses func() (operators, nodes string)
	// Replication passes on the queries that this manager lacks the telemetry for; nil
	// answers all here.
	Replication *replication.Replicator
	// Ready reports whether the manager serves: it neither starts nor stops.
	Ready func() bool
	// Lease returns what lease a node holds, nil when that is not known.
	Lease func(binnacle.NodeID) *api.LeaseInfo
	// Drop has all features forget a node that the registry no longer has.
	Drop func(context.Context, binnacle.NodeID) error
	// WriteMetrics writes the manager's own counters as Prometheus text.
	WriteMetrics func(io.Writer)
	// StrictTransport tells browsers to come by HTTPS alone from now on. That
	// holds for all ports of a host, so only a certificate that the operator chose
	// for this host earns it.
	StrictTransport bool

	// EncryptedKeys returns the keys for a backup. It is nil if they have no recipient.
	EncryptedKeys func() ([]byte, error)

	Log *slog.Logger
}

// API is the operator API of one manager. It is safe for concurrent use.
type API struct {
	Options
	hub      *hub
	diffs    parentDiffs
	cross    *http.CrossOriginProtection
	stopping chan struct{} // closed when open streams are to end
	failed   failedLogins
	people   *people
	logins   commandLogins
	reads    chan struct{} // holds a token for each running search of traffic or requests
	exports  chan struct{} // likewise for exports of usage
	recent   tally.Recent
}

// New returns the operator API over the parts of a manager.
func New(o Options) *API {
	a := &API{Options: o, cross: http.NewCrossOriginProtection(), stopping: make(chan struct{})}
	a.reads, a.exports = make(chan struct{}, maxReads), make(chan struct{}, maxExports)
	if a.Telemetry == nil {
		a.Telemetry = o.Metrics
	}
	if a.TraceAPI == nil {
		a.TraceAPI = o.Traces.Handler()
	}
	if a.TraceStore == nil {
		a.TraceStore = o.Traces.Reader()
	}
	a.hub = newHub(a.overview)
	a.people = &people{provider: o.SSO, access: o.Access, leads: o.Store.Leads, log: o.Log, unsaved: map[string]sso.Person{}}
	return a
}

// Run makes the overviews that viewers of the page get, and ends logins with the
// identity provider's sessions, until ctx ends.
func (a *API) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { a.people.run(ctx) })
	return a.hub.run(ctx)
}

// StopStreams ends the event streams, which would last for as long as their
// viewers stay. It is called once.
func (a *API) StopStreams() { close(a.stopping) }

// record appends an event; that it cannot is logged and stops nothing.
func (a *API) record(ctx context.Context, e api.Event) {
	if _, err := a.Events.Append(ctx, e); err != nil {
		a.Log.Error("could not record an event", "kind", e.Kind, "err", err)
	}
}
