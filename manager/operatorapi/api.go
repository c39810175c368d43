package operatorapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/audit"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
	"github.com/binnacle-project/binnacle/internal/wait/membudget"
	"github.com/binnacle-project/binnacle/licensing"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
	"github.com/binnacle-project/binnacle/manager/internal/clients/credentiallists"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/fleet/nodes"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
	"github.com/binnacle-project/binnacle/manager/internal/observe/filters"
	"github.com/binnacle-project/binnacle/manager/internal/observe/senders"
	"github.com/binnacle-project/binnacle/manager/internal/observe/traffic"
	"github.com/binnacle-project/binnacle/manager/internal/operators/login"
	"github.com/binnacle-project/binnacle/manager/peering"
	"github.com/binnacle-project/binnacle/manager/replication"
	"github.com/binnacle-project/binnacle/manager/sso"
	"github.com/binnacle-project/binnacle/membership"
	"github.com/binnacle-project/binnacle/rollout"
)

// Options of New. All are needed unless their comment says otherwise. They do not grow with
// the features: see API.Add.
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
	// Budget has the memory for the queries of viewers; nil means that they take what they need.
	Budget *membudget.Budget
	// Telemetry answers the queries behind /v1/traffic; nil means Metrics.
	Telemetry rollout.Telemetry
	// Consumers has the names of consumers that filters know. It may be nil.
	Consumers *consumers.Store
	// Credentials has the names of API keys that filters know. It may be nil.
	Credentials *credentiallists.Lists
	// Senders has the declared gateways; nil means that there are none.
	Senders *senders.Service
	// BackendNames has the names of backends; nil means that there are none.
	BackendNames *backendnames.Store
	// Grafana is the address of the first dashboard, or empty.
	Grafana string
	// Notice is the line above every view of the page, or empty.
	Notice string
	// TraceAPI serves Jaeger's query API; nil means that of Traces.
	TraceAPI http.Handler
	// TraceStore is what TraceAPI reads; nil means Traces.
	TraceStore jaegerapi.Store
	// TraceRetention is how long TraceStore keeps spans, or 0 if that is not known.
	TraceRetention time.Duration
	// UserHeader is the header that names the users of stock gateways, or "".
	UserHeader string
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
	// BackupCounts copies the counts for a backup into a new folder. It may be nil.
	BackupCounts func(api.BackupOptions) (dir string, err error)
	// BackupDownloaded is called after each whole download. It may be nil.
	BackupDownloaded func(context.Context)

	Log *slog.Logger
}

// ClusterKey rotates the cluster key. Changes run at the leader.
type ClusterKey interface {
	Status() api.ClusterKey
	// Rotated reports whether a rotation was ever started.
	Rotated() bool
	Rotate(ctx context.Context, actor string, force bool) error
	EndOld(ctx context.Context, actor string, force bool) error
}

// API is the operator API of one manager. It is safe for concurrent use.
type API struct {
	Options
	features []feature.Feature
	view     nodes.View
	cross    *http.CrossOriginProtection
	failures *login.Failures
	catalog  *filters.Catalog
	counts   traffic.API
	stopping chan struct{} // closed when open streams are to end
	searches chan struct{} // see feature.Call
	locks    objectLocks
}

// New returns the operator API over the parts of a manager.
func New(o Options) *API {
	a := &API{Options: o, cross: http.NewCrossOriginProtection(), stopping: make(chan struct{}), searches: make(chan struct{}, feature.MaxSearches)}
	if a.Budget == nil {
		a.Budget = membudget.New(math.MaxInt64 / 2)
	}
	if a.Telemetry == nil {
		a.Telemetry = o.Metrics
	}
	if a.TraceAPI == nil {
		a.TraceAPI = o.Traces.Handler()
	}
	if a.TraceStore == nil {
		a.TraceStore = o.Traces.Reader()
	}
	a.addCore()
	return a
}

// Add adds features. It is meant for package manager, which calls it before any other method.
func (a *API) Add(features ...feature.Feature) { a.features = append(a.features, features...) }

// Features returns all features, with the declarations of their routes.
func (a *API) Features() []feature.Feature { return slices.Clone(a.features) }

// Run runs the loops of all features, until ctx ends or one of them fails.
func (a *API) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var wg sync.WaitGroup
	errs := make([]error, len(a.features))
	for i, f := range a.features {
		if f.Run == nil {
			continue
		}
		wg.Go(func() {
			if err := f.Run(ctx); err != nil && ctx.Err() == nil {
				errs[i] = fmt.Errorf("%s: %w", f.Name, err)
				cancel()
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// troubles asks each feature what needs attention.
func (a *API) troubles(nodes []api.Node) (all []api.Trouble) {
	for _, f := range a.features {
		if f.Attention != nil {
			all = append(all, f.Attention(nodes)...)
		}
	}
	return all
}

// StopStreams ends the event streams, which would last for as long as their
// viewers stay. It is called once.
func (a *API) StopStreams() { close(a.stopping) }
