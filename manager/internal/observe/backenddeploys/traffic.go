package backenddeploys

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

const (
	// comparedFor is the longest time on each side of a deploy.
	comparedFor = 10 * time.Minute
	// finalAfter is how long after that the last exports have arrived. The numbers are then stored, because the
	// store of traffic keeps only hours of older times.
	finalAfter = time.Minute

	ofCalls, ofRequests = "calls", "requests"
)

// storeTraffic gives the oldest deploy whose time has come its final numbers.
func (s *Service) storeTraffic(ctx context.Context, now time.Time) error {
	var due []api.BackendDeploy
	for _, d := range s.deploys.All() {
		if d.Traffic != nil || now.Sub(d.Started) < comparedFor+finalAfter {
			continue
		}
		// The export with the last step can be as long as that with the first.
		if _, to := s.around(d); now.Sub(to) >= comparedFor+finalAfter+s.o.Spread(d.Group) {
			due = append(due, d)
		}
	}
	if len(due) == 0 {
		return nil
	}
	oldest := slices.MinFunc(due, byStart)
	traffic, err := s.readTraffic(ctx, oldest, now)
	if err != nil {
		return err
	}
	traffic.Final = true
	return s.update(ctx, oldest.ID, func(d *api.BackendDeploy) { d.Traffic = traffic })
}

// readTraffic compares the times before and after a deploy. After an error, the result only tells of that.
func (s *Service) readTraffic(ctx context.Context, d api.BackendDeploy, now time.Time) (*api.BackendDeployTraffic, error) {
	t, err := s.compare(ctx, d, now)
	if err != nil {
		err = fmt.Errorf("read the traffic around deploy %d: %w", d.ID, err)
		return &api.BackendDeployTraffic{Text: "The traffic could not be read."}, err
	}
	return t, nil
}

func (s *Service) compare(ctx context.Context, d api.BackendDeploy, now time.Time) (*api.BackendDeployTraffic, error) {
	from, to := s.around(d)
	since, until := from.Add(-comparedFor), to.Add(comparedFor)
	before, after := s.neighbors(d)
	before, after = slices.DeleteFunc(before, isMissing), slices.DeleteFunc(after, isMissing)
	if len(before) > 0 {
		_, previous := s.around(before[len(before)-1])
		since = timerange.Later(since, previous)
	}
	if len(after) > 0 {
		next, _ := s.around(after[0])
		until = timerange.Earlier(until, next)
	}
	q, doubt, err := s.queryOf(ctx, d, since)
	if err != nil {
		return nil, err
	}
	if q == nil {
		return &api.BackendDeployTraffic{Text: "No request is known to have reached it, so there is nothing to compare."}, nil
	}
	t := &api.BackendDeployTraffic{Of: ofRequests}
	if q.Calls {
		t.Of = ofCalls
	}
	if t.Before, err = s.readSide(ctx, *q, since, from); err != nil {
		return nil, err
	}
	if t.After, err = s.readSide(ctx, *q, to, timerange.Earlier(until, now)); err != nil {
		return nil, err
	}
	between, err := s.readSide(ctx, *q, from, timerange.Earlier(to, now))
	if err != nil {
		return nil, err
	}
	missingAfter := "No counts of the time after it are stored."
	if now.Before(until.Add(finalAfter)) {
		missingAfter = "The counts after it are still to come."
	}
	t.Text = describeSide("before", t.Before, t.Of, "No counts of the time before it are stored.") + " " +
		describeSide("after", t.After, t.Of, missingAfter)
	if between != nil && between.Failed+between.Rejected > 0 {
		between.Latency = nil
		t.Text += " " + describeSide("around", between, t.Of, "")
	}
	t.Text += doubt
	return t, nil
}

// around returns the steps that can have requests from both sides of a deploy.
func (s *Service) around(d api.BackendDeploy) (since, until time.Time) {
	spread := s.o.Spread(d.Group)
	since = cmp.Or(d.Earliest, d.Started).Add(-spread)
	until = d.Started.Add(spread + tally.Step)
	return since.Truncate(tally.Step), until.Truncate(tally.Step)
}

