package incident

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/internal/observe/senders"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/evidence"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/detector"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
	"github.com/binnacle-project/binnacle/manager/internal/self/exposition"
)

// Options configure a Watcher. Those from Store on are required.
type Options struct {
	// Aged returns the time by which ended incidents expire. It may be nil, which stands for the present.
	Aged func() time.Time

	// Dir keeps what is usual over a restart.
	Dir string
	// Secret keys the digests that stand for consumers. The managers of a group need the same.
	Secret []byte
	// Consumers returns the names of all consumers that have been counted.
	Consumers func() []string
	// Traffic has the count, for what is usual and for the figures and charts of incidents. It may
	// also be a tally.Consumers.
	Traffic tally.Metrics
	// Erased reports whether a consumer's name has been erased for the requests of some time.
	Erased func(name string, at time.Time) bool
	// Revoked reports whether an API key of a consumer, or any for "", was revoked since some time.
	Revoked func(g binnacle.Group, name string, since time.Time) bool
	// Requests searches the requests that gateways have kept.
	Requests func(context.Context, api.RequestQuery) (api.RequestList, error)
	// HasReportedUsers says that those of stock gateways can name a user.
	HasReportedUsers bool
	// Traces has their traces, and ServiceAt returns the name of a backend, or "".
	Traces    evidence.Traces
	ServiceAt func(binnacle.BackendID) string
	// Endpoints lists the endpoints of a revision.
	Endpoints func(context.Context, binnacle.Group, binnacle.Revision) ([]api.Endpoint, error)
	// Spares reports whether a rollout is known to change nothing for some endpoints.
	Spares func(context.Context, *api.Rollout, []api.IncidentEndpoint) bool
	// Budgets tells which objectives burn fast.
	Budgets Budgets
	// Gateways tells which groups are expected to report.
	Gateways Gateways
	// Services returns the names of the groups.
	Services func() services.Directory
	// IsLooping reports whether the gateways of some groups are in a crash loop.
	IsLooping func([]binnacle.Group) bool
	// IsDeclared reports whether a group is that of unmanaged gateways, whose changes are not known.
	IsDeclared func(binnacle.Group) bool

	// Store keeps the history.
	Store *state.Store
	// Incomplete returns the time from which a group's telemetry is still to come, or zero. The empty group
	// stands only for itself.
	Incomplete func(binnacle.Group) time.Time
	Events     history.Events
	// Node looks up an enrolled node.
	Node     func(binnacle.NodeID) (Node, bool)
	Rollouts func(context.Context) ([]api.Rollout, error)
	// Lines returns what the summary lists, and Firing the alerts, for the history.
	Lines  func(context.Context) []api.Trouble
	Firing func() []api.Alert
	// Ready reports whether this manager has all telemetry, and Leads whether it leads its group.
	Ready, Leads func() bool
	// CutOff reports whether nodes may send their telemetry to managers that this one cannot reach.
	CutOff func() bool
	// Alert is called when an incident has started or become critical. It must not block.
	Alert   func()
	Log     *slog.Logger
	Metrics *metrics.Set
}

// Node is what a Watcher needs to know of a node.
type Node struct {
	Name  string
	Group binnacle.Group
}

// A Watcher finds incidents and keeps their history. It is safe for concurrent use.
type Watcher struct {
	o       Options
	current atomic.Pointer[[]history.Record] // the oldest first
	skipped *metrics.Counter

	// detect asks, and recount answers.
	asking   atomic.Pointer[[]question]
	figures  atomic.Pointer[map[*episode]figures]
	asked    chan struct{} // wakes recount
	lastLate atomic.Int64  // when a late export last came, in Unix ns

	// countables has the incidents that last, by key.
	countables atomic.Pointer[map[string]countable]

	harmed atomic.Pointer[harmedByKey]

	// detect asks, and trace answers. The episodes serve only as names.
	inquiries atomic.Pointer[map[*episode]evidence.Inquiry]
	sightings atomic.Pointer[map[*episode]sighting]

	agents   agents
	users    reportedUsers
	counted  countedNames
	detector *detector.Detector
	history  *history.History
	news     chan struct{} // wakes keep

	// Only detect uses these.
	incidents []*incident
	screened  map[int]screening // by cause
	burns     burns
	hearing   hearing // others read only its field opened
	// firstFiguresBy is the deadline of measureFirst in this tick.
	firstFiguresBy time.Time
	groups         int // with gateways that report, or should
}

// Open reads from the history which incidents lasted when the manager stopped. Run continues them.
func Open(ctx context.Context, o Options) (*Watcher, error) { return open(ctx, time.Now(), o) }

