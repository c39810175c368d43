// Package evaluator runs alert rules inside the manager, on Prometheus's rule
// engine. It reports which alerts fire and leaves their delivery to package notify.
//
// The rules of the group alerting.ManagerGroup read the manager's own metrics from
// memory. They have to report a full disk or a dead remote engine, so they can
// depend on neither. All other groups use the query function of the options.
package evaluator

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/rules"
	"github.com/prometheus/prometheus/storage"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
)

// outageTolerance is how long the manager may be away before an alert has to wait
// out its "for" again. Prometheus has the same default.
const outageTolerance = time.Hour

// Options configure an Evaluator. All but RulesFile, PageURL and Now are required.
type Options struct {
	// RulesFile is a Prometheus rule file that replaces the built-in rules.
	RulesFile string
	// Interval is the time between evaluations of groups that set none.
	Interval time.Duration
	// PageURL is $externalURL in the templates of rules.
	PageURL string
	// Now returns the time of day; nil means time.Now.
	Now func() time.Time

	// Query evaluates PromQL over the fleet's telemetry. While it fails, alerts keep
	// their state.
	Query rules.QueryFunc
	// Round, unless it is nil, returns the context for the queries of one evaluation of a group.
	Round func(context.Context) context.Context
	// WriteOwn writes the manager's own metrics as Prometheus text. OwnLabels are
	// added to each series, as a scrape adds job and instance.
	WriteOwn  func(io.Writer)
	OwnLabels labels.Labels

	// Appendable takes the series ALERTS and ALERTS_FOR_STATE, and Queryable reads
	// them back after a restart.
	Appendable storage.Appendable
	Queryable  storage.Queryable

	// Evaluated is called when there are new Results. It must not block.
	Evaluated func()

	Log     *slog.Logger
	Metrics *metrics.Set
}

// Evaluator evaluates a set of rules. It is safe for concurrent use.
type Evaluator struct {
	opts     Options
	file     *ruleFile
	manager  *rules.Manager
	cancel   context.CancelFunc // ends the queries under way
	own      *ownMetrics
	failures *metrics.Counter

	wake    chan struct{}
	ownTurn sync.Mutex // held while the group that reads own is evaluated

	mu      sync.Mutex     // guards what follows
	groups  []*rules.Group // a copy, since manager is locked while it waits for evaluations to stop
	byGroup map[string]Results
	results Results // of all groups
	failing map[rules.Rule]bool
	clocks  map[string]*groupClock
}

