// Package objectives turns verdicts on requests into error budgets and availability, for the API and as
// metrics. It says which budgets burn fast, and package incident acts on that.
//
// An objective has one of two sources. Nodes judge the requests of those in their configuration, and package
// consumers stores the verdicts (ADR 26). Those that are set in the manager (settings.go) get theirs from the
// store of traffic (stored.go), and ledger.go keeps what the loop needs of that. outages.go and planned.go add what
// incidents and silences know.
package objectives

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
	"github.com/binnacle-project/binnacle/manager/internal/objects"
	"github.com/binnacle-project/binnacle/manager/internal/observe/traffic"
	"github.com/binnacle-project/binnacle/manager/internal/self/exposition"
)

// overdue is the age from which a report says nothing about the present.
const overdue = time.Minute

// Options configure a Service. All but History and Evaluated are required.
type Options struct {
	Store     *consumers.Store
	Fleet     *Fleet
	History   History
	Incidents func(ctx context.Context, since, until time.Time) ([]api.Incident, error)
	Rollouts  func(context.Context) ([]api.Rollout, error)
	// State keeps the objectives that are set in the manager, and Traffic has their requests.
	State    *state.Store
	Traffic  func() traffic.Reader
	Services func() services.Directory
	// Evaluated gets each new result of Current.
	Evaluated func([]api.Objective)
	Log       *slog.Logger
	Metrics   *metrics.Set
}

// A Service calculates budgets. It is safe for concurrent use.
type Service struct {
	o        Options
	settings *objects.Store[setting]
	ledger   *ledger
	planned  plannedCache
	// slowReviewed is used only by Run.
	slowReviewed time.Time

	mu      sync.Mutex // guards what follows
	current []api.Objective
	slow    []api.Trouble
}

// A Fleet knows which nodes count objectives. It is safe for concurrent use, and the zero value has none.
type Fleet struct {
	mu    sync.Mutex
	nodes map[binnacle.NodeID]node
}

// node has the time of a node's last export of metrics, and of the last time that it counted
// objectives or was first seen.
type node struct {
	group             binnacle.Group
	exported, counted time.Time
}

// Open reads the objectives that are set in the manager.
func Open(ctx context.Context, o Options) (*Service, error) {
	o.Log = o.Log.With("component", "objectives")
	settings, err := openSettings(ctx, o)
	if err != nil {
		return nil, err
	}
	s := &Service{o: o, settings: settings, ledger: newLedger()}
	o.Metrics.RegisterMetricsWriter(s.writeMetrics)
	return s, nil
}

// Observe notes that a node has made a report of objectives, or else an export of metrics.
func (f *Fleet) Observe(group binnacle.Group, id binnacle.NodeID, at time.Time, ofObjectives bool) {
	if group == "" { // an unmanaged gateway
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.nodes == nil {
		f.nodes = map[binnacle.NodeID]node{}
	}
	n, known := f.nodes[id]
	n.group = group
	if ofObjectives || !known {
		n.counted = timerange.Later(n.counted, at)
	}
	n.exported = timerange.Later(n.exported, at)
	f.nodes[id] = n
}

// of returns the time of a group's last export, and the number of its nodes that count no objectives.
func (f *Fleet) of(g binnacle.Group) (exported time.Time, uncounted int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, n := range f.nodes {
		if n.group != g {
			continue
		}
		if exported = timerange.Later(exported, n.exported); n.exported.Sub(n.counted) > consumers.Silence {
			uncounted++
		}
	}
	return exported, uncounted
}

func (f *Fleet) forgetSilent() {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.nodes, func(_ binnacle.NodeID, n node) bool { return time.Since(n.exported).Abs() > overdue })
}

// Run keeps Current and the metrics up to date until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	var following sync.WaitGroup
	defer following.Wait()
	following.Go(func() { s.settings.Run(ctx) })
	for failing := false; ; {
		err := s.refresh(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			s.o.Log.Warn("the budgets of objectives are not known", "err", err)
		}
		failing = err != nil
		if sleep.For(ctx, usage.Step) != nil {
			return nil
		}
	}
}

