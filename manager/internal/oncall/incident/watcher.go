package incident

import (
	"cmp"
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
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/internal/observe/senders"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/evidence"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/fixedrules"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/importance"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/detector"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/episodes"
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
	// Traces has their traces.
	Traces evidence.Traces
	// Endpoints lists the endpoints of a revision.
	Endpoints func(context.Context, binnacle.Group, binnacle.Revision) ([]api.Endpoint, error)
	// Spares reports whether a rollout is known to change nothing for some endpoints.
	Spares func(context.Context, *api.Rollout, []api.IncidentEndpoint) bool
	// Gateways tells which groups are expected to report.
	Gateways Gateways
	// Marks returns those of vital and optional endpoints.
	Marks func() importance.Table
	// IsLooping reports whether the gateways of some groups are in a crash loop.
	IsLooping func([]binnacle.Group) bool
	// Deploys lists those that have started within a range.
	Deploys func(ctx context.Context, since, until time.Time) ([]api.Deploy, error)
	// BackendDeploys lists those of backends that have started within a range, the oldest first.
	BackendDeploys func(since, until time.Time) []api.BackendDeploy
	// IsDeclared reports whether a group is that of unmanaged gateways, whose changes are not known.
	IsDeclared func(binnacle.Group) bool

	// Store keeps the history.
	Store *state.Store
	// Incomplete returns the time from which a group's telemetry is still to come, or zero. The empty group
	// stands only for itself.
	Incomplete func(binnacle.Group) time.Time
	Events     history.Events
	// Names returns those of groups, nodes and backends.
	Names    func() wording.Names
	Rollouts func(context.Context) ([]api.Rollout, error)
	// Ready reports whether this manager has all telemetry, and Leads whether it leads its group.
	Ready, Leads func() bool
	// CutOff reports whether nodes may send their telemetry to managers that this one cannot reach.
	CutOff func() bool
	// Changed is called when there is a new View. isNews says that people should hear of it at once. It must not block.
	Changed func(isNews bool)
	Log     *slog.Logger
	Metrics *metrics.Set
}

// A Watcher finds incidents and keeps their history. It is safe for concurrent use.
type Watcher struct {
	o          Options
	state      atomic.Pointer[episodes.State]
	companions atomic.Pointer[map[string][]binnacle.Group]
	steady     atomic.Pointer[Steady]
	inquiries  atomic.Pointer[map[episodes.Rule]fixedrules.Inquiry]
	budgets    atomic.Pointer[[]api.Objective]
	lastLate   atomic.Int64 // when a late export last came, in Unix ns

	detector *detector.Detector
	counter  counter
	tracer   tracer
	keeper   *keeper
	history  *history.History
	counted  countedNames

	// Only detect uses these.
	screened map[int]screening // by cause
	burning  map[api.ObjectiveID]time.Time
	causes   map[int]tracedCause // by episode
	hearing  hearing             // others read only its field opened
	groups   int                 // with gateways that report, or should
}

// Open reads from the history which incidents lasted when the manager stopped. Run continues them.
func Open(ctx context.Context, o Options) (*Watcher, error) { return open(ctx, time.Now(), o) }

func open(ctx context.Context, now time.Time, o Options) (w *Watcher, err error) {
	o.Log = o.Log.With("component", "incidents")
	w = &Watcher{o: o, screened: map[int]screening{}, history: history.New(o.Store, o.Events, o.Log)}
	w.counter = counter{traffic: o.Traffic, secret: o.Secret, asked: make(chan struct{}, 1), latest: map[binnacle.Group]answer{}}
	w.keeper = newKeeper(w)
	w.companions.Store(new(map[string][]binnacle.Group))
	w.steady.Store(new(Steady))
	w.Inquire(nil)
	w.SetBudgets(nil)
	w.detector, err = detector.Open(now, detector.Options{
		Dir: o.Dir, Secret: o.Secret, Traffic: o.Traffic, Revoked: o.Revoked, Endpoints: o.Endpoints, Marks: o.Marks, Log: o.Log,
	})
	if err != nil {
		return nil, err
	}
	w.hearing = hearing{opened: now, ticked: w.detector.Saved()}
	if err := w.history.Migrate(ctx, false); err != nil {
		return nil, fmt.Errorf("read the open incidents: %w", err)
	}
	stored := slices.DeleteFunc(w.history.LatestOfEach(), func(s *history.Stored) bool { return s.IsUnreported() && o.Gateways == nil })
	w.state.Store(new(episodes.Resume(stored, now, func(c harm.Cause, harmed float64, written time.Time) harm.Finding {
		f := w.detector.Resume(c, harmed, written, now)
		w.screened[f.ID] = screening{passed: true}
		return f
	})))
	o.Metrics.RegisterMetricsWriter(w.writeMetrics)
	return w, nil
}

