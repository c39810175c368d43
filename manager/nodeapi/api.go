// Package nodeapi serves the API of the nodes on :9899: enrollment, plans by long
// poll, configurations, status and telemetry, each under a client certificate. It
// also holds the polls, which are most of a large manager's memory. What a node
// gets is decided by the features; package manager, which opens them, is the only
// one to import it.
package nodeapi

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"sync"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/audit"
	"github.com/binnacle-project/binnacle/licensing"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/clients/quotas"
	"github.com/binnacle-project/binnacle/manager/internal/clients/shares"
	"github.com/binnacle-project/binnacle/manager/peering"
	"github.com/binnacle-project/binnacle/membership"
	"github.com/binnacle-project/binnacle/membership/pki"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/rollout"
)

// Options of New. All but Group, Diagnostics, Shares, Quotas, Credentials, TakeBack and MemoryInUse are needed.
type Options struct {
	Authority *pki.Authority
	Registry  *membership.Registry
	Keeper    *licensing.Keeper
	Rollout   *rollout.Service
	Receiver  *otlp.Receiver
	Audit     *audit.Log
	Refusals  *audit.Refusals
	Group     *peering.Group
	// Diagnostics takes the log lines and top clients of a node.
	Diagnostics func(binnacle.NodeID, binnacle.Group, api.Diagnostics) api.DiagnosticsReceipt
	// Shares divides the rate limits of groups.
	Shares *shares.Service
	// Quotas passes the orders of operators to nodes.
	Quotas *quotas.Desk
	// Credentials returns the changes of a group's credential list after a serial.
	Credentials func(g binnacle.Group, after uint64) api.CredentialPage
	// TakeBack handles the entries of that list that a node returns after a restore.
	TakeBack func(context.Context, membership.Record, []api.Credential) (api.CredentialPosition, error)
	// Usage counts a report of consumers. Nil leaves its route out.
	Usage func(ctx context.Context, from binnacle.Origin, report []byte) error
	// Sparse reports whether nodes may leave unchanged points out of their exports. Nil means never.
	Sparse func() bool

	// MaxPolls is how many polls are held at once. Few file descriptors lower it.
	MaxPolls int
	// MemoryInUse returns what the process has in use, in bytes: near GOMEMLIMIT
	// no poll is held. Nil means no such bound.
	MemoryInUse func() uint64

	Log     *slog.Logger
	Metrics *metrics.Set
}

// API is the node API of one manager. It is safe for concurrent use.
type API struct {
	authority   *pki.Authority
	registry    *membership.Registry
	keeper      *licensing.Keeper
	rollout     *rollout.Service
	receiver    *otlp.Receiver
	audit       *audit.Log
	refusals    *audit.Refusals
	group       *peering.Group                                                                             // may be nil
	diagnostics func(binnacle.NodeID, binnacle.Group, api.Diagnostics) api.DiagnosticsReceipt              // may be nil
	shares      *shares.Service                                                                            // may be nil
	quotas      *quotas.Desk                                                                               // may be nil
	credentials func(binnacle.Group, uint64) api.CredentialPage                                            // may be nil
	takeBack    func(context.Context, membership.Record, []api.Credential) (api.CredentialPosition, error) // may be nil
	log         *slog.Logger
	set         *metrics.Set

	usage        func(context.Context, binnacle.Origin, []byte) error // may be nil
	usageReports chan struct{}                                        // holds a token for each that is being counted

	sparse   func() bool // may be nil
	leases   *leases
	polls    *polls
	reports  [256]sync.Mutex // see lockReports
	maxConns int
	conns    *nodeListener // nil before Server
}

// New returns the node API over the parts of a manager. It serves nothing before
// Server is called.
func New(o Options) *API {
	files := openFiles()
	mostPolls, mostConns := nodeBounds(o.MaxPolls, files)
	polls := newPolls(mostPolls, o.MemoryInUse, o.Metrics)
	if mostPolls < o.MaxPolls {
		polls.nearLimit = sync.OnceFunc(func() {
			o.Log.Warn("the polls of nodes are near the limit that open files allow; raise it (LimitNOFILE, ulimit -n) to serve more nodes", "files", files, "polls", mostPolls)
		})
	}
	return &API{
		authority: o.Authority, registry: o.Registry, keeper: o.Keeper, rollout: o.Rollout, receiver: o.Receiver,
		group: o.Group, diagnostics: o.Diagnostics, shares: o.Shares, quotas: o.Quotas, credentials: o.Credentials, takeBack: o.TakeBack, audit: o.Audit, refusals: o.Refusals, log: o.Log, set: o.Metrics,
		usage: o.Usage, usageReports: make(chan struct{}, maxUsageReports),
		sparse: o.Sparse, leases: newLeases(), polls: polls, maxConns: mostConns,
	}
}

// Listen takes the connections of other managers from raw before there is an API,
// since the control state of a group cannot open without them. Nodes are refused
// until admitNodes is called.
func Listen(raw net.Listener, config *tls.Config, group *peering.Group, maxPolls int, log *slog.Logger, set *metrics.Set) (_ net.Listener, admitNodes func()) {
	_, most := nodeBounds(maxPolls, openFiles())
	l := listenForNodes(raw, config, group, most, log, set)
	return l, func() { l.starting.Store(false) }
}

// Server begins to take connections from raw, and returns the server of the API
// with the listener that it is to serve. If raw comes from Listen, config is not
// needed. It is called once.
func (a *API) Server(raw net.Listener, config *tls.Config) (*http.Server, net.Listener) {
	if a.conns, _ = raw.(*nodeListener); a.conns == nil {
		a.conns = listenForNodes(raw, config, nil, a.maxConns, a.log, a.set)
	}
	s := httpkit.Server(a.inGroup(a.handler()), a.log)
	s.ConnState = a.conns.connState
	return s, a.conns
}

// Polls returns how many polls are held.
func (a *API) Polls() int { return a.polls.count() }

// StopPolls answers all held polls now and refuses new ones.
func (a *API) StopPolls() { a.polls.stop() }

// AwaitPolls returns when all held polls are answered, or ctx ends.
func (a *API) AwaitPolls(ctx context.Context) { a.polls.wait(ctx) }

// Lease returns what lease a node holds, nil when that is not known.
func (a *API) Lease(id binnacle.NodeID) *api.LeaseInfo { return a.leases.of(id) }

// Forget drops what is remembered of a node.
func (a *API) Forget(id binnacle.NodeID) { a.leases.forget(id) }
