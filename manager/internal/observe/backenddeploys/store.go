package backenddeploys

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
)

const (
	// Two reports of one version are one deploy if they are within sameWithin. If pipelines have made both, they must be
	// within repeatedWithin, because a team can deploy a version again.
	sameWithin, repeatedWithin = time.Hour, 10 * time.Minute
)

func storedKey(id uint64) string { return strconv.FormatUint(id, 10) }

func byStart(a, b api.BackendDeploy) int {
	return cmp.Or(a.Started.Compare(b.Started), cmp.Compare(a.ID, b.ID))
}

// Within returns the deploys that have started within a range, the oldest first. A zero time does not bound the range.
// It reads only memory, so their traffic can be missing. Their slices must not be changed.
func (s *Service) Within(since, until time.Time) (list []api.BackendDeploy) {
	for _, d := range s.deploys.All() {
		if !d.Started.Before(since) && (until.IsZero() || !d.Started.After(until)) {
			list = append(list, d)
		}
	}
	slices.SortFunc(list, byStart)
	return list
}

// List returns the deploys that a function chooses, the newest first, and at most limit unless that is 0.
func (s *Service) List(ctx context.Context, chooses func(api.BackendDeploy) bool, limit int) (list []api.Deploy) {
	// Each deploy without final numbers costs a few queries.
	const maxRead = 20

	read := 0
	directory := s.o.Services()
	for _, d := range slices.Backward(s.Within(time.Time{}, time.Time{})) {
		if !chooses(d) {
			continue
		}
		if d.Traffic == nil && read < maxRead {
			read++
			d.Traffic, _ = s.readTraffic(ctx, d, time.Now()) // Its text has the error.
		}
		list = append(list, listed(d, directory.NameOf(d.Group)))
		if len(list) == limit {
			break
		}
	}
	return list
}

func listed(d api.BackendDeploy, displayName string) api.Deploy {
	d.Link = redact.URL(d.Link) // Version 0.10 has stored it as it came.
	return api.Deploy{
		ID: d.ID, Group: d.Group, Service: d.Backend, Version: d.Version, PreviousVersion: d.PreviousVersion,
		Started: d.Started, Detected: d.Detected, DisplayName: displayName, OfBackend: &d,
	}
}

// neighbors returns the other deploys of the same backend in the same group, each list with the oldest first.
func (s *Service) neighbors(d api.BackendDeploy) (before, after []api.BackendDeploy) {
	for _, other := range s.Within(time.Time{}, time.Time{}) {
		switch {
		case other.ID == d.ID || other.Group != d.Group || !s.isSameBackend(d, other):
		case other.Started.After(d.Started):
			after = append(after, other)
		default:
			before = append(before, other)
		}
	}
	return before, after
}

// isSameBackend also holds if a host has been named between two deploys.
func (s *Service) isSameBackend(a, b api.BackendDeploy) bool {
	isHostOf := func(x, y api.BackendDeploy) bool { return slices.Contains(y.Hosts, binnacle.BackendID(x.Backend)) }
	return a.Backend == b.Backend || isHostOf(a, b) || isHostOf(b, a)
}

func isMissing(d api.BackendDeploy) bool { return d.Traces == api.TracesMissing }

// add stores a deploy with its event, unless it is known. It sets d to what is stored, and reports whether that has changed.
// If it fails after the event, d has its ID, and a further call adds no other. mayReplace says that it may change
// the link of another's record.
func (s *Service) add(ctx context.Context, d *api.BackendDeploy, mayReplace bool) (hasChanged bool, _ error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	before, after := s.neighbors(*d)
	if same, isKnown := sameDeployAmong(*d, before, after); isKnown {
		return s.complete(ctx, same, d, mayReplace)
	}
	others := slices.Concat(before, after)
	if isTooMany(*d, others) {
		return false, errTooMany
	}
	if ran := slices.DeleteFunc(before, isUnseen); d.RecordedBy != "" && len(ran) > 0 {
		d.PreviousVersion = ran[len(ran)-1].Version
	}
	if d.ID == 0 {
		e, err := s.appendEvent(ctx, *d)
		if err != nil {
			return false, err
		}
		d.ID = e.ID
	}
	changes := map[string]*api.BackendDeploy{storedKey(d.ID): d}
	if displaced, found := displacedBy(*d, others, s.Within(time.Time{}, time.Time{})); found {
		changes[storedKey(displaced.ID)] = nil
	}
	if err := s.deploys.Write(ctx, changes); err != nil {
		return false, fmt.Errorf("store the deploy of %s: %w", d.Backend, err)
	}
	return true, nil
}

func isUnseen(d api.BackendDeploy) bool { return d.Traces == api.TracesAwaited || isMissing(d) }

// sameDeployAmong returns the neighbor that is another report of d. A version that has run in between parts the two.
func sameDeployAmong(d api.BackendDeploy, before, after []api.BackendDeploy) (_ api.BackendDeploy, found bool) {
	earlier := slices.Clone(before)
	slices.Reverse(earlier)
	for _, nearestFirst := range [][]api.BackendDeploy{earlier, after} {
		for _, other := range nearestFirst {
			if isSameDeploy(other, d) {
				return other, true
			}
			if !isUnseen(other) {
				break
			}
		}
	}
	return d, false
}

