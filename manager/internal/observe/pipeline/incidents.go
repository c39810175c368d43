package pipeline

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
	"github.com/binnacle-project/binnacle/manager/internal/observe/requests"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident"
)

// OpenIncidents adds the last part, which needs rollouts and alert rules, and so opens after them. It fills in
// the options that concern telemetry. spans is where the requests of gateways are searched.
func (p *Pipeline) OpenIncidents(ctx context.Context, spans jaegerapi.Store, o incident.Options) (*incident.Watcher, error) {
	o.Dir = filepath.Join(p.o.DataDir, "incidents")
	o.Store = p.o.State
	o.Events = p.o.Events
	o.Log = p.o.Log
	o.Metrics = p.o.Metrics
	o.Incomplete = p.Activity.GroupIncompleteSince
	o.Gateways = p.Senders
	o.BackendNames = p.BackendNames
	o.Traces = requests.Scanner{Store: spans, Declarations: p.Senders.Groups}
	o.Requests = func(ctx context.Context, q api.RequestQuery) (api.RequestList, error) {
		return requests.Find(ctx, spans, q, p.Senders.Groups()...)
	}
	o.HasReportedUsers = p.o.UserHeader != ""
	o.Node = func(id binnacle.NodeID) (incident.Node, bool) {
		record, ok := p.o.Registry.Record(id)
		return incident.Node{Name: record.Name, Group: record.Group}, ok
	}
	o.IsDeclared = func(g binnacle.Group) bool {
		return slices.ContainsFunc(p.Senders.Groups(), func(d api.Declaration) bool { return d.Group == g })
	}
	watcher, err := incident.Open(ctx, o)
	p.incidents.Store(watcher)
	return watcher, err
}

func (p *Pipeline) observe(x *tally.Export) {
	if p.o.Observe != nil {
		p.o.Observe(x)
	}
	if watcher := p.incidents.Load(); watcher != nil {
		watcher.Observe(x)
	}
}

// ObserveUsage gives the incidents a report that tells the consumers of a node's next export.
func (p *Pipeline) ObserveUsage(from binnacle.Origin, r *usage.Report) {
	if watcher := p.incidents.Load(); watcher != nil {
		watcher.ObserveUsage(from, r)
	}
}