func open(ctx context.Context, now time.Time, o Options) (*Watcher, error) {
	o.Log = o.Log.With("component", "incidents")
	w := &Watcher{
		o: o, agents: agents{find: o.Requests}, news: make(chan struct{}, 1),
		screened: map[int]screening{}, asked: make(chan struct{}, 1),
		skipped: o.Metrics.NewCounter("binnacle_incident_records_skipped_total"),
	}
	if o.HasReportedUsers {
		w.users.find = o.Requests
	}
	w.figures.Store(new(map[*episode]figures))
	w.sightings.Store(new(map[*episode]sighting))
	w.history = history.New(o.Store, o.Events, o.Log)
	var err error
	w.detector, err = detector.Open(now, detector.Options{Dir: o.Dir, Secret: o.Secret, Traffic: o.Traffic, Revoked: o.Revoked, Endpoints: o.Endpoints, Log: o.Log})
	if err != nil {
		return nil, err
	}
	w.hearing = hearing{opened: now, ticked: w.detector.Saved()}
	if err := w.history.Migrate(ctx, false); err != nil {
		return nil, fmt.Errorf("read the open incidents: %w", err)
	}
	for _, s := range w.history.Open() {
		if s.OfTraffic() {
			w.resume(s, now)
		}
	}
	w.publish()
	o.Metrics.RegisterMetricsWriter(w.writeMetrics)
	return w, nil
}

// Run watches until ctx ends. It may be called once. A slow control state does not delay detection.
func (w *Watcher) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	started := time.Now()
	wg.Go(func() { w.history.Follow(ctx) })
	wg.Go(func() {
		w.every(ctx, tidyEvery, nil, "the evidence of incidents is not saved, or old ones are not removed", func(now time.Time) error { return w.tidy(ctx, now) })
	})
	wg.Go(func() {
		w.every(ctx, recordEvery, w.news, "incidents are not recorded", func(now time.Time) error { return w.keep(ctx, now, started) })
	})
	wg.Go(func() { w.every(ctx, saveEvery, nil, "what is usual for the traffic is not saved", w.detector.Save) })
	if w.o.Endpoints != nil {
		wg.Go(func() {
			w.every(ctx, harm.Tick, nil, "the endpoints of a revision are not known", func(time.Time) error { return w.detector.ReadEndpoints(ctx) })
		})
	}
	if w.o.Requests != nil {
		wg.Go(func() {
			w.every(ctx, agentsEvery, nil, "the user agents of incidents are not known", func(now time.Time) error { return w.agents.update(ctx, *w.current.Load(), now) })
		})
	}
	if w.users.find != nil {
		wg.Go(func() {
			w.every(ctx, usersEvery, nil, "the users of incidents are not counted", func(now time.Time) error { return w.users.update(ctx, now) })
		})
	}
	if w.o.Traces != nil {
		wg.Go(func() {
			w.every(ctx, harm.Tick, nil, "the origins of incidents are not known", func(now time.Time) error { return w.trace(ctx, now) })
		})
	}
	if w.o.Traffic != nil {
		wg.Go(func() {
			w.every(ctx, tidyEvery, w.asked, "the figures of incidents are estimates, because the traffic cannot be read", func(now time.Time) error { return w.recount(ctx, now.Add(-harm.Tick)) })
		})
	}
	w.every(ctx, harm.Tick, nil, "only recent traffic says what is usual, because the stored traffic cannot be read", func(now time.Time) error { return w.detect(ctx, now) })
	wg.Wait()
	if err := w.detector.Save(time.Now()); err != nil {
		w.o.Log.Warn("what is usual for the traffic is not saved", "err", err)
	}
	return nil
}

// Observe takes what an export has added to the count. It keeps no reference to x.
func (w *Watcher) Observe(x *tally.Export) {
	if x.IsLate && !w.o.Ready() { // The other managers have judged what this one catches up on.
		return
	}
	if x.IsLate {
		w.lastLate.Store(time.Now().UnixNano())
	}
	w.detector.Observe(x, time.Now())
}

// ObserveUsage takes a report that tells the consumers of a node's next export. It keeps no
// reference to r.
func (w *Watcher) ObserveUsage(from binnacle.Origin, r *usage.Report) {
	w.detector.ObserveUsage(from, r.Clone(), time.Now())
}

// every calls do at each multiple of the interval, and when it is woken. It logs the first of a series of errors.
func (w *Watcher) every(ctx context.Context, interval time.Duration, wake <-chan struct{}, warning string, do func(now time.Time) error) {
	for failing := false; ; {
		var now time.Time
		select {
		case <-ctx.Done():
			return
		case <-wake:
			now = time.Now()
		case <-time.After(time.Until(time.Now().Truncate(interval).Add(interval + harm.TickDelay))):
			now = time.Now().Truncate(interval)
		}
		err := do(now)
		if err != nil && !failing && ctx.Err() == nil {
			w.o.Log.Warn(warning, "err", err)
		}
		failing = err != nil
	}
}

