package operatorapi

import (
	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting/notify"
	"github.com/binnacle-project/binnacle/manager/internal/fleet/overview"
	"github.com/binnacle-project/binnacle/manager/internal/observe/dependencies"
	"github.com/binnacle-project/binnacle/manager/internal/observe/deploys"
	"github.com/binnacle-project/binnacle/manager/internal/observe/requests"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/alerts"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/notifications"
	"github.com/binnacle-project/binnacle/manager/internal/self/managers"
)

// Status has the parts that know what is wrong. They read from an API, so New cannot take them. All are required.
type Status struct {
	// List returns what is firing, silenced and acknowledged now.
	List      func() notifications.List
	Notifier  *notify.Notifier
	Incidents Incidents
	// SpentBudgets returns the names of a group's objectives that are missed, and MarkCounts how many marks each has.
	SpentBudgets func(binnacle.Group) []string
	MarkCounts   func() map[binnacle.Group]int
}

// Incidents has the history.
type Incidents interface {
	requests.Incidents
	incident.Source
}

// AddStatus adds the features that show what is wrong, and returns the overview.
func (a *API) AddStatus(s Status) overview.API {
	group := managers.API{Group: a.Group, Registry: a.Registry, Name: a.Name}
	status := overview.API{
		View: a.view, Events: a.Events, Group: a.Group, Cluster: a.Cluster, Name: a.Name, Started: a.Started, Stopping: a.stopping,
		Addresses: a.Addresses, Managers: group.Status, CutOffSince: a.cutOffSince, List: s.List, Notifier: s.Notifier,
		Troubles: a.troubles, Remotes: a.Remotes, Limits: a.Limits, Grafana: a.Grafana, Notice: a.Notice, LastMinute: a.counts.LastMinute,
		SpentBudgets: s.SpentBudgets, LatestDeploys: deploys.NewRecords(a.Events).Latest, MarkCounts: s.MarkCounts,
		AwaitsCounts: a.counts.AwaitsCounts,
	}
	marked := func(incidents ...api.Incident) []api.Incident { return s.List().Marked(incidents...) }
	a.Add(
		status.Feature(),
		requests.API{
			TraceStore: a.TraceStore, Declarations: a.Senders.Groups, Catalog: a.catalog, Fleet: a.Senders.Fleet, UserHeader: a.UserHeader,
			Retention: a.TraceRetention, Traffic: a.counts.Read, Incidents: s.Incidents,
		}.Feature(),
		dependencies.API{
			Traces: requests.Scanner{Store: a.TraceStore, Declarations: a.Senders.Groups}, Traffic: a.counts.Read, Names: a.BackendNames,
		}.Feature(),
		alerts.API{List: s.List, Notifier: s.Notifier}.Feature(),
		incident.API{Incidents: s.Incidents, Marked: marked}.Feature(),
	)
	return status
}