// A Status returns the lines of the summary and the alerts that the history is to record beside the traffic.
type Status func(context.Context) ([]api.Trouble, []api.Alert)

// Run watches until ctx ends. It may be called once. Neither slow stores nor a slow control state delay detection.
func (w *Watcher) Run(ctx context.Context, status Status) error {
	var wg sync.WaitGroup
	wg.Go(func() { w.keeper.run(ctx, status) })
	wg.Go(func() { w.followFixedRules(ctx) })
	wg.Go(func() {
		every(ctx, time.Minute, w.counter.asked, w.o.Log, "the figures of incidents are estimates", w.count)
	})
	wg.Go(func() { every(ctx, harm.Tick, nil, w.o.Log, "the traces of incidents cannot be read", w.trace) })
	every(ctx, harm.Tick, nil, w.o.Log, "only recent traffic says what is usual, because the stored traffic cannot be read", w.detect)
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
func every(ctx context.Context, interval time.Duration, wake <-chan struct{}, log *slog.Logger, warning string, do func(context.Context, time.Time) error) {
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
		err := do(ctx, now)
		if err != nil && !failing && ctx.Err() == nil {
			log.Warn(warning, "err", err)
		}
		failing = err != nil
	}
}

func wake(loop chan<- struct{}) {
	select {
	case loop <- struct{}{}:
	default:
	}
}

// detect takes one tick, also if it returns an error of the store.
func (w *Watcher) detect(ctx context.Context, now time.Time) error {
	before := w.state.Load()
	facts := w.standingFacts(now, before)
	w.detector.Accept(harm.EndingDeclared, before.Declared(facts.Stored)...)
	err := w.addFindings(ctx, &facts)
	if w.o.BackendDeploys != nil && len(facts.Findings)+len(before.Incidents) > 0 {
		facts.BackendDeploys = w.o.BackendDeploys(time.Time{}, time.Time{})
	}
	if len(facts.BackendDeploys) > 0 {
		facts.Earlier = slices.Collect(w.records(time.Time{}, time.Time{}))
	}
	state := w.settle(ctx, episodes.Make(*before, facts), facts)
	w.companions.Store(new(w.companionsOf(&state, now)))
	w.state.Store(&state)
	wake(w.counter.asked)
	hasNews := state.HasNews(before)
	if hasNews {
		wake(w.keeper.news)
	}
	w.o.Changed(hasNews)
	return err
}

// addFindings adds those of the detector, the budgets and the gateways to the facts of a tick.
func (w *Watcher) addFindings(ctx context.Context, facts *episodes.Facts) error {
	now := facts.Now
	facts.HearsAll = w.o.Ready() && !w.o.CutOff()
	var expected []senders.Reporting
	if w.o.Gateways != nil {
		expected = w.o.Gateways.Reporting()
	}
	isWhole := func(g binnacle.Group) bool { return facts.HearsAll && w.o.Incomplete(g).IsZero() }
	isExpected := func(g binnacle.Group) bool {
		return slices.ContainsFunc(expected, func(r senders.Reporting) bool { return r.Group == g })
	}
	findings, err := w.detector.Tick(ctx, now, isWhole, isExpected)
	w.groups = max(w.detector.Reporting(), len(expected))
	facts.Names = w.names()

	var screenErr, retireErr error
	facts.Findings, screenErr = w.screen(ctx, now, findings)
	for _, f := range facts.Findings {
		facts.Unmanaged[f.Place.Group] = w.isUnmanaged(f.Place.Group)
	}
	facts.Burns = w.burns(now)
	if facts.HearsAll {
		facts.Gateways, retireErr = w.gateways(ctx, now, expected)
	}
	return errors.Join(err, screenErr, retireErr)
}

