// Package objectives turns the verdicts that package consumers stores into error budgets, for the
// API and as metrics (ADR 26). It says which budgets burn fast, and package incident acts on that.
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
	"strings"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
)

// overdue is the age from which a report says nothing about the present.
const overdue = time.Minute

// Options configure a Service. All are required.
type Options struct {
	Store     *consumers.Store
	Incidents func(ctx context.Context, since, until time.Time) ([]api.Incident, error)
	Rollouts  func(context.Context) ([]api.Rollout, error)
	Log       *slog.Logger
	Metrics   *metrics.Set
}

// A Service calculates budgets. It is safe for concurrent use.
type Service struct {
	o Options

	mu      sync.Mutex // guards what follows
	current []api.Objective
	nodes   map[binnacle.NodeID]node
}

// node has the time of a node's last export of metrics, and of the last time that it counted
// objectives or was first seen.
type node struct {
	group             binnacle.Group
	exported, counted time.Time
}

// New returns a Service.
func New(o Options) *Service {
	o.Log = o.Log.With("component", "objectives")
	s := &Service{o: o, nodes: map[binnacle.NodeID]node{}}
	o.Metrics.RegisterMetricsWriter(s.writeMetrics)
	return s
}

// Observe notes that a node has made a report of objectives, or else an export of metrics.
func (s *Service) Observe(group binnacle.Group, id binnacle.NodeID, at time.Time, ofObjectives bool) {
	if group == "" { // an unmanaged gateway
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	n, known := s.nodes[id]
	n.group = group
	if ofObjectives || !known {
		n.counted = later(n.counted, at)
	}
	n.exported = later(n.exported, at)
	s.nodes[id] = n
}

// fleet returns the time of a group's last export, and the number of its nodes that count no objectives.
func (s *Service) fleet(g binnacle.Group) (exported time.Time, uncounted int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.nodes {
		if n.group != g {
			continue
		}
		if exported = later(exported, n.exported); n.exported.Sub(n.counted) > consumers.Silence {
			uncounted++
		}
	}
	return exported, uncounted
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// Run keeps Current and the metrics up to date until ctx ends.
func (s *Service) Run(ctx context.Context) error {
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
	list, err := s.List(ctx)
	list = slices.DeleteFunc(list, func(o api.Objective) bool {
		exported, _ := s.fleet(o.Group)
		gone := exported.Sub(o.LastReport) > consumers.Silence && time.Since(o.LastReport) > consumers.Silence
		if gone {
			err = errors.Join(err, s.o.Store.Retire(o.ObjectiveID))
		}
		return gone
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.nodes, func(_ binnacle.NodeID, n node) bool { return time.Since(n.exported).Abs() > overdue })
	s.current = list
	return err
}

// Current returns the List of some seconds ago, which must not be changed.
func (s *Service) Current() []api.Objective {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}

// List returns all objectives by group and name, so that of the service follows its endpoints.
func (s *Service) List(ctx context.Context) ([]api.Objective, error) {
	declared, err := s.o.Store.Objectives()
	list := make([]api.Objective, len(declared))
	for i := 0; i < len(list) && err == nil; i++ {
		list[i], err = s.evaluate(ctx, declared[i], func(consumers.Verdicts) {})
	}
	if err != nil {
		return nil, fmt.Errorf("read the objectives: %w", err)
	}
	slices.SortFunc(list, func(a, b api.Objective) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Name, b.Name))
	})
	return list, nil
}

// BadSince counts the bad requests of an objective from some time on.
func (s *Service) BadSince(ctx context.Context, id api.ObjectiveID, since time.Time) (n uint64, err error) {
	err = s.o.Store.ScanVerdicts(ctx, id, consumers.BadSteps, since, func(v consumers.Verdicts) { n += v.Bad() })
	return n, err
}

// byConsumer returns the finest series by consumer that covers a window. The window begins with a
// whole step of it, so that the consumers add up to the total.
func byConsumer(window time.Duration) consumers.Series {
	if window <= consumers.ConsumerHours.Keep {
		return consumers.ConsumerHours
	}
	return consumers.ConsumerDays
}

// evaluate returns how an objective stands, and yields the hours of its window.
func (s *Service) evaluate(ctx context.Context, d consumers.Objective, yield func(consumers.Verdicts)) (api.Objective, error) {
	now := time.Now()
	since := later(now.Add(-d.Window).Truncate(byConsumer(d.Window).Step), d.Reported[0].From).UTC()
	var all, hour, minutes api.ObjectiveCounts
	var first, last time.Time // of the latest minutes that burned fast
	err := errors.Join(s.o.Store.ScanVerdicts(ctx, d.ID, consumers.Hours, since, func(v consumers.Verdicts) {
		add(&all, v.ObjectiveCounts)
		yield(v)
	}), s.o.Store.ScanVerdicts(ctx, d.ID, consumers.Minutes, now.Add(-time.Hour), func(v consumers.Verdicts) {
		add(&hour, v.ObjectiveCounts)
		if now.Sub(v.Time) < ShortWindow+time.Minute {
			add(&minutes, v.ObjectiveCounts)
		}
		if isFast(d.Target, burnOf(d.Target, v.ObjectiveCounts), 1) {
			if v.Time.Sub(last) > ShortWindow {
				first = v.Time
			}
			last = v.Time
		}
	}))
	o := api.Objective{
		ObjectiveID: d.ID, Target: d.Target, Latency: d.Latency.Seconds(), Window: d.Window.Seconds(), Since: since,
		Budget: budgetOf(d.Target, all), LastHour: burnOf(d.Target, hour), LastMinutes: burnOf(d.Target, minutes),
		LastReport: d.LastReport(), Unreported: unreported(d.Reported, since, now).Round(time.Second).Seconds(),
		IncompleteSince: s.o.Store.VerdictsIncompleteSince(d.ID.Group, since),
	}
	_, o.UncountedNodes = s.fleet(o.Group)
	if o.State = stateOf(&o, now); o.State == api.ObjectiveBurning {
		o.BurningSince = later(first, since)
	}
	return o, err
}

var labelValue = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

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
	} {
		for _, o := range list {
			if v := gauge.value(o); v != nil {
				fmt.Fprintf(w, `%s{group="%s",objective="%s"} %g`+"\n", gauge.name, labelValue.Replace(string(o.Group)), labelValue.Replace(o.Name), *v)
			}
		}
	}
}