// refresh also retires each objective whose group exports without it. A worker sends its report
// before its metrics, so that cannot be a delay.
func (s *Service) refresh(ctx context.Context) error {
	list, err := s.list(ctx)
	list = slices.DeleteFunc(list, func(o api.Objective) bool {
		if o.InManager {
			return false
		}
		exported, _ := s.o.Fleet.of(o.Group)
		gone := exported.Sub(o.LastReport) > consumers.Silence && time.Since(o.LastReport) > consumers.Silence
		if gone {
			err = errors.Join(err, s.o.Store.Retire(o.ObjectiveID))
		}
		return gone
	})
	slow := s.attention(nil)
	if err == nil && time.Since(s.slowReviewed).Abs() >= reviewSlowEvery {
		s.slowReviewed = time.Now()
		slow, err = s.slowBurns(ctx, list, slow)
	}
	s.o.Fleet.forgetSilent()
	if s.o.Evaluated != nil {
		s.o.Evaluated(list)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.slow = slow
	s.current = list
	return err
}

// Current returns the List of some seconds ago, without the names of services. It must not be changed.
func (s *Service) Current() []api.Objective {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}

// SpentBudgets returns the names of a group's objectives that have no budget left.
func (s *Service) SpentBudgets(g binnacle.Group) (names []string) {
	for _, o := range s.Current() {
		if o.Group == g && o.Left != nil && *o.Left < 0 {
			names = append(names, o.Name)
		}
	}
	return names
}

// List returns all objectives by group and name, so that of the service follows its endpoints.
func (s *Service) List(ctx context.Context) ([]api.Objective, error) {
	list, err := s.list(ctx)
	if err != nil {
		return nil, err
	}
	names := s.namer()
	for i := range list {
		o := &list[i]
		o.Service, o.Caveats.Lacks = names(o.ObjectiveID, o.State)
	}
	return list, nil
}

// list also returns the objectives of one source if the other cannot be read, so that their burns still page.
func (s *Service) list(ctx context.Context) ([]api.Objective, error) {
	declared, nodesErr := s.o.Store.Objectives()
	list := make([]api.Objective, len(declared))
	for i := 0; i < len(list) && nodesErr == nil; i++ {
		list[i], nodesErr = s.evaluate(ctx, declared[i], func(consumers.Verdicts) {})
	}
	if nodesErr != nil {
		list = []api.Objective{}
	}
	own, err := s.evaluateSettings(ctx, s.settingsBeside(declared))
	list = append(list, own...)
	if err = errors.Join(nodesErr, err, s.addOutagesTo(ctx, list)); err != nil {
		err = fmt.Errorf("read the objectives: %w", err)
	}
	slices.SortFunc(list, func(a, b api.Objective) int { return compareIDs(a.ObjectiveID, b.ObjectiveID) })
	return list, err
}

func compareIDs(a, b api.ObjectiveID) int {
	return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Name, b.Name))
}

// byConsumer returns the finest series by consumer that covers a window. The window begins with a
// whole step of it, so that the consumers add up to the total.
func byConsumer(window time.Duration) consumers.Series {
	if window <= consumers.ConsumerHours.Keep {
		return consumers.ConsumerHours
	}
	return consumers.ConsumerDays
}

// windowStart returns the start of a window that ends now.
func windowStart(window time.Duration, now time.Time) time.Time {
	return now.Add(-window).Truncate(byConsumer(window).Step)
}

// evaluate returns how an objective of nodes stands, and yields the hours of its window.
func (s *Service) evaluate(ctx context.Context, d consumers.Objective, yield func(consumers.Verdicts)) (api.Objective, error) {
	now := time.Now()
	since := timerange.Later(windowStart(d.Window, now), d.Reported[0].From).UTC()
	t := standing{terms: d.Objective, now: now}
	err := errors.Join(s.o.Store.ScanVerdicts(ctx, d.ID, consumers.Hours, since, func(v consumers.Verdicts) {
		add(&t.window, v.ObjectiveCounts)
		t.addHour(v.Time, v.ObjectiveCounts)
		yield(v)
	}), s.o.Store.ScanVerdicts(ctx, d.ID, consumers.Minutes, now.Add(-time.Hour), func(v consumers.Verdicts) {
		t.addMinute(v.BudgetStep)
	}))
	o := t.objective(d.ID, since, d.LastReport(), overdue)
	o.Unreported = unreported(d.Reported, since, now, overdue).Round(time.Second).Seconds()
	o.IncompleteSince = s.o.Store.VerdictsIncompleteSince(d.ID.Group, since)
	_, o.UncountedNodes = s.o.Fleet.of(o.Group)
	o.Overrides = s.isSetForNodes(d.ID)
	return o, err
}

// writeMetrics leaves out what is not known.
func (s *Service) writeMetrics(w io.Writer) {
	list := s.Current()
	for _, gauge := range []struct {
		name  string
		value func(api.Objective) *float64
	}{
		{"binnacle_objective_budget_left_ratio", func(o api.Objective) *float64 { return o.Left }},
		{"binnacle_objective_burn_rate", func(o api.Objective) *float64 { return o.LastHour.Rate }},
		{"binnacle_objective_unreported_seconds", func(o api.Objective) *float64 { return &o.Unreported }},
		{"binnacle_objective_outage_seconds", func(o api.Objective) *float64 { return &o.Outage.Seconds }},
	} {
		for _, o := range list {
			if v := gauge.value(o); v != nil {
				fmt.Fprintf(w, `%s{group="%s",objective="%s"} %g`+"\n", gauge.name, exposition.Escape(string(o.Group)), exposition.Escape(o.Name), *v)
			}
		}
	}
}
