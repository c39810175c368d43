// Package oncall assembles the way from the traffic to a message, for package manager and for the test that
// compares all messages with the clients' log:
//
//	incidents, deploys and other features → status → alert rules → receivers
//
// The packages below it do the work. Stores, listeners and tokens are left to its caller.
package oncall

import (
	"cmp"
	"context"
	"fmt"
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
	"github.com/binnacle-project/binnacle/manager/internal/observe/backenddeploys"
	"github.com/binnacle-project/binnacle/manager/internal/observe/deploys"
	"github.com/binnacle-project/binnacle/manager/internal/observe/filters"
	"github.com/binnacle-project/binnacle/manager/internal/observe/pipeline"
	"github.com/binnacle-project/binnacle/manager/internal/observe/requests"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/fixedrules"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/marking"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/objectives"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/silences"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/standby"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/weekly"
	"github.com/binnacle-project/binnacle/manager/operatorapi"
)

// Options configure a Service. All are required.
type Options struct {
	// These have what an operator sets, and what comes from the rest of the manager. Open fills in what
	// connects the parts.
	Incidents incident.Options
	Status    operatorapi.Options
	Rules     evaluator.Options
	Receivers notify.Options
	Marks     marking.Options

	Pipeline   *pipeline.Pipeline
	Objectives *objectives.Service
	DataDir    string
	// Cluster is the label "cluster" of the alerts that are sent.
	Cluster string
	Metrics *vm.Set
}

// A Service has the parts that tell people what is wrong. API.Run runs their loops.
type Service struct {
	Incidents *incident.Watcher
	// API has the status. The caller adds the features that are not among these parts.
	API      *operatorapi.API
	Rules    *evaluator.Evaluator
	Notifier *notify.Notifier
	Silences *silences.Store
	Standby  *standby.Standby

	BackendDeploys *backenddeploys.Service

	o         Options
	deploys   *deploys.Watcher
	fixed     *fixedrules.Reviewer
	marks     *marking.Store
	directory *recentDirectory
}

// Open opens the parts. They call each other in a circle, so none may run before all are open.
func Open(ctx context.Context, o Options) (*Service, error) {
	s := &Service{o: o, directory: &recentDirectory{read: o.Pipeline.Senders.Directory}}
	if err := s.openNotifier(); err != nil {
		return nil, fmt.Errorf("set up the alert receivers: %w", err)
	}
	if err := s.openRules(); err != nil {
		return nil, fmt.Errorf("--alert-rules: %w", err)
	}
	if err := s.openBackendDeploys(ctx); err != nil {
		return nil, err
	}
	if err := s.openMarks(ctx); err != nil {
		return nil, err
	}
	if err := s.openIncidents(ctx); err != nil {
		return nil, err
	}
	if err := s.openSilences(ctx); err != nil {
		return nil, err
	}
	if err := s.openStandby(ctx); err != nil {
		return nil, err
	}
	o.Objectives.SetHistory(objectives.History{Episodes: s.Incidents.Episodes, Planned: s.Silences.Planned, Held: s.Silences.Held})
	s.deploys = deploys.New(deploys.Options{
		Runs:    o.Pipeline.Runs,
		Refusal: o.Pipeline.Senders.RefusalSince,
		Renames: o.Pipeline.Senders.Renames,
		Traffic: o.Incidents.Traffic,
		Events:  o.Status.Events,
		Leads:   func() bool { return o.Incidents.Leads() && o.Incidents.Ready() },
		Log:     o.Status.Log,

		Services:   s.directory.get,
		OfBackends: s.BackendDeploys.List,
	})
	s.fixed = fixedrules.New(fixedrules.Options{
		Traffic:   o.Incidents.Traffic,
		Firing:    s.Rules.Firing,
		Pending:   s.Rules.Pending,
		Incidents: s.Incidents.Current,
		Describe:  s.Incidents.Describe,
		Marks:     s.marks.Table,
		Wake:      s.Rules.Wake,
		Log:       o.Status.Log,
	})
	s.openStatus()
	return s, nil
}