// queryOf selects the calls to a deployed backend, or else the requests that reach it. It returns nil if neither are
// known. doubt is empty, or a sentence after a space.
func (s *Service) queryOf(ctx context.Context, d api.BackendDeploy, since time.Time) (q *api.TrafficQuery, doubt string, _ error) {
	// A deploy can bring new addresses.
	names := s.o.Names().Of(d.Group)
	hosts := slices.Concat(d.Hosts, names.HostsOf(d.Backend))
	counted, err := s.countedAs(ctx, hosts, since)
	if err != nil || len(counted)+len(d.Endpoints) == 0 {
		return nil, "", err
	}
	q = &api.TrafficQuery{Brief: true, Calls: len(counted) > 0, Filters: services.Encode(filter.OfGroup(d.Group))}
	for _, b := range counted {
		q.Filters = q.Filters.With(filter.Backend, string(b))
	}
	merged := slices.IndexFunc(counted, func(b binnacle.BackendID) bool { return hasOtherPorts(names, b, hosts) })
	switch {
	case merged >= 0 && len(d.Endpoints) == 0:
		return nil, "", nil
	case merged >= 0:
		doubt = fmt.Sprintf(" These are all calls of its endpoints to %s, because a stock KrakenD does not count ports.", counted[merged])
	case q.Calls:
		return q, "", nil
	default:
		doubt = " These are the requests to its endpoints, because the gateways do not call it themselves."
	}
	for _, endpoint := range d.Endpoints {
		q.Filters = q.Filters.With(filter.Route, endpoint)
	}
	if d.MoreEndpoints > 0 {
		doubt += " They lack " + words.Plural(d.MoreEndpoints, "endpoint") + "."
	}
	return q, doubt, nil
}

// readSide returns nil if the range has no whole step, or if only longer steps are stored.
func (s *Service) readSide(ctx context.Context, q api.TrafficQuery, since, until time.Time) (*api.BackendDeploySide, error) {
	q.Since = since.Truncate(tally.Step)
	q.Until = until.Truncate(tally.Step)
	if !q.Until.After(q.Since) {
		return nil, nil
	}
	list, err := s.o.Traffic(ctx, q)
	if err != nil {
		return nil, err
	}
	side := &api.BackendDeploySide{Since: timerange.Later(list.Since, list.DataSince.Truncate(tally.Step)), Until: list.Until}
	if list.Since.Before(q.Since) || list.Until.After(q.Until) || !side.Until.After(side.Since) {
		return nil, nil
	}
	if len(list.Gaps) > 0 {
		side.Certainty = api.CertaintyOf(false, true)
	}
	for _, row := range list.Rows { // There is at most one.
		side.Requests = row.Requests
		side.Failed = row.Errors
		side.Rejected = row.ClientErrors
		side.Latency = row.Latency
		side.Certainty = row.Certainty
	}
	return side, nil
}

// describeSide returns a sentence, which is missing for a nil side.
func describeSide(when string, side *api.BackendDeploySide, of, missing string) string {
	if side == nil {
		return missing
	}
	noun := map[string]string{ofCalls: "call", ofRequests: "request"}[of]
	text := fmt.Sprintf("In the %s %s it, ", lengthOf(side.Until.Sub(side.Since)), when)
	if side.Requests == 0 {
		text += "no " + noun + " was counted"
	} else {
		text += fmt.Sprintf("%s of %s failed", words.Exact(int(side.Failed)), words.Count(side.Requests, noun))
	}
	if side.Rejected > 0 {
		text += ", " + words.Exact(int(side.Rejected)) + " got a 4xx"
	}
	if l := side.Latency; l != nil {
		text += ", and the p95 was " + words.Quantile(l.P95, l.P95Range.Min, l.P95Range.Max)
	}
	if side.Certainty != "" {
		text += " (the counts of that time are not exact)"
	}
	return text + "."
}

func lengthOf(d time.Duration) string {
	if d < 2*time.Minute {
		return fmt.Sprintf("%.0f s", d.Seconds())
	}
	return fmt.Sprintf("%.0f min", d.Minutes())
}
