package deploys

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	vm "github.com/VictoriaMetrics/metrics"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlpmetric/otlpmetrichttp"
	"go.opentelemetry.io/otel/metric"
	sdk "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	"go.opentelemetry.io/otel/sdk/resource"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/pipeline"
	trafficapi "github.com/binnacle-project/binnacle/manager/internal/observe/traffic"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
	"github.com/binnacle-project/binnacle/manager/peering"
	"github.com/binnacle-project/binnacle/manager/replication"
	"github.com/binnacle-project/binnacle/membership"
	"github.com/binnacle-project/binnacle/membership/pki"
	"github.com/binnacle-project/binnacle/otlp"
)

func TestMain(m *testing.M) {
	vm.NewSet().NewSummary("first") // The first summary starts a goroutine that never ends, which a bubble forbids.
	m.Run()
}

// A world has the telemetry of a manager, and gateways that report to it through the OpenTelemetry SDK with the
// names of krakend-otel. It needs a synctest bubble.
type world struct {
	t    *testing.T
	dice *rand.Rand
	// clients returns the requests of the next second, and outside changes them for all replicas.
	clients func() []request
	outside fault
	period  time.Duration
	// sharesAddress makes all exports come from one address, as behind a Collector. isCutOff loses them.
	sharesAddress, isCutOff bool
	// service and environment are those of the replicas that start next.
	service, environment string
	// backends has the host that each endpoint calls. Other endpoints report no calls.
	backends map[string]string
	// served and exported may be nil. They are told of each response and of each export.
	served   func(*replica, request)
	exported func(*replica)

	replicas []*replica
	started  int
	exports  sync.WaitGroup

	dir       string
	state     *state.Store
	events    *events.Log
	registry  *membership.Registry
	pipeline  *pipeline.Pipeline
	incidents *incident.Watcher
	// Two watchers stand for the managers of a group. The second leads from handoverAt on, unless that is nil.
	watchers    [2]*Watcher
	handoverAt  atomic.Pointer[time.Time]
	stopManager func()
}

type request struct {
	endpoint string // empty if no route matches, and only the method for a preflight without a route
	status   int
	seconds  float64
}

type fault func(*request)

// A build is what a replica runs.
type build struct {
	version string
	fault   fault
}

type replica struct {
	build
	started, due time.Time
	isUnready    bool
	waiting      []waiting
	reader       *sdk.ManualReader
	exporter     sdk.Exporter
	durations    metric.Float64Histogram
	calls        metric.Float64Histogram
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (w *world) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Error(err)
	}
}

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{t: t, dice: rand.New(rand.NewPCG(seed, 1)), period: 10 * time.Second, dir: t.TempDir(), state: statetest.Memory(t)}
	w.clients = w.shop(20)
	w.service = "shop"
	log := testkit.LogAt(t, slog.LevelError)
	ca := must(pki.OpenAuthority(filepath.Join(w.dir, "ca")))
	tokens := must(membership.OpenTokens(membership.TokensOptions{Store: w.state, Fingerprint: ca.Fingerprint(), Log: log}))
	w.registry = must(membership.OpenRegistry(t.Context(), membership.RegistryOptions{Store: w.state, Authority: ca, Tokens: tokens, DownAfter: time.Hour, Log: log}))
	w.events = must(events.Open(t.Context(), events.Options{Store: w.state, Log: log}))
	// A write of the control state waits for all its followers.
	go func() { w.check(w.registry.Run(t.Context())) }()
	go func() { w.check(w.events.Run(t.Context())) }()
	return w
}

// checkout has a tenth of the shop's requests.
const checkout = "POST /checkout"

func (w *world) shop(perSecond float64) func() []request {
	return func() (all []request) {
		for at := w.dice.ExpFloat64(); at < perSecond; at += w.dice.ExpFloat64() {
			r := request{"GET /products/{id}", http.StatusOK, 0.03 * math.Exp(w.dice.NormFloat64()/2)}
			if w.dice.IntN(10) == 0 {
				r.endpoint = checkout
			}
			all = append(all, r)
		}
		return all
	}
}

// alone is a group of one manager.
type alone struct{}

func (alone) Self() peering.Peer          { return peering.Peer{ID: "m-1", Name: "alone"} }
func (alone) Peers() []peering.Peer       { return nil }
func (alone) Reachable(string) bool       { return false }
func (alone) Joined() bool                { return false }
func (alone) Client() *http.Client        { return nil }
func (alone) Handle(string, http.Handler) {}

