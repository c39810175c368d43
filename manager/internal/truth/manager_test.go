package truth

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	vm "github.com/VictoriaMetrics/metrics"
	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting/evaluator"
	"github.com/binnacle-project/binnacle/internal/alerting/notify"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/diskspace"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/licensing"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/fleet/nodes"
	"github.com/binnacle-project/binnacle/manager/internal/observe/filters"
	"github.com/binnacle-project/binnacle/manager/internal/observe/live"
	"github.com/binnacle-project/binnacle/manager/internal/observe/pipeline"
	"github.com/binnacle-project/binnacle/manager/internal/observe/traffic"
	"github.com/binnacle-project/binnacle/manager/internal/oncall"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/objectives"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/silences"
	"github.com/binnacle-project/binnacle/manager/internal/self/limits"
	"github.com/binnacle-project/binnacle/manager/nodeapi"
	"github.com/binnacle-project/binnacle/manager/operatorapi"
	"github.com/binnacle-project/binnacle/manager/peering"
	"github.com/binnacle-project/binnacle/manager/replication"
	"github.com/binnacle-project/binnacle/membership"
	"github.com/binnacle-project/binnacle/membership/pki"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/rollout"
)

// lowDisk is the free space of a disk that has room only for counts.
const diskSize, lowDisk = 100 << 30, 300 << 20

// A manager has the telemetry of the product, the control state that it needs, and the routes that show counts.
type manager struct {
	t               *testing.T
	dir             string
	log             *slog.Logger
	discardsSamples bool
	maxStockSeries  int
	// ruleFile replaces the built-in rules, unless it is empty.
	ruleFile string

	// The control state outlasts a restart.
	state     *state.Store
	authority *pki.Authority
	events    *events.Log
	tokens    *membership.Tokens
	view      nodes.View

	freeBytes atomic.Uint64
	// responseTime is how long each response to a node takes, and metricsTime one to its metrics, in ns.
	responseTime, metricsTime atomic.Int64
	// clockOffset is how far the time of day of its rules has stepped, in ns. The clock of a bubble cannot step.
	clockOffset atomic.Int64
	// fault is the first thing that it did wrong during the run.
	fault atomic.Pointer[string]

	serving atomic.Int32 // requests in progress
	// spansOnLowDisk counts the requests with spans that it has accepted with lowDisk.
	spansOnLowDisk atomic.Int32

	running   bool
	stop      func()
	pipeline  *pipeline.Pipeline
	nodePort  http.Handler
	telemetry tally.Metrics
	oncall    *oncall.Service
	incidents *incident.Watcher
	api       *operatorapi.API
	routes    *http.ServeMux
	silences  *silences.Store
	// objectives has those that are set in the manager.
	objectives objectives.API
	// receivers has the settings for the inboxes, which get the messages.
	receivers notify.Settings
	inboxes   inboxes
	// network takes the place of the inboxes, and openMore adds features at each start. Both may be nil.
	network  http.RoundTripper
	openMore func(context.Context)

	ownMetrics *vm.Set
}

func newManager(t *testing.T, discardsSamples bool) *manager {
	m := newManagerOn(t, t.TempDir(), statetest.Memory(t))
	m.discardsSamples = discardsSamples
	return m
}