// detect takes one tick, also if it returns an error of the store.
func (w *Watcher) detect(ctx context.Context, now time.Time) error {
	seesAll := w.o.Ready() && !w.o.CutOff()
	var expected []senders.Reporting
	if w.o.Gateways != nil {
		expected = w.o.Gateways.Reporting()
	}
	isWhole := func(g binnacle.Group) bool { return seesAll && w.o.Incomplete(g).IsZero() }
	isExpected := func(g binnacle.Group) bool {
		return slices.ContainsFunc(expected, func(r senders.Reporting) bool { return r.Group == g })
	}
	findings, err := w.detector.Tick(ctx, now, isWhole, isExpected)
	w.groups = max(w.detector.Reporting(), len(expected))

	findings, screenErr := w.screen(ctx, now, findings)
	news := w.follow(ctx, now, findings)
	news = w.followBurns(ctx, now) || news
	if seesAll {
		w.hearing.tick(now)
		began, retireErr := w.followUnreported(ctx, now, expected)
		news = news || began
		err = errors.Join(err, retireErr)
	}
	if len(findings) > 0 || len(w.hearing.hadTraffic) > 0 {
		w.agree(w.history.Open())
	}
	news = w.followAllClears(now) || news
	w.publish()
	if news {
		wake(w.news)
		w.o.Alert()
	}
	return errors.Join(err, screenErr)
}

func wake(loop chan<- struct{}) {
	select {
	case loop <- struct{}{}:
	default:
	}
}

func (w *Watcher) publish() {
	records := make([]history.Record, len(w.incidents))
	questions := w.questions()
	countables := map[string]countable{}
	inquiries := map[*episode]evidence.Inquiry{}
	for i, in := range w.incidents {
		records[i] = in.Record
		records[i].SilentGroups = slices.Clone(in.SilentGroups)
		records[i].IsUnconfirmed = in.isRestored
		isCounted := slices.ContainsFunc(questions, func(q question) bool { return q.in == in })
		if isCounted && in.Until.IsZero() {
			countables[in.Key] = in.countable(questions)
		}
		if w.o.Traces != nil {
			in.inquire(inquiries)
		}
	}
	w.users.ask(w.incidents)
	w.inquiries.Store(&inquiries)
	w.publishHarmed()
	w.current.Store(&records)
	w.asking.Store(&questions)
	w.countables.Store(&countables)
	if len(questions) > 0 {
		wake(w.asked)
	}
}

// keep brings the history up to date, if this manager leads.
func (w *Watcher) keep(ctx context.Context, now, started time.Time) error {
	if err := w.history.Migrate(ctx, w.o.Leads()); err != nil || !w.history.IsMigrated() || !w.o.Leads() || !w.o.Ready() {
		w.history.Pause()
		return err
	}
	lines, alerts := w.oncePerRollout(w.o.Lines(ctx), w.o.Firing())
	skipped, err := w.history.Update(ctx, *w.current.Load(), lines, alerts, now, started)
	w.skipped.Add(skipped)
	return err
}

// writeMetrics writes the gauge that the alert rules read. An incident stays in it for as long as it
// can be reopened, so a cause that returns fires no second alert. It has a series for each of its groups.
func (w *Watcher) writeMetrics(out io.Writer) {
	label := func(s string) string { return exposition.Escape(binnacle.Line(s)) }
	for _, r := range *w.current.Load() {
		if r.Severity == api.Info {
			continue
		}
		name := label(strings.TrimPrefix(r.Key, history.KeyPrefix))
		for _, one := range r.ByGroup() {
			hasExpired := len(r.SilentGroups) > 1 && !one.Until.IsZero() && time.Since(one.Until) > reopenWithin
			if hasExpired {
				continue
			}
			fmt.Fprintf(out, `binnacle_incident{incident="%s",group="%s",severity="%s",summary="%s"} 1`+"\n",
				name, label(string(one.Group)), label(string(one.Severity)), label(one.Sentence(wording.UTCClock)))
		}
		hasEnded := 1
		if r.Until.IsZero() {
			hasEnded = 0 // A series that merely ended would linger for five minutes.
		}
		fmt.Fprintf(out, `binnacle_incident_ended{incident="%s"} %d`+"\n", name, hasEnded)
	}
}

const (
	// saveEvery is how often what is usual is written to disk.
	saveEvery = 5 * time.Minute
)

const (
	// recordEvery is how often the history takes the other lines of the summary and the alerts.
	recordEvery = 5 * time.Second
)
