// Package evidence reads what the stores know about an incident: the course of its traffic, example
// requests, its origin, and the events around it. Package incident saves that before the stores forget it.
package evidence

import (
	"cmp"
	"context"
	"encoding/json"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/internal/observe/origin"
)

const (
	// aftermath is how long after its end the evidence of an incident reaches.
	aftermath = 2 * time.Minute
	// CompleteAfter is how long after the end of an incident the stores have all its evidence.
	CompleteAfter = aftermath + time.Minute

	// These bound what is saved of one incident. maxText is in bytes.
	maxExamples, maxChanges, maxEvents, maxText = 5, 8, 40, 400
)

// told has the kinds of the events that can begin, explain or end an incident.
var told = []string{
	events.RevisionCreated, events.RolloutStarted, events.RolloutPaused, events.RolloutResumed, events.RolloutPromoted, events.RolloutRollingBack,
	events.RolloutCompleted, events.RolloutFailed, events.RolloutAborted,
	events.DeployStarted, events.DeployRestarted, events.DeployFailed, events.BackendDeployed,
	events.NodeJoined, events.NodeDown, events.NodeLeft, events.NodeDrained, events.NodeUndrained, events.NodeRestarted, events.NodeOutOfMemory,
	events.ManagerStarted, events.ManagerElected, events.StateRestored, events.LicenseExpired,
}

// Sources are the stores. Metrics, Requests and Traces may be nil.
type Sources struct {
	Metrics  tally.Metrics
	Requests func(context.Context, api.RequestQuery) (api.RequestList, error)
	Traces   Traces
	// NameOf names the services in the traces.
	NameOf origin.Namer
	Events func(context.Context, events.Filter) ([]api.Event, error)
}

// Gather reads the evidence of an incident. A store that fails costs only its part, and adds a warning.
func (s Sources) Gather(ctx context.Context, in *api.Incident, now time.Time) (e api.IncidentEvidence) {
	warn := func(what string, err error) {
		if err != nil {
			e.Warnings = append(e.Warnings, clip("The "+what+" could not be read: "+err.Error()))
		}
	}
	end := cmp.Or(in.Until, now).Add(aftermath)
	list, err := s.Events(ctx, events.Filter{Since: in.Since.Add(-time.Hour), Until: end})
	warn("events", err)
	e.Changes, e.Timeline = around(in, list)
	e.Chart, err = s.chart(ctx, in, timerange.Earlier(end, now))
	warn("traffic", err)
	e.ExampleRequests, err = s.Examples(ctx, in)
	warn("requests", err)
	return e
}

// around returns the events that concern an incident, before and after its start.
func around(in *api.Incident, list []api.Event) (before, after []api.TimelineEntry) {
	isOfRequests := slices.Contains([]api.IncidentKind{api.IncidentFailing, api.IncidentSlow, api.IncidentBurn}, in.Kind)
	concerned := filter.Groups{Only: in.Groups}
	for _, e := range list {
		if !slices.Contains(told, e.Kind) {
			continue
		}
		if e.Kind == events.BackendDeployed && !isOfOwnBackend(in, e) {
			continue
		}
		if groups := services.OfEvent(e); groups != nil && !concerned.HasAny(groups) {
			continue
		}
		entry := api.TimelineEntry{Time: e.Time, Kind: e.Kind, Text: clip(e.Message)}
		if e.Actor != "manager" && e.Actor != string(e.Node) {
			entry.Actor = e.Actor
		}
		// An incident can have the start of its rollout, whose event is a moment later.
		switch {
		case !e.Time.Before(in.Since.Add(time.Second)):
			after = append(after, entry)
		case isOfRequests && strings.HasPrefix(e.Kind, "manager."):
			// Gateways serve without the manager, so its starts and stops change no request.
		default:
			before = append(before, entry)
		}
	}
	if len(after) > maxEvents {
		after = slices.Delete(after, maxEvents/2, len(after)-maxEvents/2)
	}
	return before[max(0, len(before)-maxChanges):], after
}

// isOfOwnBackend reports whether the deploy of a backend is one that an incident names, or a later one of a backend
// that its endpoints call, such as the fix.
func isOfOwnBackend(in *api.Incident, e api.Event) bool {
	if slices.ContainsFunc(in.Episodes, func(p api.IncidentEpisode) bool { return p.BackendDeploy == e.ID }) || in.BackendDeploy == e.ID {
		return true
	}
	var d api.BackendDeploy
	calls := func(at api.IncidentEndpoint) bool {
		return slices.Contains(d.Endpoints, at.Route) || slices.Contains(d.Endpoints, at.Method+" "+at.Route)
	}
	return !e.Time.Before(in.Since.Add(time.Second)) && json.Unmarshal(e.Data, &d) == nil && slices.ContainsFunc(in.Endpoints, calls)
}

// Examples returns the latest requests that an incident has affected, by the search that it links to.
// It prefers those with whole traces.
func (s Sources) Examples(ctx context.Context, in *api.Incident) ([]api.KeptRequest, error) {
	link, err := url.Parse(in.Examples)
	if err != nil || in.Examples == "" || s.Requests == nil {
		return nil, err
	}
	q := link.Query()
	query := api.RequestQuery{
		Since: in.Since, Until: in.Until, Limit: maxExamples, Failed: q.Has("failed"), Slow: q.Has("slow"),
		Filters: services.Encode(filter.Groups{Only: in.Groups}),
		Method:  q.Get("method"), Route: q.Get("route"), Status: q.Get("status"), Reason: q.Get("reason"),
	}
	for _, host := range q[filter.Backend] {
		query.Filters = query.Filters.With(filter.Backend, host)
	}
	query.MinDuration, _ = time.ParseDuration(q.Get("min")) // Most links have none.
	latest, err := s.Requests(ctx, query)
	if err != nil || s.Traces == nil || len(latest.Items) < maxExamples {
		return latest.Items, err
	}
	list, err := s.wholeExamples(ctx, query, in)
	for _, r := range latest.Items {
		if !slices.Contains(list, r) {
			list = append(list, r)
		}
	}
	list = list[:min(len(list), maxExamples)]
	slices.SortFunc(list, func(a, b api.KeptRequest) int { return b.Time.Compare(a.Time) })
	return list, err
}

// calledURL matches a URL in the text of an error. What follows its host can come from the caller.
var calledURL = regexp.MustCompile(`(://[^/?\s"]+)[/?][^\s"]*`)

// WithoutCallers returns what may be kept of requests after their traces have expired.
func WithoutCallers(list []api.KeptRequest) (kept []api.KeptRequest) {
	for _, r := range list {
		r.Error = calledURL.ReplaceAllString(r.Error, "$1/…")
		for _, personal := range []string{r.Path, r.Consumer, r.Client} {
			if personal != "" && personal != r.Route {
				r.Error = strings.ReplaceAll(r.Error, personal, "…")
			}
		}
		kept = append(kept, api.KeptRequest{
			Time: r.Time, Duration: r.Duration, Method: clip(r.Method), Path: clip(r.Route), Status: r.Status, Group: r.Group, Node: r.Node,
			Slow: r.Slow, Reason: r.Reason, ReasonText: r.ReasonText, Derived: r.Derived, Error: clip(r.Error), Backend: r.Backend,
		})
	}
	return kept
}

func clip(text string) string { return words.Clip(text, maxText) }