func (s *Service) openNotifier() (err error) {
	o := s.o.Receivers
	o.Store = s.o.Status.Store
	o.Labels = map[string]string{"cluster": s.o.Cluster}
	o.Instance = s.o.Status.Name
	o.Metrics = s.o.Metrics
	o.Story = s.story
	o.Silenced = func(a api.Alert, in api.Incident, at time.Time) bool {
		return standby.IsAbout(a) || s.Silences.Matching(a, in, at) != nil
	}
	o.Voice = func() notify.Voice { return s.Standby.Voice() }
	o.Admits = s.admits
	o.LeftOut = s.leftOut
	o.CheckNames = s.checkNames
	o.WriteWeekly = func(ctx context.Context, to notify.Audience, until time.Time) ([]string, error) {
		return s.weeklyWriter().Write(ctx, to, until)
	}
	o.Review = s.review
	o.IsLowered = func(a api.Alert) bool { return s.Incidents.IsLowered(a) }
	o.NameOf = func(g binnacle.Group) (name, described string) {
		d := s.directory.get()
		return d.NameOf(g), d.Describe(g)
	}
	o.Sent = func(ctx context.Context, id, text string) error {
		return s.Incidents.Append(ctx, id, api.TimelineEntry{Kind: "notified", Text: text})
	}
	s.Notifier, err = notify.Open(o)
	return err
}

func (s *Service) openRules() (err error) {
	o := s.o.Rules
	o.Query = s.query
	o.Round = metrics.ForOneMoment
	o.Queryable = s.o.Pipeline.Metrics.Queryable()
	o.OwnLabels = labels.FromStrings(binnacle.LabelJob, binnacle.ServiceManager, binnacle.LabelInstance, s.o.Status.Name)
	o.Notify = func(firing []api.Alert) { s.Notifier.Update(s.fixed.Lasting(firing)) }
	o.Hold = s.Notifier.Hold
	o.Metrics = s.o.Metrics
	s.Rules, err = evaluator.New(o)
	return err
}

// firing returns the alerts that fire, apart from those of fixed rules whose failures have ended.
func (s *Service) firing() []api.Alert { return s.fixed.Lasting(s.Rules.Firing()) }

// query fails while the store takes nothing. The missing data would resolve every alert about traffic otherwise.
func (s *Service) query(ctx context.Context, expr string, at time.Time) (promql.Vector, error) {
	if name := s.queryName(expr, at); name != nil {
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
	o.Log = s.o.Receivers.Log.With("component", "alerts")
	s.marks, err = marking.Open(ctx, o)
	return err
}

func (s *Service) openIncidents(ctx context.Context) (err error) {
	o := s.o.Incidents
	o.Lines = func(ctx context.Context) []api.Trouble { return s.API.Attention(ctx) }
	o.Firing = s.Rules.Firing
	o.Alert = s.Rules.Wake
	o.IsLooping = func(groups []binnacle.Group) bool { return s.deploys.IsLooping(groups) }
	o.Deploys = func(ctx context.Context, since, until time.Time) ([]api.Deploy, error) {
		return s.deploys.List(ctx, since, until)
	}
	o.BackendDeploys = s.BackendDeploys.Within
	o.Services = s.directory.get
	o.Marks = s.marks.Table
	p, spans := s.o.Pipeline, s.o.Status.TraceStore
	o.Dir = filepath.Join(s.o.DataDir, "incidents")
	o.Store = s.o.Status.Store
	o.Events = s.o.Status.Events
	o.Metrics = s.o.Metrics
	o.Incomplete = p.Activity.GroupIncompleteSince
	o.Gateways = p.Senders
	o.BackendNames = p.BackendNames
	o.Traces = requests.Scanner{Store: spans, Declarations: p.Senders.Groups}
	o.Requests = func(ctx context.Context, q api.RequestQuery) (api.RequestList, error) {
		return requests.Find(ctx, spans, q, p.Senders.Groups()...)
	}
	o.HasReportedUsers = s.o.Status.UserHeader != ""
	o.NodeNames = s.o.Status.Registry.Names
	o.IsDeclared = func(g binnacle.Group) bool {
		return slices.ContainsFunc(p.Senders.Groups(), func(d api.Declaration) bool { return d.Group == g })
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
		Firing:   s.firing,
		Rules:    s.Rules.Groups,
		Account:  func(a api.Alert) (api.Incident, bool) { return s.fixed.Places(a) },
		Services: s.o.Pipeline.Senders.Directory,
		Known:    func(ctx context.Context) filters.Known { return s.API.Catalog().Known(ctx) },
		Backends: s.o.Pipeline.BackendNames,
		Interval: s.intervalOf,
		Cluster:  s.o.Cluster,
		Log:      s.o.Receivers.Log.With("component", "alerts"),
		NodeName: func(id binnacle.NodeID) string {
			record, _ := s.o.Status.Registry.Record(id)
			return cmp.Or(record.Name, string(id))
		},
	})
	return err
}