// New reads and checks the rules. Run evaluates them.
func New(o Options) (*Evaluator, error) {
	file, err := readRules(o.RulesFile)
	if err != nil {
		return nil, err
	}
	o.Log = o.Log.With("component", "alerts")
	file.replaceRefused(o.Interval, o.Log)
	own, err := newOwnMetrics(file, o)
	if err != nil {
		return nil, err
	}
	page, err := url.Parse(o.PageURL)
	if err != nil {
		return nil, fmt.Errorf("parse the page URL: %w", err)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	file.warnOfSeverities(o.Log)
	if file.skipped != nil {
		o.Log.Error("some documents of the rule file are not evaluated; correct them", "file", file.name, "err", file.skipped)
	}
	ctx, cancel := context.WithCancel(context.Background())
	e := &Evaluator{
		opts: o, file: file, own: own, cancel: cancel, wake: make(chan struct{}, 1), byGroup: map[string]Results{}, failing: map[rules.Rule]bool{},
		clocks:   map[string]*groupClock{},
		failures: o.Metrics.NewCounter("binnacle_alerts_evaluation_failures_total"),
	}
	e.results.Unchanged, e.results.Reworded = file.incidentRules()
	e.manager = rules.NewManager(&rules.ManagerOptions{
		Context: ctx, GroupLoader: file, QueryFunc: e.query, ExternalURL: page,
		Appendable: o.Appendable, Queryable: o.Queryable, OutageTolerance: outageTolerance,
		NotifyFunc: func(context.Context, string, ...*rules.Alert) {}, // publish reports whole groups
		Logger:     slog.New(slog.DiscardHandler),                     // publish logs a failure once, not at each evaluation
	})
	o.Metrics.NewGauge("binnacle_alerts_firing", func() float64 { return float64(len(e.Results().Firing)) })
	return e, nil
}

// Run evaluates the rules until ctx ends. It may be called once.
func (e *Evaluator) Run(ctx context.Context) error {
	if err := e.manager.Update(e.opts.Interval, []string{e.file.name}, labels.EmptyLabels(), e.opts.PageURL, e.evaluate); err != nil {
		return fmt.Errorf("load %s: %w", e.file.name, err)
	}
	groups := e.manager.RuleGroups()
	e.mu.Lock()
	e.groups = groups
	e.mu.Unlock()
	context.AfterFunc(ctx, func() {
		e.cancel()
		e.manager.Stop()
	})
	var wg sync.WaitGroup
	defer wg.Wait()
	if i := slices.IndexFunc(groups, func(g *rules.Group) bool { return g.Name() == alerting.ManagerGroup }); i >= 0 {
		wg.Go(func() {
			for {
				select {
				case <-ctx.Done():
					return
				case <-e.wake:
					e.evaluate(ctx, groups[i], time.Time{})
				}
			}
		})
	}
	e.manager.Run()
	return nil
}

// Wake has the rules over the manager's own metrics evaluated now, besides their schedule.
// It does not block.
func (e *Evaluator) Wake() {
	select {
	case e.wake <- struct{}{}:
	default:
	}
}

// Groups returns the rules with their state, for the Prometheus HTTP API.
func (e *Evaluator) Groups() []*rules.Group { return e.manager.RuleGroups() }

// Results are those of the last evaluation of each group. They are shared and must not be changed.
type Results struct {
	// Firing has the most severe alert first. Pending has those whose condition holds, but not yet for long enough.
	Firing, Pending []api.Alert
	// Unsure has a time for each rule that has no result. Until then, the absence of its alerts is no end.
	Unsure map[string]time.Time
	// Unchanged names the rules for incidents, if all that the file has are as they are built in. Reworded names those
	// with their own summary.
	Unchanged, Reworded []string
}

// Results returns the present ones. A rule that fails after a restart loses its stored state, and waits out its
// "for" again.
func (e *Evaluator) Results() Results {
	e.mu.Lock()
	defer e.mu.Unlock()
	results := e.results
	results.Unsure = map[string]time.Time{}
	for _, g := range e.groups {
		for _, rule := range g.Rules() {
			until := time.Now().Add(3 * g.Interval())
			isFailing, isEvaluated := e.failing[rule]
			if isFailing {
				until = until.Add(rule.(*rules.AlertingRule).HoldDuration()) // The file has no other kind.
			}
			if (isFailing || !isEvaluated) && until.After(results.Unsure[rule.Name()]) {
				results.Unsure[rule.Name()] = until
			}
		}
	}
	return results
}

// readsOwn marks the context of the group that reads the manager's own metrics.
type readsOwn struct{}

func (e *Evaluator) query(ctx context.Context, expr string, at time.Time) (promql.Vector, error) {
	if ctx.Value(readsOwn{}) != nil {
		return e.own.query(ctx, expr, at)
	}
	return e.opts.Query(ctx, expr, at)
}

// evaluate runs one group once. Each group has its own goroutine. It ignores the time of Prometheus's schedule,
// which lags by up to an interval once the clock has stepped, and so could precede that of Wake.
func (e *Evaluator) evaluate(ctx context.Context, g *rules.Group, _ time.Time) {
	isOwn := g.Name() == alerting.ManagerGroup
	if isOwn {
		e.ownTurn.Lock()
		defer e.ownTurn.Unlock()
		ctx = context.WithValue(ctx, readsOwn{}, true)
	}
	if e.opts.Round != nil {
		ctx = e.opts.Round(ctx)
	}
	at := e.readClock(g)
	if isOwn {
		e.own.scrape(at)
	}
	rules.DefaultEvalIterationFunc(ctx, g, at)
	if ctx.Err() == nil {
		e.publish(g)
	}
}

// publish takes over the results of a group.
func (e *Evaluator) publish(g *rules.Group) {
	e.mu.Lock()
	defer e.mu.Unlock()
	var firing, pending []api.Alert
	for _, rule := range g.AlertingRules() {
		err := rule.LastError()
		if err != nil {
			e.failures.Inc()
			if !e.failing[rule] {
				e.opts.Log.Warn("an alert rule cannot be evaluated; its alerts keep their state", "rule", rule.Name(), "err", err)
			}
		}
		e.failing[rule] = err != nil
		active := rule.ActiveAlerts()
		redundant := len(active) > 0 && e.file.redundant(rule)
		for _, a := range active {
			alert := api.Alert{Labels: a.Labels.Map(), Annotations: a.Annotations.Map(), Since: a.ActiveAt.UTC(), Redundant: redundant}
			if a.State == rules.StateFiring {
				firing = append(firing, alert)
			} else {
				pending = append(pending, alert)
			}
		}
	}
	e.byGroup[g.Name()] = Results{Firing: e.clocks[g.Name()].withKept(firing), Pending: pending}
	e.results.Firing, e.results.Pending = nil, nil
	for _, own := range e.byGroup {
		e.results.Firing = append(e.results.Firing, own.Firing...)
		e.results.Pending = append(e.results.Pending, own.Pending...)
	}
	slices.SortFunc(e.results.Firing, alerting.Compare)
	e.opts.Evaluated()
}