// standingFacts returns those that are no findings: the history, and the answers that the other loops have found.
func (w *Watcher) standingFacts(now time.Time, s *episodes.State) episodes.Facts {
	facts := episodes.Facts{
		Now: now, Counted: w.counter.answers(), LastLate: time.Unix(0, w.lastLate.Load()), Stored: w.stored(s),
		Unmanaged: map[binnacle.Group]bool{}, Looping: map[binnacle.Group]bool{},
	}
	facts.Marks = w.marks()
	facts.Sightings, facts.Agents, facts.Users = w.tracer.answers()
	for _, in := range s.Incidents {
		for _, g := range in.Groups {
			facts.Unmanaged[g] = w.isUnmanaged(g)
			facts.Looping[g] = w.o.IsLooping != nil && w.o.IsLooping([]binnacle.Group{g})
		}
	}
	return facts
}

// stored returns the latest record of each key that is open in the history, or that a state has.
func (w *Watcher) stored(s *episodes.State) map[string]history.Record {
	all := map[string]history.Record{}
	for key, open := range w.history.Open() {
		all[key] = open.Record
	}
	for _, in := range s.Incidents {
		if latest := w.history.Latest(in.Key); latest != nil {
			all[in.Key] = latest.Record
		}
	}
	return all
}

// settle answers what a state asks about its new episodes, so that their first message has its figures and its cause.
// An answer can show a further episode, which asks again.
func (w *Watcher) settle(ctx context.Context, s episodes.State, facts episodes.Facts) episodes.State {
	const maxRounds, countWithin = 4, 500 * time.Millisecond

	hurried, cancel := context.WithTimeout(ctx, countWithin)
	defer cancel()
	facts.Findings = nil
	for range maxRounds {
		hasCounts := w.counter.answerNews(hurried, s.Questions(facts.Now, facts.LastLate), facts.Now)
		facts.Counted = w.counter.answers()
		facts.Causes = w.searchCauses(ctx, s.CauseSearches(), facts.Now)
		facts.Changes = map[int]harm.Change{}
		for id, l := range s.Lookups() {
			facts.Changes[id] = w.changeBefore(ctx, &l.Incident, l.Beginning)
		}
		if !hasCounts && len(facts.Changes)+len(facts.Causes) == 0 {
			break
		}
		s = episodes.Make(s, facts)
	}
	return s
}

// count answers the questions about the traffic that are due, and reads the endpoints of new revisions.
func (w *Watcher) count(ctx context.Context, now time.Time) (err error) {
	if w.o.Endpoints != nil {
		err = w.detector.ReadEndpoints(ctx)
	}
	questions := w.state.Load().Questions(now, time.Unix(0, w.lastLate.Load()))
	return errors.Join(err, w.counter.answerDue(ctx, questions, now))
}

// SetBudgets replaces the objectives whose burns it follows. It keeps the slice.
func (w *Watcher) SetBudgets(all []api.Objective) { w.budgets.Store(&all) }

// burns returns the budgets that burn fast. A group that falls silent has not recovered, for as long as its last hour
// has bad requests.
func (w *Watcher) burns(now time.Time) (all []episodes.Burn) {
	burning := map[api.ObjectiveID]time.Time{}
	for _, o := range *w.budgets.Load() {
		if o.State == api.ObjectiveBurning || (o.State == api.ObjectiveUnreported && o.LastHour.Bad() > 0) {
			burning[o.ObjectiveID] = cmp.Or(w.burning[o.ObjectiveID], now)
			all = append(all, episodes.Burn{Objective: o, Seen: burning[o.ObjectiveID]})
		}
	}
	w.burning = burning
	return all
}

// writeMetrics writes the gauge for ALERTS, for changed rules, and for those that run elsewhere.
func (w *Watcher) writeMetrics(out io.Writer) {
	label := func(s string) string { return exposition.Escape(binnacle.Line(s)) }
	for _, r := range w.state.Load().Incidents {
		if r.IsPast {
			continue
		}
		name := label(strings.TrimPrefix(r.Key, history.KeyPrefix))
		for _, one := range r.Raised(time.Now()) {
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
