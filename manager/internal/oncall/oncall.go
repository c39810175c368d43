// Package oncall assembles the way from the traffic to a message, for package manager and for the test that
// compares all messages with the clients' log:
//
//	findings → incidents, beside the alerts of rules → notifications → receivers and status
//
// The packages below it do the work. Stores, listeners and tokens are left to its caller.
package oncall

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"time"

	vm "github.com/VictoriaMetrics/metrics"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting/evaluator"
	"github.com/binnacle-project/binnacle/internal/alerting/notify"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/logs/eventsink"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/fleet/overview"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backenddeploys"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
	"github.com/binnacle-project/binnacle/manager/internal/observe/deploys"
	"github.com/binnacle-project/binnacle/manager/internal/observe/pipeline"
	"github.com/binnacle-project/binnacle/manager/internal/observe/requests"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/marking"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/objectives"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/silences"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/standby"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/thresholds"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/weekly"
	"github.com/binnacle-project/binnacle/manager/operatorapi"
)

// Options configure a Service. All are required.
type Options struct {
	// These have what an operator sets, and what comes from the rest of the manager. Open fills in what
	// connects the parts.
	Incidents  incident.Options
	Status     operatorapi.Options
	Rules      evaluator.Options
	Receivers  notify.Options
	Marks      marking.Options
	Thresholds thresholds.Options
	Objectives objectives.Options

	Pipeline *pipeline.Pipeline
	DataDir  string
	// Cluster is the label "cluster" of the alerts that are sent.
	Cluster string
	Log     *slog.Logger
	Metrics *vm.Set
}

// A Service has the parts that tell people what is wrong. API.Run runs their loops.
type Service struct {
	// The caller adds to API the features that are not among these parts.
	API            *operatorapi.API
	Status         overview.API
	Rules          *evaluator.Evaluator
	BackendDeploys *backenddeploys.Service
	Incidents      *incident.Watcher
	Silences       *silences.Store
	Objectives     *objectives.Service
	Standby        *standby.Standby
	Notifier       *notify.Notifier

	o          Options
	names      *recentNames
	marks      *marking.Store
	thresholds *thresholds.Service
	deploys    *deploys.Watcher
	weekly     weekly.Writer
	bell       bell
	board      board
}

// Open opens the parts. Each needs only those before it, and the loop of the notifications carries data back.
func Open(ctx context.Context, o Options) (*Service, error) {
	p := o.Pipeline
	s := &Service{o: o, bell: newBell()}
	s.names = &recentNames{read: func() wording.Names {
		return wording.Names{Services: p.Senders.Directory(), Nodes: o.Status.Registry.Names(), Backends: p.BackendNames.Directory()}
	}}
	for _, open := range []func(context.Context) error{
		s.openAPI, s.openRules, s.openMarks, s.openThresholds, s.openDeploys, s.openIncidents, s.openSilences, s.openObjectives, s.openStandby, s.openNotifier,
	} {
		if err := open(ctx); err != nil {
			return nil, err
		}
	}
	s.addFeatures()
	return s, nil
}

func (s *Service) openAPI(context.Context) error {
	o, p := s.o.Status, s.o.Pipeline
	o.Metrics = p.Metrics
	o.Traces = p.Traces
	o.Activity = p.Activity
	o.Senders = p.Senders
	o.BackendNames = p.BackendNames
	s.API = operatorapi.New(o)
	return nil
}

func (s *Service) openRules(context.Context) (err error) {
	o := s.o.Rules
	o.Query = s.query
	o.Round = metrics.ForOneMoment
	o.Queryable = s.o.Pipeline.Metrics.Queryable()
	o.OwnLabels = labels.FromStrings(binnacle.LabelJob, binnacle.ServiceManager, binnacle.LabelInstance, s.o.Status.Name)
	o.Evaluated = func() { s.bell.ring(true) }
	o.Log, o.Metrics = s.o.Log, s.o.Metrics
	if s.Rules, err = evaluator.New(o); err != nil {
		return fmt.Errorf("--alert-rules: %w", err)
	}
	return nil
}

// query fails while the store takes nothing. The missing data would resolve every alert about traffic otherwise.
func (s *Service) query(ctx context.Context, expr string, at time.Time) (promql.Vector, error) {
	if name := s.names.query(expr, at); name != nil {
		return name, nil
	}
	store := s.o.Pipeline.Metrics
	if store.ReadOnly() {
		return nil, metrics.ErrReadOnly
	}
	return store.Query(ctx, expr, at)
}

