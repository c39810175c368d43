// Package weekly writes the weekly message: how each service has done in seven days, beside the seven before. It
// stores nothing, and package notify decides when and to whom the message goes.
//
// Chats have more readers than the page, so the message names no consumer, no reported user and no operator.
package weekly

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/alerting/notify"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
)

const daysInWeek = 7

// A Writer has the sources of the message. All are required.
type Writer struct {
	// Ready reports whether the manager has caught up with its group.
	Ready        func() bool
	Availability func(ctx context.Context, groups filter.Groups, since, until time.Time) ([]api.Availability, error)
	Objectives   func(context.Context) ([]api.Objective, error)
	Traffic      func(context.Context, api.TrafficQuery) (api.TrafficList, error)
	Incidents    func(ctx context.Context, since, until time.Time) ([]api.Incident, error)
	Deploys      func(ctx context.Context, since, until time.Time) ([]api.Deploy, error)
	Rollouts     func(context.Context) ([]api.Rollout, error)
	Silences     func(hasGroup func(binnacle.Group) bool) []api.Silence
	Services     func() services.Directory
	// BackendDeploys has the oldest first.
	BackendDeploys func(since, until time.Time) []api.BackendDeploy
}

// A week has the traffic of seven days.
type week struct {
	since, until time.Time
	services     []api.Availability
	// lost is a cause for which a part of it has no counts at all, or "".
	lost      api.GapCause
	groups    []api.TrafficRow
	endpoints []api.TrafficRow
}

// facts are all that a message says. They have only what its audience admits.
type facts struct {
	directory   services.Directory
	now, before week
	objectives  []api.Objective
	incidents   []api.Incident
	deploys     []api.Deploy
	rollouts    []api.Rollout
	silences    []api.Silence
	audience    notify.Audience

	backendDeploys []api.BackendDeploy
}

// Write returns the paragraphs about the week that ends at a time. That of a service has two lines.
func (w Writer) Write(ctx context.Context, to notify.Audience, until time.Time) ([]string, error) {
	if !w.Ready() {
		return nil, errors.New("this manager still lacks counts that the others have")
	}
	f, err := w.gather(ctx, to, until.In(to.Zone))
	if err != nil {
		return nil, fmt.Errorf("write the weekly message: %w", err)
	}
	return f.lines(), nil
}

func (w Writer) gather(ctx context.Context, to notify.Audience, until time.Time) (f facts, err error) {
	f = facts{audience: to, directory: w.Services(), silences: w.Silences(to.HasGroup)}
	admits := f.admits
	since := until.AddDate(0, 0, -daysInWeek)
	if f.now, err = w.readWeek(ctx, admits, since, until); err != nil {
		return f, err
	}
	if f.before, err = w.readWeek(ctx, admits, since.AddDate(0, 0, -daysInWeek), since); err != nil {
		return f, err
	}
	var errs [4]error
	f.objectives, errs[0] = w.Objectives(ctx)
	f.incidents, errs[1] = w.Incidents(ctx, since, until)
	f.deploys, errs[2] = w.Deploys(ctx, since, until)
	f.rollouts, errs[3] = w.Rollouts(ctx)
	f.incidents = slices.DeleteFunc(f.incidents, func(in api.Incident) bool {
		isOfTraffic := in.Kind != api.IncidentAlert && in.Kind != api.IncidentOther
		return !isOfTraffic || alerting.Worse(to.Severity, in.Severity)
	})
	heirs := f.directory.Heirs()
	for i, in := range f.incidents {
		f.incidents[i] = heirs.Incident(in)
	}
	for i, d := range f.deploys {
		f.deploys[i].Group = heirs.Of(d.Group)
	}
	for _, d := range w.BackendDeploys(since, until) {
		d.Group = heirs.Of(d.Group)
		f.backendDeploys = append(f.backendDeploys, d)
	}
	f.rollouts = slices.DeleteFunc(f.rollouts, func(r api.Rollout) bool { return r.Started.Before(since) || r.Started.After(until) })
	return f, cmp.Or(errs[:]...)
}

// admits reports whether the audience gets a group. It gets an ephemeral environment only if it names that.
func (f *facts) admits(g binnacle.Group) bool {
	to := f.audience
	isWanted := func(m services.Member) bool {
		isNamed := func(environment string) bool { return strings.EqualFold(environment, m.Environment) }
		return !m.IsEphemeral || slices.ContainsFunc(to.Environments, isNamed) || slices.Contains(to.Groups, string(g))
	}
	members := f.directory.Of(g)
	return (to.HasGroup == nil || to.HasGroup(g)) && (members == nil || slices.ContainsFunc(members, isWanted))
}

func (w Writer) readWeek(ctx context.Context, admits func(binnacle.Group) bool, since, until time.Time) (week, error) {
	wk := week{since: since, until: until}
	services, err := w.Availability(ctx, filter.Groups{}, since, until)
	if err != nil {
		return wk, err
	}
	wk.services = slices.DeleteFunc(services, func(a api.Availability) bool { return !admits(a.Group) })
	for by, rows := range map[api.ActivityBy]*[]api.TrafficRow{api.ByService: &wk.groups, api.ByService + "," + api.ByEndpoint: &wk.endpoints} {
		list, err := w.Traffic(ctx, api.TrafficQuery{By: by, Since: since, Until: until, Brief: true})
		if err != nil {
			return wk, err
		}
		if i := slices.IndexFunc(list.Gaps, func(g api.UsageGap) bool { return g.Cause.ErasesHistory() }); i >= 0 {
			wk.lost = list.Gaps[i].Cause
		}
		*rows = slices.DeleteFunc(list.Rows, func(r api.TrafficRow) bool { return !admits(r.Group) })
	}
	return wk, nil
}