func isSameDeploy(a, b api.BackendDeploy) bool {
	within := sameWithin
	if a.RecordedBy != "" && b.RecordedBy != "" {
		within = repeatedWithin
	}
	return isSameVersion(a.Version, b.Version) && a.Started.Sub(b.Started).Abs() <= within
}

// complete adds to a stored deploy what a further report of it knows.
func (s *Service) complete(ctx context.Context, stored api.BackendDeploy, report *api.BackendDeploy, mayReplace bool) (hasChanged bool, _ error) {
	d := stored
	d.RecordedBy = cmp.Or(d.RecordedBy, report.RecordedBy)
	if report.Link != "" && (mayReplace || d.RecordedBy == report.RecordedBy) {
		d.Link = report.Link
		d.RecordedBy = report.RecordedBy
	}
	d.PreviousVersion = cmp.Or(d.PreviousVersion, report.PreviousVersion)
	isTraced := report.RecordedBy == ""
	if isTraced && d.Traces != api.TracesSeen { // They know better what has run.
		d.PreviousVersion = cmp.Or(report.PreviousVersion, d.PreviousVersion)
	}
	if isTraced && isMissing(d) { // It has begun late.
		d.Started, d.Earliest, d.Traffic = report.Started, report.Earliest, nil
	}
	if d.RecordedBy != "" && (isTraced || stored.RecordedBy == "") {
		d.Traces = api.TracesSeen
	}
	*report = d
	if reflect.DeepEqual(d, stored) {
		return false, nil
	}
	return true, s.deploys.Write(ctx, map[string]*api.BackendDeploy{storedKey(d.ID): &d})
}

// update changes a deploy, unless it is gone.
func (s *Service) update(ctx context.Context, id uint64, change func(*api.BackendDeploy)) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	d, isKept := s.deploys.All()[storedKey(id)]
	if !isKept {
		return nil
	}
	change(&d)
	return s.deploys.Write(ctx, map[string]*api.BackendDeploy{storedKey(id): &d})
}

// Remove removes a record. If traces have shown its deploy, that stays without the record. Its errors have statuses.
func (s *Service) Remove(ctx context.Context, id uint64) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	d, isKept := s.deploys.All()[storedKey(id)]
	switch {
	case !isKept:
		return httpkit.Fail(http.StatusNotFound, "there is no deploy %d of a backend: `binnacle deploys --backends` lists them", id)
	case d.RecordedBy == "":
		return httpkit.Fail(http.StatusConflict, "deploy %d has no record: traces have shown that version %s of %s ran", id, d.Version, d.Backend)
	}
	feature.Changed(ctx, "record", "version "+d.Version+" of "+d.Backend+" by "+d.RecordedBy, "")
	var rest *api.BackendDeploy
	if d.Traces == api.TracesSeen {
		d.RecordedBy, d.Link, d.Traces = "", "", ""
		rest = &d
	}
	return s.deploys.Write(ctx, map[string]*api.BackendDeploy{storedKey(id): rest})
}

// appendEvent appends the event that marks a deploy. It has the time of the start, which is where charts show it.
func (s *Service) appendEvent(ctx context.Context, d api.BackendDeploy) (api.Event, error) {
	data, err := json.Marshal(d)
	if err != nil {
		return api.Event{}, err
	}
	message := fmt.Sprintf("backend %s of %s was deployed: version %s", d.Backend, s.o.Services().NameOf(d.Group), d.Version)
	if d.PreviousVersion != "" && d.PreviousVersion != d.Version {
		message += " replaces " + d.PreviousVersion
	}
	e := api.Event{Time: d.Started, Kind: events.BackendDeployed, Group: d.Group, Actor: cmp.Or(d.RecordedBy, "manager"), Message: message, Data: data}
	return s.o.Events.Append(ctx, e)
}

// endpointOf reads an element of BackendDeploy.Endpoints.
func endpointOf(text string) filter.Endpoint {
	method, route, hasMethod := strings.Cut(text, " ")
	if !hasMethod || strings.HasPrefix(text, "/") {
		return filter.Endpoint{Route: text}
	}
	return filter.Endpoint{Method: method, Route: route}
}

// IsOf reports whether a deploy is one of a backend that the counts blame for harm at some endpoints, the worst first.
func IsOf(d api.BackendDeploy, blamed binnacle.BackendID, harmed []api.IncidentEndpoint, names *backendnames.Directory) bool {
	// Traces are a sample, so they can have missed that a rare endpoint calls the backend.
	const decisive = 3

	if names.NameOf(blamed) == d.Backend || string(blamed) == d.Backend {
		return true
	}
	isUnrelated := func(e api.IncidentEndpoint) bool {
		return !slices.ContainsFunc(d.Endpoints, func(text string) bool { return endpointOf(text).Matches(e.Method, e.Route) })
	}
	explainsHarm := len(harmed) > 0 && !slices.ContainsFunc(harmed[:min(len(harmed), decisive)], isUnrelated)
	return slices.ContainsFunc(d.Hosts, func(host binnacle.BackendID) bool {
		mayBeOtherPort := host != blamed && backendnames.HostOf(host) == blamed
		return backendnames.Overlap(host, blamed) && (!mayBeOtherPort || explainsHarm)
	})
}