func (s *Service) openMarks(ctx context.Context) (err error) {
	o := s.o.Marks
	o.State = s.o.Status.Store
	o.Services = s.o.Pipeline.Senders.Directory
	o.Backends = s.o.Pipeline.BackendNames.Directory
	o.Log = s.o.Log.With("component", "alerts")
	s.marks, err = marking.Open(ctx, o)
	return err
}

func (s *Service) openThresholds(ctx context.Context) (err error) {
	o := s.o.Thresholds
	o.State = s.o.Status.Store
	o.Services = s.o.Pipeline.Senders.Directory
	o.Traffic = s.API.Counts()
	o.Resolve = s.API.Catalog().ResolveInGroup
	o.Changed = s.bell.ring
	o.Log = s.o.Log.With("component", "alerts")
	s.thresholds, err = thresholds.Open(ctx, o)
	return err
}

func (s *Service) openDeploys(ctx context.Context) (err error) {
	p := s.o.Pipeline
	leads := func() bool { return s.o.Incidents.Leads() && s.o.Incidents.Ready() }
	s.BackendDeploys, err = backenddeploys.Open(ctx, backenddeploys.Options{
		Traces:   &p.Versions,
		State:    s.o.Status.Store,
		Events:   s.o.Status.Events,
		Traffic:  s.API.Counts().Read,
		Spread:   p.SpreadOf,
		Names:    p.BackendNames.Directory,
		Holders:  p.BackendNames.Holders,
		Services: p.Senders.Directory,
		Leads:    leads,
		Log:      s.o.Status.Log,
	})
	s.deploys = deploys.New(deploys.Options{
		Runs:       p.Runs,
		Refusal:    p.Senders.RefusalSince,
		Renames:    p.Senders.Renames,
		Traffic:    s.o.Incidents.Traffic,
		Events:     s.o.Status.Events,
		Leads:      leads,
		Log:        s.o.Status.Log,
		Services:   s.names.services,
		OfBackends: s.BackendDeploys.List,
	})
	return err
}

func (s *Service) openIncidents(ctx context.Context) (err error) {
	o, p, spans := s.o.Incidents, s.o.Pipeline, s.o.Status.TraceStore
	o.Dir = filepath.Join(s.o.DataDir, "incidents")
	o.Store = s.o.Status.Store
	o.Events = s.o.Status.Events
	o.Log, o.Metrics = s.o.Log, s.o.Metrics
	o.Incomplete = p.Activity.GroupIncompleteSince
	o.Gateways = p.Senders
	o.Traces = requests.Scanner{Store: spans, Declarations: p.Senders.Groups}
	o.Requests = func(ctx context.Context, q api.RequestQuery) (api.RequestList, error) {
		return requests.Find(ctx, spans, q, p.Senders.Groups()...)
	}
	o.HasReportedUsers = s.o.Status.UserHeader != ""
	o.IsDeclared = func(g binnacle.Group) bool {
		return slices.ContainsFunc(p.Senders.Groups(), func(d api.Declaration) bool { return d.Group == g })
	}
	o.IsLooping = s.deploys.IsLooping
	o.Deploys = s.deploys.List
	o.BackendDeploys = s.BackendDeploys.Within
	o.Names = s.names.get
	o.Marks = s.marks.Table
	o.Changed = func(isNews bool) {
		if isNews { // Changed rules read the gauge.
			s.Rules.Wake()
		}
		s.bell.ring(isNews)
	}
	if s.Incidents, err = incident.Open(ctx, o); err != nil {
		return err
	}
	p.Watch(s.Incidents)
	return nil
}

func (s *Service) openSilences(ctx context.Context) (err error) {
	s.Silences, err = silences.Open(ctx, silences.Options{
		State:    s.o.Status.Store,
		History:  s.Incidents,
		Firing:   func() []api.Alert { return s.Rules.Results().Firing },
		Rules:    s.Rules.Groups,
		Services: s.o.Pipeline.Senders.Directory,
		Known:    s.API.Catalog().Known,
		Names:    s.names.get,
		Interval: s.intervalOf,
		Cluster:  s.o.Cluster,
		Changed:  func() { s.bell.ring(false) },
		Log:      s.o.Log.With("component", "alerts"),
	})
	return err
}

func (s *Service) intervalOf(g binnacle.Group) time.Duration {
	for _, r := range s.o.Pipeline.Senders.Reporting() {
		if r.Group == g {
			return r.Interval
		}
	}
	return 0
}