func (w *world) startManager() {
	ctx, cancel := context.WithCancel(w.t.Context())
	log, set := testkit.LogAt(w.t, slog.LevelError), vm.NewSet()
	replicator := must(replication.Open(ctx, replication.Options{Group: alone{}, DataDir: w.dir, MaxBytes: 1 << 20, Log: log, Metrics: set}))
	p := must(pipeline.Open(ctx, pipeline.Options{
		MetricsStore: metrics.Options{History: 400 * 24 * time.Hour},
		State:        w.state, DataDir: w.dir, Events: w.events, Registry: w.registry, Replication: replicator, Log: log, Metrics: set,
		DiskUsage: func(string) (free, size uint64, _ error) { return 100 << 30, 100 << 30, nil },
		Ports:     func() api.OTLPReceiver { return api.OTLPReceiver{} },
	}))
	counts := trafficapi.Embedded{Store: p.Metrics}
	w.incidents = must(incident.Open(ctx, incident.Options{
		Dir: filepath.Join(w.dir, "incidents"), Store: w.state, Events: w.events, Log: log, Metrics: set,
		Gateways: p.Senders, Incomplete: p.Activity.GroupIncompleteSince, Names: func() wording.Names { return wording.Names{} },
		Traffic: counts, Ready: replicator.Ready, Leads: w.state.Leads,
		Rollouts: func(context.Context) ([]api.Rollout, error) { return nil, nil },
		CutOff:   func() bool { return false },
		Changed:  func(bool) {},
	}))
	p.Watch(w.incidents)
	watch := func(ctx context.Context) error {
		return w.incidents.Run(ctx, func(context.Context) ([]api.Trouble, []api.Alert) { return nil, nil })
	}
	features := append(p.Features(), feature.Feature{Run: watch})
	for i := range w.watchers {
		leads := func() bool {
			at := w.handoverAt.Load()
			return (i == 1) == (at != nil && time.Now().After(*at))
		}
		w.watchers[i] = New(Options{Runs: p.Runs, Refusal: p.Senders.RefusalSince, Renames: p.Senders.Renames, Traffic: counts, Events: w.events, Leads: leads, Log: log})
		features = append(features, w.watchers[i].Feature())
	}
	var loops sync.WaitGroup
	for _, f := range features {
		loops.Go(func() { w.check(f.Run(ctx)) })
	}
	w.pipeline = p
	w.isCutOff = false
	w.stopManager = func() {
		w.isCutOff = true
		w.exports.Wait()
		cancel()
		loops.Wait()
		w.check(p.Close())
		w.check(replicator.Close(w.t.Context()))
	}
}

type link struct {
	*world
	from netip.Addr
}

func (l link) RoundTrip(req *http.Request) (*http.Response, error) {
	response := httptest.NewRecorder()
	origin := func(context.Context, otlp.Sender) (binnacle.Origin, error) { return binnacle.Origin{Peer: l.from}, nil }
	l.pipeline.Receiver.HTTPHandler(origin).ServeHTTP(response, req)
	return response.Result(), nil
}

// add starts n replicas.
func (w *world) add(n int, b build) {
	for range n {
		testkit.Step(time.Duration(5+w.dice.IntN(90)) * time.Millisecond)
		if !w.sharesAddress {
			w.started++
		}
		client := &http.Client{Transport: link{w, netip.AddrFrom4([4]byte{192, 0, 2, byte(1 + w.started)})}}
		r := &replica{build: b, started: time.Now(), due: time.Now().Add(w.period), reader: sdk.NewManualReader()}
		r.exporter = must(otlpmetrichttp.New(w.t.Context(), otlpmetrichttp.WithEndpointURL("http://manager.test/v1/metrics"), otlpmetrichttp.WithHTTPClient(client)))
		names := []attribute.KeyValue{attribute.String("service.name", w.service), attribute.String("service.version", b.version)}
		if w.environment != "" {
			names = append(names, attribute.String("deployment.environment", w.environment))
		}
		of := resource.NewSchemaless(names...)
		meter := sdk.NewMeterProvider(sdk.WithResource(of), sdk.WithReader(r.reader)).Meter("io.krakend.krakend-otel")
		bounds := metric.WithExplicitBucketBoundaries(0.01, 0.02, 0.05, 0.075, 0.1, 0.125, 0.15, 0.175, 0.2, 0.25, 0.3, 0.35, 0.5, 0.75, 1, 1.5, 2, 3.5, 5, 10)
		r.durations = must(meter.Float64Histogram(binnacle.MetricKrakendServerDuration, bounds))
		r.calls = must(meter.Float64Histogram(binnacle.MetricKrakendClientDuration, bounds))
		w.replicas = append(w.replicas, r)
	}
}

// stopOldest and stopNewest end replicas without a last export, as KrakenD does.
func (w *world) stopOldest(n int) { w.replicas = w.replicas[n:] }
func (w *world) stopNewest(n int) { w.replicas = w.replicas[:len(w.replicas)-n] }

func (w *world) recreate(b build) {
	n := len(w.replicas)
	w.stopOldest(n)
	w.play(1)
	w.add(n, b)
}

// roll replaces the replicas one by one, each after some seconds beside its successor.
func (w *world) roll(b build, seconds int) {
	for range len(w.replicas) {
		w.add(1, b)
		w.play(seconds)
		w.stopOldest(1)
	}
}