func newManagerOn(t *testing.T, dir string, store *state.Store) *manager {
	m := &manager{t: t, dir: dir, log: testkit.LogAt(t, slog.LevelError), state: store}
	ctx := t.Context()
	ca, err := pki.OpenAuthority(filepath.Join(m.dir, "ca"))
	check(t, err)
	m.authority = ca
	m.freeBytes.Store(diskSize)
	m.receivers = notify.Settings{Webhooks: []string{"slack=http://" + chatHost}, Repeat: notify.DefaultRepeat}
	m.events, err = events.Open(ctx, events.Options{Store: m.state, Log: m.log, Metrics: vm.NewSet()})
	check(t, err)
	m.tokens, err = membership.OpenTokens(membership.TokensOptions{Store: m.state, Fingerprint: ca.Fingerprint(), Log: m.log})
	check(t, err)
	m.view.Registry, err = membership.OpenRegistry(ctx, membership.RegistryOptions{Store: m.state, Authority: ca, Tokens: m.tokens, DownAfter: time.Hour, Log: m.log})
	check(t, err)
	m.view.Keeper, err = licensing.OpenKeeper(ctx, licensing.KeeperOptions{
		Store: m.state, Dir: m.dir, ClusterFingerprint: ca.Fingerprint(), ClusterKey: ca.Key(), Cluster: ca.Cluster(),
		Epoch: m.state.Epoch, Seats: m.view.Registry.Count, Events: m.events, Log: m.log,
	})
	check(t, err)
	m.view.Rollout, err = rollout.Open(ctx, rollout.Options{Store: m.state, Events: m.events, Nodes: m.view.Registry, Cluster: ca.Cluster(), Key: ca.Key(), Log: m.log})
	check(t, err)
	m.view.Lease = func(binnacle.NodeID) *api.LeaseInfo { return nil }
	m.unfollow(m.events.Run, m.view.Registry.Run, m.view.Keeper.Run, m.view.Rollout.Run)
	return m
}

// unfollow ends the loops that only follow other managers. Writes to the control state would wait for them otherwise.
func (m *manager) unfollow(loops ...func(context.Context) error) {
	ended, cancel := context.WithCancel(m.t.Context())
	cancel()
	for _, run := range loops {
		if err := run(ended); !errors.Is(err, context.Canceled) {
			check(m.t, err)
		}
	}
}

func (m *manager) enroll(name string) (binnacle.NodeID, *x509.Certificate) {
	created, err := m.tokens.Create(m.t.Context(), api.NewToken{Kind: "join", Name: name})
	check(m.t, err)
	token, err := membership.ParseJoinToken(created.Secret)
	check(m.t, err)
	key, err := pki.NewNodeKey()
	check(m.t, err)
	csr, err := pki.NewCSR(key)
	check(m.t, err)
	request := api.EnrollRequest{TokenID: token.ID, Secret: token.Secret, CSR: string(csr), Name: name, Address: ":8080"}
	record, certPEM, err := m.view.Registry.Enroll(m.t.Context(), request, netip.MustParseAddr("192.0.2.2"))
	check(m.t, err)
	block, _ := pem.Decode(certPEM)
	certificate, err := x509.ParseCertificate(block.Bytes)
	check(m.t, err)
	return record.ID, certificate
}

// start opens the telemetry, and runs it until stop.
func (m *manager) start() {
	ctx, cancel := context.WithCancel(m.t.Context())
	set := vm.NewSet()
	m.ownMetrics = set
	replicator, err := replication.Open(ctx, replication.Options{Group: alone{}, DataDir: m.dir, MaxBytes: 1 << 20, Log: m.log, Metrics: set})
	check(m.t, err)
	p, err := pipeline.Open(ctx, pipeline.Options{
		MetricsStore: metrics.Options{History: 400 * 24 * time.Hour, Discard: m.discardsSamples, MaxSeriesUnmanaged: m.maxStockSeries},
		State:        m.state, DataDir: m.dir, Events: m.events, Registry: m.view.Registry, Replication: replicator, Log: m.log, Metrics: set,
		DiskUsage: func(string) (free, size uint64, _ error) { return m.freeBytes.Load(), diskSize, nil },
		Ports:     func() api.OTLPReceiver { return api.OTLPReceiver{} },
	})
	check(m.t, err)
	m.pipeline = p
	m.view.Metrics = p.Metrics
	m.view.Activity = p.Activity
	m.view.Senders = p.Senders
	m.telemetry = struct {
		traffic.Embedded
		tally.Progress
	}{traffic.Embedded{Store: p.Metrics}, p.Activity}
	// The store for the verdicts of nodes stays empty.
	verdicts, err := consumers.Open(consumers.Options{Dir: filepath.Join(m.dir, consumers.Folder), Log: m.log})
	check(m.t, err)
	m.openOnCall(ctx, replicator, verdicts)
	if m.openMore != nil {
		m.openMore(ctx)
	}
	m.addRoutes()
	nodePort := http.NewServeMux()
	nodeapi.New(nodeapi.Options{
		Authority: m.authority, Registry: m.view.Registry, Receiver: p.Receiver, Log: m.log, Metrics: set,
		Sparse: func() bool { return !m.discardsSamples },
	}).HandleOTLP(nodePort)
	m.nodePort = nodePort

	var loops sync.WaitGroup
	loops.Go(func() { check(m.t, m.api.Run(ctx)) })
	m.running = true
	m.stop = func() {
		m.running = false
		for m.serving.Load() > 0 {
			testkit.Step(time.Millisecond)
		}
		cancel()
		loops.Wait()
		check(m.t, verdicts.Close())
		check(m.t, p.Close())
		check(m.t, replicator.Close(m.t.Context()))
	}
}