func (s *Service) openObjectives(ctx context.Context) (err error) {
	o := s.o.Objectives
	o.State = s.o.Status.Store
	o.Services = s.o.Pipeline.Senders.Directory
	o.Rollouts = s.o.Incidents.Rollouts
	o.Incidents = s.Incidents.List
	o.History = objectives.History{Episodes: s.Incidents.Episodes, Planned: s.Silences.Planned, Held: s.Silences.Held}
	o.Evaluated = s.Incidents.SetBudgets
	o.Log, o.Metrics = s.o.Log, s.o.Metrics
	s.Objectives, err = objectives.Open(ctx, o)
	return err
}

func (s *Service) openStandby(ctx context.Context) (err error) {
	log := s.o.Log.With("component", "alerts")
	s.Standby, err = standby.Open(ctx, standby.Options{
		State:        s.o.Status.Store,
		DataDir:      s.o.DataDir,
		Reporting:    s.o.Pipeline.Senders.Reporting,
		IsUnreported: s.Incidents.IsUnreported,
		Services:     s.names.services,
		Record: func(ctx context.Context, actor, message string) {
			eventsink.Sink{Events: s.o.Status.Events, Log: log}.Record(ctx, api.Event{Kind: events.StateConfirmed, Actor: actor, Message: message})
		},
		Log: log,
	})
	return err
}

func (s *Service) openNotifier(context.Context) (err error) {
	s.weekly = weekly.Writer{
		Ready:        s.o.Incidents.Ready,
		Availability: s.Objectives.Availability,
		Objectives:   s.Objectives.List,
		Traffic:      s.API.Counts().Read,
		Incidents:    s.Incidents.List,
		Deploys:      s.deploys.List,
		Rollouts:     s.o.Incidents.Rollouts,
		Silences:     s.Silences.InForce,
		Services:     s.names.services,

		BackendDeploys: s.BackendDeploys.Within,
	}
	o := s.o.Receivers
	o.Store = s.o.Status.Store
	o.Labels = map[string]string{"cluster": s.o.Cluster}
	o.Instance = s.o.Status.Name
	o.Voice = s.Standby.Voice
	o.Services = s.names.services
	o.WriteWeekly = s.weekly.Write
	o.Sent = func(ctx context.Context, id, text string) error {
		return s.Incidents.Append(ctx, id, api.TimelineEntry{Kind: "notified", Text: text})
	}
	o.Log, o.Metrics = s.o.Log, s.o.Metrics
	if s.Notifier, err = notify.Open(o); err != nil {
		return fmt.Errorf("set up the alert receivers: %w", err)
	}
	return nil
}

// addFeatures gives the API the routes and the loops, and the alert rules their gauges.
func (s *Service) addFeatures() {
	s.Status = s.API.AddStatus(operatorapi.Status{
		List: s.List, Notifier: s.Notifier, Incidents: s.Incidents, SpentBudgets: s.Objectives.SpentBudgets, MarkCounts: s.marks.Counts,
	})
	toRecord := func(ctx context.Context) ([]api.Trouble, []api.Alert) {
		return s.List().ForHistory(s.Status.Attention(ctx))
	}
	s.API.Add(s.o.Pipeline.Features()...)
	s.API.Add(
		s.deploys.Feature(),
		s.BackendDeploys.Feature(),
		s.Incidents.Feature(),
		marking.API{Marks: s.marks, Known: s.API.Catalog().Known, Try: s.Incidents.TryMarks}.Feature(),
		s.thresholds.Feature(),
		objectives.API{Objectives: s.Objectives, Resolve: s.API.ResolveFilters}.Feature(),
		s.Standby.Feature(),
		weekly.API{Writer: s.weekly, Audience: s.Notifier.Audience}.Feature(),
		silences.API{Silences: s.Silences, History: s.Incidents}.Feature(),
		feature.Feature{Name: "incidents", Run: func(ctx context.Context) error { return s.Incidents.Run(ctx, toRecord) }},
		feature.Feature{Name: "alert rules", Run: s.Rules.Run},
		feature.Feature{Name: "notifications", Run: s.tell},
		feature.Feature{Name: "alert receivers", Run: s.Notifier.Run},
	)
	s.o.Metrics.RegisterMetricsWriter(s.Status.WriteGauges)
	s.o.Metrics.RegisterMetricsWriter(s.names.write)
}

// BackendFollowers returns the stores whose objects name backends.
func (s *Service) BackendFollowers() []backendnames.Follower {
	return []backendnames.Follower{s.Silences, s.marks}
}
