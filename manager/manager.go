package manager

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting/evaluator"
	"github.com/binnacle-project/binnacle/internal/alerting/notify"
	"github.com/binnacle-project/binnacle/internal/buildinfo"
	"github.com/binnacle-project/binnacle/internal/logs/audit"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/logs/eventsink"
	"github.com/binnacle-project/binnacle/internal/paths/urlprefix"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/storage/diskspace"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	tsmetrics "github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces"
	"github.com/binnacle-project/binnacle/internal/wait/membudget"
	"github.com/binnacle-project/binnacle/licensing"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/backup"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
	"github.com/binnacle-project/binnacle/manager/internal/clients/credentiallists"
	"github.com/binnacle-project/binnacle/manager/internal/clients/quotas"
	"github.com/binnacle-project/binnacle/manager/internal/clients/shares"
	"github.com/binnacle-project/binnacle/manager/internal/keys/keyrotation"
	"github.com/binnacle-project/binnacle/manager/internal/keys/restore"
	"github.com/binnacle-project/binnacle/manager/internal/keys/safekeeping"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
	"github.com/binnacle-project/binnacle/manager/internal/observe/diagnostics"
	"github.com/binnacle-project/binnacle/manager/internal/observe/pipeline"
	"github.com/binnacle-project/binnacle/manager/internal/observe/senders"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/heartbeat"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/objectives"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/receivers"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/setup"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/silences"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/standby"
	"github.com/binnacle-project/binnacle/manager/internal/operators/cleartext"
	"github.com/binnacle-project/binnacle/manager/internal/operators/tokens"
	"github.com/binnacle-project/binnacle/manager/internal/self/clock"
	"github.com/binnacle-project/binnacle/manager/internal/self/limits"
	"github.com/binnacle-project/binnacle/manager/nodeapi"
	"github.com/binnacle-project/binnacle/manager/operatorapi"
	"github.com/binnacle-project/binnacle/manager/pagetls"
	"github.com/binnacle-project/binnacle/manager/peering"
	"github.com/binnacle-project/binnacle/manager/replication"
	"github.com/binnacle-project/binnacle/manager/revocations"
	"github.com/binnacle-project/binnacle/manager/sso"
	"github.com/binnacle-project/binnacle/membership"
	"github.com/binnacle-project/binnacle/membership/gossip"
	"github.com/binnacle-project/binnacle/membership/pki"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/rollout"
)

// Manager is one running manager. Open opens it, Run serves.
type Manager struct {
	opts     Options
	log      *slog.Logger
	name     string
	started  time.Time
	restored bool // this is the first start after a restore
	set      *metrics.Set

	date        *clock.Date
	group       *peering.Group
	store       *state.Store
	events      *events.Log
	authority   *pki.Authority
	rotator     *keyrotation.Rotator
	tokens      *membership.Tokens
	registry    *membership.Registry
	keys        *membership.GossipKeys
	gossip      *gossip.Gossip  // nil when gossip is off
	dns         *membership.DNS // nil when it is off
	keeper      *licensing.Keeper
	rollout     *rollout.Service
	metrics     *tsmetrics.Store
	traces      *traces.Store
	activity    *activity.Aggregator
	senders     *senders.Service
	pipeline    *pipeline.Pipeline // has the four parts above, and the receiver
	consumers   *consumers.Store
	objectives  *objectives.Service
	exporters   objectives.Fleet
	access      *access.Access
	proxies     access.TrustedProxies
	remotes     remotes
	replication *replication.Replicator
	receiver    *otlp.Receiver
	budget      *membudget.Budget
	clearText   *cleartext.Guard
	audit       *audit.Log
	auditLogs   *audit.Logs
	auditKnown  audit.Head // what the control state knows of it
	refusals    *audit.Refusals
	backups     *backup.Regular
	safekeeping *safekeeping.Keeper
	standby     *standby.Standby
	alerts      *evaluator.Evaluator
	notifier    *notify.Notifier
	receivers   *receivers.Store
	heart       *heartbeat.Heart
	tokenExpiry *tokens.Expiry
	silences    *silences.Store
	// backendFollowers keep what names a backend.
	backendFollowers []backendnames.Follower
	incidents        *incident.Watcher
	self             *selfTelemetry
	diagnostics      *diagnostics.Service
	quotas           *quotas.Desk
	shares           *shares.Service
	credentials      *credentiallists.Lists
	nodeAPI          *nodeapi.API
	operatorAPI      *operatorapi.API
	handler          http.Handler // of operatorAPI
	prefix           urlprefix.Prefix
	setup            *setup.API

	revocations *revocations.Keeper // they outlive a restore of the store
	programs    programs
	declared    declaredCredentials

	httpLn, nodeLn, grpcLn, otlpLn net.Listener
	pageTLS                        *tls.Config        // of httpLn, nil for plain HTTP
	pageCA                         *pagetls.Authority // nil unless --tls=auto

	admitNodes func() // lets them in at nodeLn

	refusedSenders chan string // messages for reportRefusedSenders

	ready atomic.Bool

	stops    []stop // undone last to first
	stopOnce sync.Once
	stopErr  error
}

