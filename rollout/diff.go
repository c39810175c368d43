package rollout

import (
	"context"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/krakendfile"
	"github.com/binnacle-project/binnacle/rollout/configdiff"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

// trafficFor is the window of the traffic beside a diff.
const trafficFor = 24 * time.Hour

// Diff compares two revisions of a group, with the traffic of the endpoints that
// differ. A from of 0 means what the group should run, a to of 0 its newest
// revision.
func (s *Service) Diff(ctx context.Context, g binnacle.Group, from, to binnacle.Revision) (api.Diff, error) {
	if err := s.CheckGroup(g); err != nil {
		return api.Diff{}, err
	}
	s.mu.Lock()
	l := s.lines[g]
	if l == nil || len(l.revisions) == 0 {
		s.mu.Unlock()
		return api.Diff{}, notFound("group %s has no revisions to compare", g)
	}
	if from == 0 {
		from = l.desired.Number
	}
	if to == 0 {
		to = l.revisions[len(l.revisions)-1].Number
	}
	s.mu.Unlock()
	_, raw, err := s.Revision(ctx, g, to)
	if err != nil {
		return api.Diff{}, err
	}
	return s.diff(ctx, g, from, to, raw)
}

// DiffConfig compares what the group should run with a configuration, which need
// be no revision.
func (s *Service) DiffConfig(ctx context.Context, g binnacle.Group, raw []byte) (api.Diff, error) {
	if err := s.CheckGroup(g); err != nil {
		return api.Diff{}, err
	}
	s.mu.Lock()
	from, format := binnacle.Revision(0), formatKrakenD
	if l := s.lines[g]; l != nil {
		from, format = l.desired.Number, l.group.Format
	}
	s.mu.Unlock()
	if format == formatKrakenD {
		if source, err := krakendfile.NewSource("", raw); err == nil { // else it is compared by lines
			raw = source.JSON
		}
	}
	return s.diff(ctx, g, from, 0, raw)
}

// diff compares revision from of a group with raw. A from of 0 is each node's
// own file: all of raw is new then.
func (s *Service) diff(ctx context.Context, g binnacle.Group, from, to binnacle.Revision, raw []byte) (api.Diff, error) {
	at := now()
	d := api.Diff{Group: g, From: from, To: to, TrafficFrom: at.Add(-trafficFor), TrafficTo: at}
	old := []byte("{}")
	if from > 0 {
		var err error
		if _, old, err = s.Revision(ctx, g, from); err != nil {
			return d, err
		}
	} else {
		d.Note = "the group runs each node's own file, which the manager does not know: everything is shown as added"
	}
	var fault error
	if d.Endpoints, d.Service, fault = configdiff.JSON(old, raw); fault != nil {
		// Not JSON, as of a group of another format: by lines.
		d.Endpoints, d.Service = []api.EndpointDiff{}, []api.FieldDiff{}
		d.Lines = configdiff.Lines(string(old), string(raw))
		return d, nil
	}
	if s.o.Telemetry == nil {
		d.Note = strings.TrimPrefix(d.Note+"; the manager has no telemetry to read traffic from", "; ")
		return d, nil
	}
	traffic, err := measure.EndpointTraffic(ctx, s.o.Telemetry, g, d.TrafficFrom, d.TrafficTo)
	if err != nil {
		s.log.Warn("the traffic beside a diff could not be read", "group", g, "err", err)
		d.Note = strings.TrimPrefix(d.Note+"; the traffic could not be read", "; ")
		return d, nil
	}
	for i := range d.Endpoints {
		e := &d.Endpoints[i]
		t := traffic[e.Endpoint]
		e.Traffic = &t
		d.RemovesTraffic = d.RemovesTraffic || e.Change == configdiff.Removed && t.Requests > 0
	}
	return d, nil
}