func (w *world) play(seconds int) {
	for range seconds {
		ready := slices.DeleteFunc(slices.Clone(w.replicas), func(r *replica) bool { return r.isUnready })
		for _, req := range w.clients() {
			if len(ready) > 0 {
				w.serve(ready[w.dice.IntN(len(ready))], req)
			}
		}
		end := time.Now().Add(time.Second)
		for _, r := range slices.SortedFunc(slices.Values(w.replicas), func(a, b *replica) int { return a.due.Compare(b.due) }) {
			if r.due.Before(end) {
				testkit.Step(time.Until(r.due))
				w.export(r)
			}
		}
		testkit.Step(time.Until(end))
	}
}

func (w *world) export(r *replica) {
	r.due = r.due.Add(w.period)
	w.endWaiting(r)
	var points metricdata.ResourceMetrics
	w.check(r.reader.Collect(w.t.Context(), &points))
	if w.exported != nil {
		w.exported(r)
	}
	if !w.isCutOff {
		w.exports.Go(func() { w.check(r.exporter.Export(w.t.Context(), &points)) })
	}
}

func (w *world) serve(r *replica, req request) {
	// The first requests take five times as long and half a second more, which fades over 20 seconds.
	cold := max(0, 1-time.Since(r.started).Seconds()/20)
	req.seconds += cold * (4*req.seconds + 0.5)
	for _, change := range []fault{r.fault, w.outside} {
		if change != nil {
			change(&req)
		}
	}
	if req.seconds >= longRequest {
		r.waiting = append(r.waiting, waiting{req, time.Now().Add(time.Duration(req.seconds) * time.Second)})
		return
	}
	w.count(r, req)
}

// longRequest is the length in seconds from which a request is counted when it ends, and not at once.
const longRequest = 20

type waiting struct {
	request
	until time.Time
}

func (w *world) endWaiting(r *replica) {
	r.waiting = slices.DeleteFunc(r.waiting, func(one waiting) bool {
		hasEnded := !one.until.After(time.Now())
		if hasEnded {
			w.count(r, one.request)
		}
		return hasEnded
	})
}

func (w *world) count(r *replica, req request) {
	method, route, hasRoute := strings.Cut(req.endpoint, " ")
	switch {
	case req.endpoint == preflights:
		route = fmt.Sprint(req.status, " ", http.StatusText(req.status))
	case !hasRoute:
		method, route, req.status = http.MethodGet, "404 Not Found", http.StatusNotFound
	}
	r.durations.Record(w.t.Context(), req.seconds, metric.WithAttributes(
		attribute.String("http.request.method", method), attribute.String("http.route", route), attribute.Int("http.response.status_code", req.status)))
	w.call(r, req)
	if w.served != nil {
		w.served(r, req)
	}
}

// statusOfWrongPath is that of a request whose backend responds, but does not know the path.
const statusOfWrongPath = http.StatusNotImplemented

// call records the backend call of a request. The status 500 stands for a backend that does not respond.
func (w *world) call(r *replica, req request) {
	host := w.backends[req.endpoint]
	if host == "" || req.status == http.StatusUnauthorized {
		return
	}
	status := req.status
	if status == http.StatusInternalServerError {
		status = 0
	}
	method, route, _ := strings.Cut(req.endpoint, " ")
	r.calls.Record(w.t.Context(), req.seconds, metric.WithAttributes(
		attribute.String("http.request.method", method),
		attribute.String("http.route", route),
		attribute.String("krakend.endpoint.method", method),
		attribute.String("krakend.endpoint.route", route),
		attribute.String("server.address", host),
		attribute.Int("server.port", 80),
		attribute.Int("http.response.status_code", status),
	))
}

// deploys returns the oldest first.
func (w *world) deploys() []api.Deploy {
	list := must(w.watchers[0].List(w.t.Context(), time.Time{}, time.Time{}))
	slices.Reverse(list)
	return list
}

// awaitVerdict plays until a deploy that may just have begun is noticed and judged.
func (w *world) awaitVerdict() {
	w.play(int(3 * w.period.Seconds()))
	for range 1000 {
		if !slices.ContainsFunc(w.deploys(), func(d api.Deploy) bool { return d.Result == "" }) {
			return
		}
		w.play(1)
	}
}

// summary returns a text such as "restart fail, POST /checkout slow; v2 pass".
func (w *world) summary() string {
	var all []string
	for _, d := range w.deploys() {
		text := d.Version + " " + string(d.Result)
		if d.Version == d.PreviousVersion {
			text = "restart " + string(d.Result)
		}
		if d.CrashLoop {
			text += ", crash loop"
		}
		for _, f := range d.Harm {
			text += fmt.Sprintf(", %s %s", f.Endpoint, f.What)
		}
		for _, f := range d.Shared {
			text += fmt.Sprintf(", shared %s %s", f.Endpoint, f.What)
		}
		for _, f := range d.Notices {
			text += fmt.Sprintf(", notice %s %s", f.Endpoint, f.What)
		}
		all = append(all, text)
	}
	return strings.Join(all, "; ")
}