type stop struct {
	what string
	do   func(context.Context) error
}

// onStop registers the undoing of what was just acquired.
func (m *Manager) onStop(what string, do func(context.Context) error) {
	m.stops = append(m.stops, stop{what, do})
}

// Open opens the disks and the sockets of a manager and wires its parts. On an error everything that was opened
// is closed again. It ends early with ctx, because joining a manager group may take minutes.
//
// It is one straight story, in the order of need: state, identity, rights,
// stores, the features over them, and the listeners last, so that no request
// ever meets a part that is not there yet.
func Open(ctx context.Context, o Options) (_ *Manager, err error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	host, err := os.Hostname()
	if err != nil {
		host = "manager"
	}
	m := &Manager{
		opts: o, log: o.Log.With("component", "manager"), name: cmp.Or(o.Name, host), started: time.Now().UTC(),
		set: metrics.NewSet(), refusedSenders: make(chan string, 1),
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, m.Stop(context.Background()))
		}
	}()
	buildinfo.Register(m.set)
	m.takePrefix()
	if m.date, err = clock.Open(o.DataDir, m.log); err != nil {
		return nil, err
	}
	if err := m.openDeclared(); err != nil {
		return nil, err
	}
	// The cluster key, the control state, and the log of what happened.
	var damagedKeys []damage.Report
	if err := m.openKeys(ctx, func(r damage.Report) { damagedKeys = append(damagedKeys, r) }); err != nil {
		return nil, err
	}
	m.rotator = &keyrotation.Rotator{Authority: m.authority}
	if err := m.openState(ctx); err != nil {
		return nil, err
	}
	m.onStop("date", func(context.Context) error { return m.date.Save() })
	ctx = state.Urgent(ctx) // a manager with a full disk must start, to take revocations
	if m.events, err = events.Open(ctx, events.Options{Store: m.store, NodeName: m.nodeName, Log: o.Log, Metrics: m.set}); err != nil {
		return nil, fmt.Errorf("open the event log: %w", err)
	}

	for _, r := range damagedKeys {
		m.damaged(r)
	}
	if err := m.openReplication(ctx); err != nil {
		return nil, err
	}
	if err := m.openConsumers(ctx); err != nil {
		return nil, err
	}
	if err := m.openAudit(ctx); err != nil {
		return nil, err
	}

	// Rights: join tokens, and who may call the API.
	m.revocations = revocations.Open(revocations.Options{Store: m.store, DataDir: o.DataDir, Cluster: m.authority.Cluster(), Log: o.Log})
	if m.credentials, err = credentiallists.Open(ctx, credentiallists.Options{
		Store: m.store, Cluster: m.authority.Cluster(), Key: func() ed25519.PrivateKey { return m.authority.Newest().Key() }, Dir: filepath.Join(o.DataDir, revocations.Folder, "groups"),
		ValidKeys: m.validKeys, Changed: func(g binnacle.Group) { m.rollout.CredentialsChanged(g) }, Aged: m.date.Aged, Log: m.log,
	}); err != nil {
		return nil, err
	}
	start := restore.Start{
		Store: m.store, Events: m.events, Credentials: m.credentials, Revocations: m.revocations, Name: m.name, Shrunk: o.shrunk, Record: m.record, Log: m.log,
	}
	if err := start.ShutOut(ctx); err != nil {
		return nil, err
	}
	if m.tokens, err = membership.OpenTokens(membership.TokensOptions{Store: m.store, Fingerprint: m.authority.Newest().Fingerprint(), Log: o.Log}); err != nil {
		return nil, fmt.Errorf("open the join tokens: %w", err)
	}
	rights := access.Options{Store: m.store, TokensDir: o.tokensDir(), AnonymousRole: o.AnonymousRole, Secure: o.secure(), Remember: o.RememberLogin, Log: o.Log}
	if len(o.CredentialsDirs) > 0 {
		m.tokens.Declare(m.declared.current)
		rights.Declared = &m.declared.current
	} else if err := m.tokens.EnsureFile(ctx, filepath.Join(o.tokensDir(), "join.token")); err != nil {
		return nil, err
	}
	if m.access, err = access.Open(ctx, rights); err != nil {
		return nil, err
	}

	if m.restored, err = start.Note(ctx, m.access, m.tokens); err != nil {
		return nil, err
	}
	start.ProvideAdminToken(ctx, restore.AdminToken{DataDir: o.DataDir, File: o.adminTokenFile(), Access: m.access, Audit: m.audit})
	if err := o.shareTokens(); err != nil {
		return nil, err
	}
	m.safekeeping, m.backups, err = safekeeping.Open(ctx, backup.Options{
		Source: backup.Source{Store: m.store, Cluster: m.authority.Cluster(), DataDir: o.DataDir, Dir: o.backupDir(), Usage: usageBackup{m}, Traffic: trafficBackup{m}},
		Every:  o.BackupEvery, Keep: o.BackupKeep, Log: o.Log, Metrics: m.set,
	})
	if err != nil {
		return nil, err
	}

	// The license, and the registry that asks it for seats.
	if m.keeper, err = licensing.OpenKeeper(ctx, licensing.KeeperOptions{
		Store: m.store, Dir: o.DataDir, LicenseFile: o.License, KeysFile: o.LicenseKeys,
		ClusterFingerprint: m.authority.FirstFingerprint(), ClusterKey: m.authority.Key(), SigningKey: m.authority.Key, Cluster: m.authority.Cluster(),
		Epoch: m.store.Epoch, Seats: m.seatsHeld, LeaseLife: o.LeaseLife, Events: m.events, Log: o.Log, Metrics: m.set,
	}); err != nil {
		return nil, fmt.Errorf("open the license: %w", err)
	}
	if m.registry, err = membership.OpenRegistry(ctx, membership.RegistryOptions{
		Store: m.store, Events: m.events, Authority: m.authority, Tokens: m.tokens, Seats: m.keeper,
		DownAfter: o.DownAfter, SeatHold: o.SeatHold, FreeSeatOnStop: o.freesSeatOnStop(), GossipOff: o.GossipAddr == GossipOff, Reach: membership.Reach, Removed: m.forgetLocally, Leaderless: m.group.Leaderless, CutOff: m.group.CutOff,
		Log: o.Log, Metrics: m.set,
	}); err != nil {
		return nil, fmt.Errorf("open the node registry: %w", err)
	}
	if m.keys, err = membership.OpenGossipKeys(ctx, membership.GossipKeysOptions{Store: m.store, Events: m.events, Log: o.Log}); err != nil {
		return nil, fmt.Errorf("open the gossip keys: %w", err)
	}

	// Telemetry: metrics, traces, live activity, and what receives them.
	if err := m.openTelemetry(ctx); err != nil {
		return nil, err
	}
	if m.self, err = startSelfTelemetry(ctx, m.receiver, m.name, m.set, m.log); err != nil {
		return nil, err
	}
	m.onStop("own telemetry", m.self.stop)

	// Configurations, and the gossip whose keys the plans carry.
	if m.rollout, err = rollout.Open(ctx, rollout.Options{
		Store: m.store, Events: m.events, Cluster: m.authority.Cluster(), Key: m.authority.Key(), ClusterKeys: m.rotator,
		GatewayBinary: o.gatewayBinary(), Nodes: members{m.registry, m.tokens}, Labels: nodeLabels{m.registry},
		Telemetry: m.evidence(), Consumers: m.consumers, Bakes: m.activity, Gossip: m.keys, Managers: m.managerAddrs, Credentials: m.credentials.Position, Log: o.Log, Metrics: m.set,
		RolledBack: m.auditRollback,
	}); err != nil {
		return nil, fmt.Errorf("open the configurations: %w", err)
	}
	if o.gatewayBinary() == "" {
		m.log.Warn("binnacle-gateway was not found next to this program, so configurations are only partly validated; see --gateway-binary")
	}
	if o.GossipAddr != GossipOff {
		if err := m.startGossip(ctx, o.Log); err != nil {
			return nil, err
		}
		m.rollout.GossipChanged()
	}

	m.diagnostics = diagnostics.New(m.group)
	m.quotas = new(quotas.Desk)
	m.shares = shares.New(shares.Options{Nodes: m.registry.AliveInGroup, Demand: m.activity.Demand, Managers: m.group})
	m.nodeAPI = nodeapi.New(nodeapi.Options{
		Authority: m.authority, Registry: m.registry, Keeper: m.keeper, Rollout: m.rollout, Receiver: m.receiver, Usage: m.replication.WriteUsage, Sparse: m.takesSparse, Audit: m.audit, Refusals: m.refusals,
		Diagnostics: m.diagnostics.Add, Shares: m.shares, Quotas: m.quotas, Credentials: m.credentials.Page, TakeBack: m.takeBackCredentials, Group: m.group, MaxPolls: o.MaxPolls, MemoryInUse: func() uint64 { return uint64(readMemory().inUse()) }, Log: m.log, Metrics: m.set,
	})

	if m.proxies, err = access.ParseTrustedProxies(o.TrustedProxies); err != nil {
		return nil, err
	}
	var provider *sso.Provider
	if o.SSO.Issuer != "" {
		o.SSO.SealKey = m.authority.Key().Seed()
		if provider, err = sso.New(o.SSO); err != nil {
			return nil, err
		}
	}
	m.rotator.Parts = keyrotation.Parts{
		Group: m.group, Store: m.store, Registry: m.registry, Tokens: m.tokens, GossipKeys: m.keys, Rollout: m.rollout, Credentials: m.credentials,
		Gossip: m.gossip, SSO: provider,
		JoinTokenFile: filepath.Join(o.tokensDir(), "join.token"), TokenWritten: o.shareTokens, Record: m.record, Log: m.log,
	}
	if o.BackupEvery > 0 {
		m.rotator.Backups = m.backups
	}
	usage := &limits.Watch{
		Metrics: m.metrics, Activity: m.activity, MaxSeries: o.maxSeries(debug.SetMemoryLimit(-1)), Heap: o.seriesHeap,
		Dir: o.DataDir, Stat: diskspace.Stat, MetricsBytes: o.MetricsMaxBytes, TracesBytes: o.TracesMaxBytes, Name: m.nodeName,
	}
	err = m.openOnCall(ctx, operatorapi.Options{
		Consumers: m.consumers, Credentials: m.credentials,
		SSO: provider, ClusterKey: m.rotator, Group: m.group, Replication: m.replication,
		Store: m.store, Events: m.events, Access: m.access, Tokens: m.tokens, Registry: m.registry, Keeper: m.keeper,
		Rollout: m.rollout, Audit: m.audit, Refusals: m.refusals, Budget: m.budget,
		Telemetry: m.evidence(), TraceAPI: m.traceAPI(), TraceStore: m.traceStore(), Remotes: m.remotes.status, Limits: usage.Troubles,
		TraceRetention: m.traceRetention(), UserHeader: m.opts.UserHeader,
		Cluster: m.authority.Cluster(), Name: m.name, Started: m.started, Flags: o.Flags,
		Addresses: func() (string, string) { return m.HTTPAddr(), m.NodeAddr() },
		Ready:     m.readyForQueries, Abandoned: m.abandoned, AuditLogs: m.auditLogs, Lease: m.nodeAPI.Lease, Drop: m.drop, WriteMetrics: m.writeMetrics,
		EncryptedKeys: o.keyEncrypter(), BackupCounts: m.backupCounts, BackupDownloaded: m.safekeeping.NoteDownload,
		Grafana: o.firstDashboard(), Notice: o.Notice, StrictTransport: o.TLSCert != "", Log: m.log,
	})
	if err != nil {
		return nil, err
	}
	if err := m.openSetup(ctx); err != nil {
		return nil, err
	}
	m.tokenExpiry, err = tokens.OpenExpiry(ctx, tokens.ExpiryOptions{
		State: m.store, API: m.access.List, LastUses: m.access.LastUses, Join: m.tokens.List, Log: m.log,
	})
	if err != nil {
		return nil, err
	}
	m.operatorAPI.Add(m.features()...)
	if err := m.checkPrefix(); err != nil {
		return nil, err
	}
	m.handler = m.operatorAPI.Handler()

	// Listeners last.
	if err := m.openPageTLS(ctx); err != nil {
		return nil, err
	}
	return m, m.listen()
}