func (s *Service) openStandby(ctx context.Context) (err error) {
	log := s.o.Receivers.Log.With("component", "alerts")
	s.Standby, err = standby.Open(ctx, standby.Options{
		State:        s.o.Status.Store,
		DataDir:      s.o.DataDir,
		Reporting:    s.o.Pipeline.Senders.Reporting,
		IsUnreported: s.Incidents.IsUnreported,
		Services:     s.directory.get,
		Record: func(ctx context.Context, actor, message string) {
			eventsink.Sink{Events: s.o.Status.Events, Log: log}.Record(ctx, api.Event{Kind: events.StateConfirmed, Actor: actor, Message: message})
		},
		Log: log,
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

// openStatus builds the list of what is wrong, and gives it to the alert rules as gauges.
func (s *Service) openStatus() {
	o, p := s.o.Status, s.o.Pipeline
	o.Metrics = p.Metrics
	o.Traces = p.Traces
	o.Activity = p.Activity
	o.Senders = p.Senders
	o.BackendNames = p.BackendNames
	o.Notifier = s.Notifier
	o.Silences = s.Silences
	o.Objectives = s.o.Objectives
	o.MarkCounts = s.marks.Counts
	o.Firing = s.firing
	o.Incidents = s.Incidents
	o.History = s.Incidents
	s.API = operatorapi.New(o)
	s.API.Add(p.Features()...)
	s.API.Add(
		s.deploys.Feature(),
		s.BackendDeploys.Feature(),
		s.fixed.Feature(),
		s.Incidents.Feature(),
		marking.API{Marks: s.marks, Known: s.API.Catalog().Known, Try: s.Incidents.TryMarks}.Feature(),
		s.Standby.Feature(),
		weekly.API{Writer: s.weeklyWriter(), Audience: s.Notifier.Audience}.Feature(),
		silences.API{Silences: s.Silences, History: s.Incidents}.Feature(),
		feature.Feature{Name: "incidents", Run: s.Incidents.Run},
		feature.Feature{Name: "alert rules", Run: s.Rules.Run},
		feature.Feature{Name: "alert receivers", Run: s.Notifier.Run},
	)
	s.o.Metrics.RegisterMetricsWriter(s.API.WriteGauges)
	s.o.Metrics.RegisterMetricsWriter(s.writeNames)
}

func (s *Service) weeklyWriter() weekly.Writer {
	return weekly.Writer{
		Ready:        s.o.Incidents.Ready,
		Availability: s.o.Objectives.Availability,
		Objectives:   s.o.Objectives.List,
		Traffic:      s.API.ReadTraffic,
		Incidents:    s.Incidents.List,
		Deploys:      s.deploys.List,
		Rollouts:     s.o.Incidents.Rollouts,
		Silences:     s.Silences.InForce,
		Services:     s.directory.get,
	}
}