func (m *manager) catalog() *filters.Catalog {
	return &filters.Catalog{Metrics: m.telemetry, Services: m.pipeline.Senders.Directory, BackendNames: m.pipeline.BackendNames}
}

// openOnCall opens the incidents, the status, the rules and the receivers with their default settings.
func (m *manager) openOnCall(ctx context.Context, replicator *replication.Replicator, verdicts *consumers.Store) {
	p := m.pipeline
	usage := &limits.Watch{
		Metrics: p.Metrics, Activity: p.Activity, Dir: m.dir,
		Stat: func(string) (diskspace.Disk, error) {
			return diskspace.Disk{FreeBytes: m.freeBytes.Load(), Bytes: diskSize}, nil
		},
		Heap: func() (live, most int64) { return 0, math.MaxInt64 },
		Name: func(binnacle.NodeID) string { return "" },
	}
	rights, err := access.Open(ctx, access.Options{Store: m.state, TokensDir: filepath.Join(m.dir, "tokens"), Log: m.log})
	check(m.t, err)
	m.unfollow(rights.Run)
	s, err := oncall.Open(ctx, oncall.Options{
		Incidents: incident.Options{
			Traffic: m.telemetry, Rollouts: m.view.Rollout.Rollouts, Ready: replicator.Ready, Leads: m.state.Leads,
			CutOff: func() bool { return false },
		},
		Status: operatorapi.Options{
			Store: m.state, Events: m.events, Registry: m.view.Registry, Keeper: m.view.Keeper, Rollout: m.view.Rollout,
			TraceStore: p.Traces.Reader(), Replication: replicator, Lease: m.view.Lease, Limits: usage.Troubles,
			Access: rights, Name: alone{}.Self().Name, Log: m.log,
			Addresses: func() (operators, nodes string) { return "", "" },
		},
		Rules: evaluator.Options{
			Now:      func() time.Time { return time.Now().Add(time.Duration(m.clockOffset.Load())) },
			Interval: 15 * sec, WriteOwn: m.ownMetrics.WritePrometheus, Appendable: p.Metrics.RuleAppendable(), RulesFile: m.ruleFile,
		},
		Receivers: notify.Options{
			Settings:  m.receivers,
			Transport: cmp.Or[http.RoundTripper](m.network, &m.inboxes), Dir: filepath.Join(m.dir, "alerts"),
		},
		Pipeline: p,
		Objectives: objectives.Options{
			Store: verdicts, Fleet: new(objectives.Fleet), Traffic: func() traffic.Reader { return traffic.Reader{Metrics: m.telemetry} },
		},
		Log:     m.log,
		DataDir: m.dir,
		Cluster: "truth",
		Metrics: m.ownMetrics,
	})
	check(m.t, err)
	m.oncall = s
	m.incidents = s.Incidents
	m.silences = s.Silences
	m.api = s.API
	m.objectives = objectives.API{Objectives: s.Objectives, Resolve: m.catalog().ResolveEncoded}
}