// Stop closes everything, last opened first. It is safe twice, and after an Open
// that failed.
func (m *Manager) Stop(ctx context.Context) error {
	m.stopOnce.Do(func() {
		var errs []error
		for _, s := range slices.Backward(m.stops) {
			err := s.do(ctx)
			if errors.Is(err, syscall.ENOSPC) {
				// All that was acknowledged is on disk: this was to tidy up.
				m.log.Error("the disk is full: the next start will take longer", "stopped", s.what, "err", err)
			} else if err != nil {
				errs = append(errs, fmt.Errorf("stop %s: %w", s.what, err))
			}
		}
		m.stopErr = errors.Join(errs...)
	})
	return m.stopErr
}

// seatsHeld counts seats for the license; the license opens before the registry.
func (m *Manager) seatsHeld() int {
	if m.registry == nil {
		return 0
	}
	return m.registry.HeldSeats(time.Now())
}

// LoginCode makes a one-time login as admin, for the line that is printed at
// the start.
func (m *Manager) LoginCode() string {
	return m.access.ConsoleCode().Code
}

// nodeName returns what a node is called, for the event log, which opens before the
// registry.
func (m *Manager) nodeName(id binnacle.NodeID) string {
	if m.registry == nil {
		return ""
	}
	rec, _ := m.registry.Record(id)
	return rec.Name
}

// record appends an event; that it cannot is logged and stops nothing.
func (m *Manager) record(ctx context.Context, e api.Event) {
	eventsink.Sink{Events: m.events, Log: m.log}.Record(ctx, e)
}
