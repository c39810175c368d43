package backenddeploys

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
)

const (
	// maxKept bounds all deploys, and maxKeptOfOne those of one backend in one group. The oldest make room.
	maxKept, maxKeptOfOne = 2000, 200
	// maxPerHour bounds the new deploys of one backend in one group, so that a loop displaces no others.
	maxPerHour = 30
	// Two reports of one version are one deploy if they are within sameWithin. If pipelines have made both, they must be
	// within repeatedWithin, because a team can deploy a version again.
	sameWithin, repeatedWithin = time.Hour, 10 * time.Minute
)

var errTooMany = errors.New("too many deploys")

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

// add stores a deploy with its event, unless it is known. It sets d to what is stored, and reports whether that has changed.
// If it fails after the event, d has its ID, and a further call adds no other.
func (s *Service) add(ctx context.Context, d *api.BackendDeploy) (hasChanged bool, _ error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	before, after := s.neighbors(*d)
	for _, other := range slices.Concat(before[max(len(before)-1, 0):], after[:min(len(after), 1)]) {
		if isSameDeploy(other, *d) {
			return s.complete(ctx, other, d)
		}
	}
	others := slices.Concat(before, after)
	isOlder := func(other api.BackendDeploy) bool { return d.Detected.Sub(other.Detected) >= time.Hour }
	if len(slices.DeleteFunc(slices.Clone(others), isOlder)) >= maxPerHour {
		return false, errTooMany
	}
	if d.RecordedBy != "" && len(before) > 0 {
		d.PreviousVersion = before[len(before)-1].Version
	}
	if d.ID == 0 {
		e, err := s.appendEvent(ctx, *d)
		if err != nil {
			return false, err
		}
		d.ID = e.ID
	}
	changes := s.roomFor(others)
	changes[storedKey(d.ID)] = d
	if err := s.deploys.Write(ctx, changes); err != nil {
		return false, fmt.Errorf("store the deploy of %s: %w", d.Backend, err)
	}
	return true, nil
}

func isSameDeploy(a, b api.BackendDeploy) bool {
	within := sameWithin
	if a.RecordedBy != "" && b.RecordedBy != "" {
		within = repeatedWithin
	}
	return a.Version == b.Version && a.Started.Sub(b.Started).Abs() <= within
}

// complete adds to a stored deploy what a further report of it knows.
func (s *Service) complete(ctx context.Context, stored api.BackendDeploy, report *api.BackendDeploy) (hasChanged bool, _ error) {
	d := stored
	d.RecordedBy = cmp.Or(d.RecordedBy, report.RecordedBy)
	d.Link = cmp.Or(report.Link, d.Link)
	d.PreviousVersion = cmp.Or(d.PreviousVersion, report.PreviousVersion)
	*report = d
	if d.RecordedBy == stored.RecordedBy && d.Link == stored.Link && d.PreviousVersion == stored.PreviousVersion {
		return false, nil
	}
	return true, s.deploys.Write(ctx, map[string]*api.BackendDeploy{storedKey(d.ID): &d})
}

// roomFor returns the deletions that make room for one more deploy of a backend, which has some others.
func (s *Service) roomFor(others []api.BackendDeploy) map[string]*api.BackendDeploy {
	oldest := others[:max(len(others)+1-maxKeptOfOne, 0)]
	if all := s.deploys.All(); len(oldest) == 0 && len(all) >= maxKept {
		oldest = slices.SortedFunc(maps.Values(all), byStart)[:len(all)+1-maxKept]
	}
	changes := map[string]*api.BackendDeploy{}
	for _, d := range oldest {
		changes[storedKey(d.ID)] = nil
	}
	return changes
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