// alone is a group of one manager.
type alone struct{}

func (alone) Self() peering.Peer          { return peering.Peer{ID: "m-1", Name: "truth"} }
func (alone) Peers() []peering.Peer       { return nil }
func (alone) Reachable(string) bool       { return false }
func (alone) Joined() bool                { return false }
func (alone) Client() *http.Client        { return nil }
func (alone) Handle(string, http.Handler) {}

// otlpPort returns a port that takes all requests for those of one sender, and refuses them unless refusal is nil.
func (m *manager) otlpPort(from binnacle.Origin, refusal error) http.Handler {
	return m.pipeline.Receiver.HTTPHandler(func(context.Context, otlp.Sender) (binnacle.Origin, error) { return from, refusal })
}

// serve passes a request to a port, and notes a response that no trouble explains.
func (m *manager) serve(port http.Handler, req *http.Request) *httptest.ResponseRecorder {
	m.serving.Add(1)
	defer m.serving.Add(-1)
	response := httptest.NewRecorder()
	port.ServeHTTP(response, req)
	isAccepted := response.Code == http.StatusOK
	switch {
	case req.URL.Path == "/v1/traces" && isAccepted && m.freeBytes.Load() == lowDisk:
		m.spansOnLowDisk.Add(1)
	case req.URL.Path != "/v1/metrics", response.Code == http.StatusServiceUnavailable:
	case !isAccepted:
		m.noteFault("an export got status %d: %q", response.Code, response.Body)
	case req.TLS != nil || m.maxStockSeries == 0:
		answer := pmetricotlp.NewExportResponse()
		check(m.t, answer.UnmarshalProto(response.Body.Bytes()))
		if answer.PartialSuccess().RejectedDataPoints() > 0 {
			m.noteFault("%s", answer.PartialSuccess().ErrorMessage())
		}
	}
	return response
}

func (m *manager) noteFault(format string, args ...any) {
	m.fault.CompareAndSwap(nil, new(fmt.Sprintf(format, args...)))
}

func (m *manager) addRoutes() {
	m.routes = http.NewServeMux()
	m.routes.Handle("/prometheus/", m.view.Metrics.Handler("/prometheus/api/v1"))
	names := m.pipeline.BackendNames
	named := func(name string) feature.Feature {
		return m.api.Features()[slices.IndexFunc(m.api.Features(), func(f feature.Feature) bool { return f.Name == name })]
	}
	for _, f := range []feature.Feature{
		named("overview"), named("deploys"), named("weekly message"), named("marks"), named("alerts"),
		traffic.API{Reader: traffic.Reader{Metrics: m.telemetry, Recent: new(tally.Recent)}, Catalog: m.catalog(), Services: m.view.Services, Names: names}.Feature(),
		live.API{Activity: m.view.Activity, ServiceAt: names.NameOf}.Feature(),
		nodes.API{View: m.view}.Feature(),
		m.objectives.Feature(),
		incident.API{Incidents: m.incidents, Marked: func(all ...api.Incident) []api.Incident { return all }}.Feature(),
	} {
		for _, route := range f.Routes {
			m.routes.HandleFunc(route.Pattern, func(w http.ResponseWriter, r *http.Request) {
				if err := m.catalog().Selecting(route)(w, r); err != nil {
					http.Error(w, err.Error(), http.StatusInternalServerError)
				}
			})
		}
	}
}

// get returns the manager's answer to a path, which is formatted as by fmt.Sprintf.
func get[T any](m *manager, format string, args ...any) (answer T) {
	m.t.Helper()
	path := fmt.Sprintf(format, args...)
	response := httptest.NewRecorder()
	m.routes.ServeHTTP(response, httptest.NewRequestWithContext(m.t.Context(), http.MethodGet, path, nil))
	if response.Code != http.StatusOK {
		m.t.Fatalf("GET %s: got status %d: %s", path, response.Code, response.Body)
	}
	check(m.t, json.Unmarshal(response.Body.Bytes(), &answer))
	return answer
}
