package backenddeploys

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/identity"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
	"github.com/binnacle-project/binnacle/manager/internal/observe/origin"
)

const (
	maxLinkBytes = 500
	// maxGroups bounds the services for which one call records a deploy.
	maxGroups = 20
	// A recorded start may be maxAge old, and clockSkew ahead.
	maxAge, clockSkew = 24 * time.Hour, time.Minute
)

var target = feature.Target{
	Kind: "backend deploy", Wildcard: "id", Description: "The id of a recorded deploy.",
	Name: func(_ context.Context, id string) string { return words.Clip(binnacle.Line(id), maxVersionBytes) },
}

// Feature declares the routes and the loop.
func (s *Service) Feature() feature.Feature {
	return feature.Feature{Name: "backend deploys", Run: s.run, Routes: []feature.Route{{
		Pattern: "POST /v1/backend-deploys", Role: access.Operator, Right: access.RightDeploysRecord, Scope: feature.WholeCluster,
		ID: "recordBackendDeploy", Tag: "events", Summary: "Record the deploy of a backend", Command: "deploys record BACKEND VERSION",
		Details: "A call that is repeated within ten minutes adds no deploy, and neither does one for a version that traces have " +
			"just shown. Only an operator can replace the link of another's record. GET /v1/deploys lists the result with backends=true.",
		Errors:  []int{http.StatusConflict},
		Handler: feature.CreatedWith(s.recordDeploy),
	}, {
		Pattern: "DELETE /v1/backend-deploys/{id}", Role: access.Operator, Scope: feature.WholeCluster, Target: target,
		ID: "removeBackendDeploy", Tag: "events", Summary: "Remove the record of a backend's deploy", Command: "deploys unrecord NUMBER",
		Details: "A deploy that traces have shown stays, without its link. The event of the record stays in the log.",
		Errors:  []int{http.StatusConflict},
		Handler: feature.Done(s.removeDeploy),
	}}}
}

func (s *Service) removeDeploy(r *http.Request) error {
	id, err := strconv.ParseUint(r.PathValue("id"), 10, 64)
	if err != nil {
		return httpkit.Fail(http.StatusNotFound, "there is no deploy %.40q: `binnacle deploys --backends` lists their ids", r.PathValue("id"))
	}
	return s.Remove(r.Context(), id)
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
	backend, isValid := s.parseBackend(strings.TrimSpace(request.Backend))
	if !isValid { // A URL can have a password, so the error does not quote it.
		return answer, httpkit.Fail(http.StatusBadRequest, "backend: want its name, HOST or HOST:PORT, as `binnacle backends` lists them")
	}
	report, err := checked(request, time.Now().UTC())
	if err != nil {
		return answer, err
	}
	report.Backend = backend
	report.RecordedBy = by
	found, err := s.resolve(ctx, backend)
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
		report.Backend = s.nameIn(g, backend)
		d := report
		d.Group = g
		found[g].describe(&d)
		d.Traces, _ = s.tracedState(d)
		if d.Traces == api.TracesSeen { // It becomes that in the next round. Until then it counts for its caller's bounds.
			d.Traces = api.TracesAwaited
		}
		hasChanged, err := s.add(ctx, &d, feature.Caller(ctx).May(access.Operator, ""))
		if errors.Is(err, errTooMany) {
			return answer, httpkit.Fail(http.StatusTooManyRequests, "%s has had %d deploys within an hour, which is the limit", d.Backend, maxPerHour)
		} else if err != nil {
			return answer, err
		}
		if report.Link != "" && d.Link != report.Link {
			answer.Warnings = append(answer.Warnings, fmt.Sprintf("Deploy %d is another's record, so its link stays.", d.ID))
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

// parseBackend also takes a qualified name, and a service.name that has become another, such as @acme/orders.
func (s *Service) parseBackend(typed string) (_ string, isValid bool) {
	isKnown := func(name string) bool { return len(s.o.Names().HostsOf(name)) > 0 || len(s.tracedEndpoints(name)) > 0 }
	if isKnown(typed) {
		return typed, true
	}
	if name := s.o.Names().Held(typed); name != "" {
		return name, true
	}
	if backend, isValid := backendnames.ParseBackend(typed); isValid {
		return string(backend), true
	}
	name := origin.BackendOf(identity.Service{Name: typed}, "").Name
	return name, isKnown(name)
}

// checked returns the deploy of a request, without its backend and its group.
func checked(request api.NewBackendDeploy, now time.Time) (api.BackendDeploy, error) {
	d := api.BackendDeploy{Version: strings.TrimSpace(request.Version), Link: strings.TrimSpace(request.Link), Detected: now}
	d.Started = timerange.Earlier(cmp.Or(request.Started, now).UTC(), now)
	var problem string
	switch {
	case d.Version == "" || len(d.Version) > maxVersionBytes || binnacle.Line(d.Version) != d.Version:
		problem = fmt.Sprintf("version: want one line of 1 to %d bytes, such as 1.4.2 or a commit", maxVersionBytes)
	case d.Link != "" && !isLink(d.Link):
		problem = fmt.Sprintf("link: want an http or https URL of at most %d bytes, without a user or a password", maxLinkBytes)
	case now.Sub(d.Started) > maxAge || request.Started.After(now.Add(clockSkew)):
		problem = "started: want a time within the last day"
	default:
		d.Link = redact.URL(d.Link)
		return d, nil
	}
	return d, httpkit.Fail(http.StatusBadRequest, "%s", problem)
}

func isLink(text string) bool {
	u, err := url.Parse(text)
	isPlain := len(text) <= maxLinkBytes && binnacle.Line(text) == text && !strings.ContainsAny(text, ` "<>\`)
	return err == nil && isPlain && (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != "" && u.User == nil
}

// nameIn returns the name that a typed backend has in a group, or else that backend.
func (s *Service) nameIn(g binnacle.Group, typed string) string {
	names := s.o.Names().Of(g)
	if names.IsName(typed) {
		return typed
	}
	return cmp.Or(names.NameOf(binnacle.BackendID(typed)), typed)
}

// resolve returns the groups that call a typed backend. A host stands for all hosts of the name that it has there.
func (s *Service) resolve(ctx context.Context, typed string) (map[binnacle.Group]callers, error) {
	asHost := []binnacle.BackendID{binnacle.BackendID(typed)}
	names := s.o.Names()
	found, err := s.callersOf(ctx, typed, slices.Concat(asHost, names.HostsOf(typed)), func(g binnacle.Group) []binnacle.BackendID {
		if names.Of(g).IsName(typed) {
			return names.Of(g).HostsOf(typed)
		}
		return asHost
	})
	if err != nil {
		return nil, err
	}
	for g := range found {
		name := s.nameIn(g, typed)
		if name == typed {
			continue
		}
		hosts := names.Of(g).HostsOf(name)
		ofName, err := s.callersOf(ctx, name, hosts, func(binnacle.Group) []binnacle.BackendID { return hosts })
		if err != nil {
			return nil, err
		}
		found[g] = ofName[g]
	}
	return found, nil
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
