package backenddeploys

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
)

const (
	maxLinkBytes = 500
	// maxGroups bounds the services for which one call records a deploy.
	maxGroups = 20
	// A recorded start may be maxAge old, and clockSkew ahead.
	maxAge, clockSkew = 24 * time.Hour, time.Minute
)

// Feature declares the route and the loop.
func (s *Service) Feature() feature.Feature {
	return feature.Feature{Name: "backend deploys", Run: s.run, Routes: []feature.Route{{
		Pattern: "POST /v1/backend-deploys", Role: access.Operator, Right: access.RightDeploysRecord, Scope: feature.WholeCluster,
		ID: "recordBackendDeploy", Tag: "events", Summary: "Record the deploy of a backend", Command: "deploys record BACKEND VERSION",
		Details: "A call that is repeated within ten minutes adds no deploy, and neither does one for a version that traces have " +
			"just shown. GET /v1/deploys lists the result with backends=true.",
		Errors:  []int{http.StatusConflict},
		Handler: feature.CreatedWith(s.recordDeploy),
	}}}
}

func (s *Service) recordDeploy(r *http.Request, body feature.Body[api.NewBackendDeploy]) (api.RecordedDeploys, error) {
	request, err := body.Read()
	if err != nil {
		return api.RecordedDeploys{}, err
	}
	return s.Record(r.Context(), request, feature.Caller(r.Context()).Name)
}

// Record stores a deploy that somebody reports, once for each group that calls its backend. Its errors have statuses.
// The answer has no more than the report, because its caller may have no right to read.
func (s *Service) Record(ctx context.Context, request api.NewBackendDeploy, by string) (answer api.RecordedDeploys, _ error) {
	report, err := checked(request, time.Now().UTC())
	if err != nil {
		return answer, err
	}
	report.RecordedBy = by
	found, err := s.resolve(ctx, &report)
	if err != nil {
		return answer, err
	}
	directory := s.o.Services()
	groups, isCalled, err := choose(directory, request, report.Backend, found)
	if err != nil {
		return answer, err
	}
	if !isCalled {
		const text = "No request has reached %s in the last day, as far as the manager knows. Check the name or the host against `binnacle backends`."
		answer.Warnings = append(answer.Warnings, fmt.Sprintf(text, report.Backend))
	}
	var changed []string
	for _, g := range groups {
		d := report
		d.Group = g
		found[g].describe(&d)
		hasChanged, err := s.add(ctx, &d)
		if errors.Is(err, errTooMany) {
			return answer, httpkit.Fail(http.StatusTooManyRequests, "%s has had %d deploys within an hour, which is the limit", d.Backend, maxPerHour)
		} else if err != nil {
			return answer, err
		}
		if hasChanged {
			changed = append(changed, directory.NameOf(g))
		}
		told := report
		told.ID = d.ID
		told.Group = g
		told.Started = d.Started
		answer.Items = append(answer.Items, listed(told, directory.NameOf(g)))
	}
	feature.Changed(ctx, "backend", "", report.Backend)
	feature.Changed(ctx, "deployed version", "", report.Version)
	feature.Changed(ctx, "services", "", words.And(changed))
	feature.CallOf(ctx).Unchanged = len(changed) == 0
	return answer, nil
}

// checked returns the deploy of a request, without its group.
func checked(request api.NewBackendDeploy, now time.Time) (api.BackendDeploy, error) {
	d := api.BackendDeploy{Version: strings.TrimSpace(request.Version), Link: strings.TrimSpace(request.Link), Detected: now}
	d.Started = timerange.Earlier(cmp.Or(request.Started, now).UTC(), now)
	backend, isValid := backendnames.ParseBackend(strings.TrimSpace(request.Backend))
	d.Backend = string(backend)
	var problem string
	switch {
	case !isValid: // A URL can have a password, so the error does not quote it.
		problem = "backend: want its name, HOST or HOST:PORT, as `binnacle backends` lists them"
	case d.Version == "" || len(d.Version) > maxVersionBytes || binnacle.Line(d.Version) != d.Version:
		problem = fmt.Sprintf("version: want one line of 1 to %d bytes, such as 1.4.2 or a commit", maxVersionBytes)
	case d.Link != "" && !isLink(d.Link):
		problem = fmt.Sprintf("link: want an http or https URL of at most %d bytes, without a user or a password", maxLinkBytes)
	case now.Sub(d.Started) > maxAge || request.Started.After(now.Add(clockSkew)):
		problem = "started: want a time within the last day"
	default:
		return d, nil
	}
	return d, httpkit.Fail(http.StatusBadRequest, "%s", problem)
}

func isLink(text string) bool {
	u, err := url.Parse(text)
	isPlain := len(text) <= maxLinkBytes && binnacle.Line(text) == text && !strings.ContainsAny(text, ` "<>\`)
	return err == nil && isPlain && (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != "" && u.User == nil
}

// resolve returns the groups that call the backend of a report. If that is a host with a name, it sets the name.
func (s *Service) resolve(ctx context.Context, report *api.BackendDeploy) (map[binnacle.Group]callers, error) {
	names := s.o.Names()
	if names.IsName(report.Backend) {
		return s.callersOf(ctx, report.Backend, names.HostsOf(report.Backend))
	}
	host := binnacle.BackendID(report.Backend)
	ofHost, err := s.callersOf(ctx, report.Backend, []binnacle.BackendID{host})
	if err != nil || names.NameOf(host) == "" {
		return ofHost, err
	}
	report.Backend = names.NameOf(host)
	ofName, err := s.callersOf(ctx, report.Backend, names.HostsOf(report.Backend))
	// Another environment has the same name at other hosts.
	maps.DeleteFunc(ofName, func(g binnacle.Group, _ callers) bool { return ofHost[g].hosts == nil })
	return ofName, err
}

// choose returns the groups for which a deploy is recorded: the selected ones that call its backend, or all selected
// ones if none does. It does not guess between environments, because a deploy to staging explains no harm in production.
func choose(directory services.Directory, request api.NewBackendDeploy, backend string, found map[binnacle.Group]callers) (groups []binnacle.Group, isCalled bool, _ error) {
	choice := services.ChoiceOf(url.Values{filter.Service: {request.Service}, filter.Environment: {request.Environment}})
	members := slices.DeleteFunc(directory.Select(choice).Members, func(m services.Member) bool { return m.IsRenamed })
	isUnrelated := func(m services.Member) bool {
		_, calls := found[m.Group]
		return !calls
	}
	calling := slices.DeleteFunc(slices.Clone(members), isUnrelated)
	isCalled = len(calling) > 0
	if isCalled {
		members = calling
	} else {
		members = slices.DeleteFunc(members, func(m services.Member) bool { return m.IsGone || dialect.IsProxy(m.Group) })
	}
	var environments []string
	for _, m := range members {
		groups = append(groups, m.Group)
		environments = append(environments, cmp.Or(m.Environment, services.NoEnvironment))
	}
	groups = slices.Compact(slices.Sorted(slices.Values(groups)))
	environments = slices.Compact(slices.Sorted(slices.Values(environments)))
	switch {
	case len(groups) == 0 && choice.HasNames():
		return nil, false, httpkit.Fail(http.StatusBadRequest, "no gateway has that service and environment; they are those of the gateways that call %s, as `binnacle services` lists them", backend)
	case len(groups) == 0:
		return nil, false, httpkit.Fail(http.StatusConflict, "no gateway reports to this manager yet")
	case len(groups) > 1 && len(environments) > 1 && request.Environment == "":
		return nil, false, httpkit.Fail(http.StatusBadRequest, "environment: say in which one %s was deployed: %s", backend, strings.Join(environments, " or "))
	case len(groups) > maxGroups:
		return nil, false, httpkit.Fail(http.StatusBadRequest, "service: name the one whose gateways call %s, because more than %d fit", backend, maxGroups)
	}
	return groups, isCalled, nil
}
