package traffic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/results"
)

const (
	// A count has changed if it differs by minDeviations standard deviations, and by minChange of itself.
	minDeviations, minChange = 2, 0.1
	// minExcess is how far a value's part of a change must be on the way from its part of the traffic to all.
	minExcess = 0.15
	maxValues = 6
)

// A pair is the traffic of one value in a range, and in the time before.
type pair struct {
	by             string
	before, during timedRow
	// scale is the length of the range over that of the time before.
	scale float64
}

// A count is one of the things that can differ. See api.TrafficDifference.
type count struct {
	what       string
	slowerThan float64
	// isResult says that what is a result, and not the kind of a reason.
	isResult bool
}

var clientErrors = count{what: string(reason.ClientError), isResult: true}

// Differences compares the range of q with as much time before it, and finds the values of each
// dimension that explain what has changed.
func (r Reader) Differences(ctx context.Context, q api.TrafficQuery) (api.TrafficDifferences, error) {
	q.By, q.Step, q.Idle, q.Brief = api.ByCluster, 0, false, true
	q.Top, q.Rank = 0, ""
	asked, err := queryOf(q)
	if err != nil {
		return api.TrafficDifferences{}, err
	}
	out, totals, err := r.readPairs(ctx, q)
	if err != nil || len(totals) == 0 {
		return out, err
	}
	total, calls := totals[0], q.Calls || asked.Backend.Narrows()
	q.Since, q.Until = out.Since, out.Until
	q.Last = 0
	changed := changedCounts(total, q.Results)
	if len(changed) == 0 {
		return out, nil
	}
	var values []pair
	for _, q.By = range []api.ActivityBy{"reason", "backend", "endpoint", "consumer", "node", "revision", "group", "status"} {
		// A request's consumer, status and reason do not select its calls.
		if q.By == "consumer" && r.hidesConsumers || q.By == "backend" && !calls && (asked.Consumer.Narrows() || asked.Status.Narrows() || asked.Reason.Narrows()) {
			continue
		}
		read, pairs, err := r.readPairs(ctx, q)
		switch {
		case errors.Is(err, ErrQuery): // Consumers are not kept with every dimension,
		case err != nil:
			return out, err
		case read.Since.Equal(out.Since) && read.Until.Sub(out.Until).Abs() < step: // nor for as long in short steps.
			values = append(values, pairs...)
		}
	}
	for _, c := range changed {
		expected, got := c.of(total)
		out.Items = append(out.Items, api.TrafficDifference{
			What: c.what, SlowerThan: c.slowerThan, Expected: whole(expected), Count: whole(got), Values: c.explain(total, values, calls),
		})
	}
	return out, nil
}

// readPairs returns the ranges that it read, and a pair for each row of either.
func (r Reader) readPairs(ctx context.Context, q api.TrafficQuery) (ranges api.TrafficDifferences, pairs []pair, err error) {
	during, err := r.read(ctx, q)
	if err != nil {
		return ranges, nil, err
	}
	length := during.Until.Sub(during.Since)
	q.Since, q.Until = during.Since.Add(-length), during.Since
	q.Last = 0
	before, err := r.read(ctx, q)
	if err != nil {
		return ranges, nil, err
	}
	index := map[string]int{}
	pairOf := func(row timedRow) *pair {
		name := api.TrafficRow{
			Group: row.Group, Node: row.Node, Backend: row.Backend, Method: row.Method, Route: row.Route,
			Revision: row.Revision, Status: row.Status, Reason: row.Reason, Consumer: row.Consumer, Reasons: []api.ReasonCount{}, Statuses: map[int]uint64{},
		}
		key := fmt.Sprint(name)
		if _, known := index[key]; !known {
			index[key] = len(pairs)
			pairs = append(pairs, pair{by: string(q.By), during: timedRow{TrafficRow: name}, scale: length.Seconds() / before.Until.Sub(before.Since).Seconds()})
		}
		return &pairs[index[key]]
	}
	for _, row := range before.rows {
		pairOf(row).before = row
	}
	for _, row := range during.rows {
		pairOf(row).during = row
	}
	slices.SortFunc(pairs, func(a, b pair) int { return compareRows(a.during.TrafficRow, b.during.TrafficRow) })
	return api.TrafficDifferences{Before: before.Since, Since: during.Since, Until: during.Until, Items: []api.TrafficDifference{}}, pairs, nil
}

// changedCounts returns the counts that differ by more than chance.
func changedCounts(total pair, byResult bool) []count {
	counts := []count{{what: "failed", isResult: byResult}, {what: "rejected"}, {what: "abandoned"}}
	if byResult {
		counts = slices.Insert(counts, 1, clientErrors)
	}
	if l := total.before.Latency; l != nil {
		// A fast endpoint that slows down can stay below the p95 of all, so several limits are tried.
		limits := []count{{what: "slow", slowerThan: 2 * l.P99}, {what: "slow", slowerThan: 1.25 * l.P95}, {what: "slow", slowerThan: 2 * l.P50}}
		counts = append(counts, slices.MaxFunc(limits, func(a, b count) int { return cmp.Compare(a.deviations(total), b.deviations(total)) }))
	}
	return slices.DeleteFunc(append(counts, count{what: "requests"}), func(c count) bool {
		expected, got := c.of(total)
		return !(c.deviations(total) >= minDeviations && math.Abs(got-expected) >= minChange*expected)
	})
}

func (c count) in(row timedRow) (n float64) {
	switch {
	case c.what == "requests":
		return float64(row.Requests)
	case c.isResult:
		return float64(results.Count(row.Reasons, reason.Kind(c.what)))
	case c.what != "slow":
		for _, r := range row.Reasons {
			if r.Kind == c.what {
				n += float64(r.Count)
			}
		}
	case row.Latency != nil:
		return row.slower(c.slowerThan)
	}
	return n
}

func (c count) of(p pair) (expected, got float64) {
	if c.what == "slow" && p.before.Requests > 0 {
		p.scale = float64(p.during.Requests) / float64(p.before.Requests)
	}
	return c.in(p.before) * p.scale, c.in(p.during)
}

// deviations returns the rise of a count in standard deviations of a Poisson process. For all requests, a fall counts too.
func (c count) deviations(p pair) float64 {
	expected, got := c.of(p)
	rise := (got - expected) / math.Sqrt(max(got+expected, 1))
	if c.what == "requests" {
		return math.Abs(rise)
	}
	return rise
}

// explain returns the values that have more of a change than they had of the traffic. So one node of
// three explains nothing by having a third of the added failures.
func (c count) explain(total pair, values []pair, calls bool) []api.DifferingValue {
	expected, got := c.of(total)
	change, found := got-expected, []api.DifferingValue{}
	converted := convertedShare(total, values)
	for _, v := range values {
		expected, got := c.of(v)
		if v.by == "backend" && !calls && c.isResult {
			// A backend's counts are calls, but they must explain the results of requests.
			if c == clientErrors {
				got -= converted * v.clientErrorRise()
			} else {
				got += converted * v.clientErrorRise()
			}
		}
		share, usual := min((got-expected)/change, 1), float64(v.before.Requests)/float64(max(total.before.Requests, 1))
		if total.before.Requests == 0 {
			usual = float64(v.during.Requests) / float64(total.during.Requests)
		}
		if v.by == "backend" && !calls && c.what != "requests" {
			usual = 0 // Its calls have failed or slowed down themselves, even if every request makes one.
		}
		if v.by == "status" && v.during.Status/100 == 2 && c.what != "failed" {
			continue // It is what requests usually get.
		}
		chance := minDeviations * math.Sqrt(usual*(1-usual)) / c.deviations(total)
		if v.selectable() && share-usual > max(minExcess*(1-usual), chance, 0.01) && !(c.what == "requests" && (v.by == "revision" || v.by == "backend" && !calls)) {
			found = append(found, api.DifferingValue{By: v.by, Row: v.during.TrafficRow, Expected: whole(expected), Count: whole(got), Share: share})
		}
	}
	slices.SortStableFunc(found, func(a, b api.DifferingValue) int { return cmp.Compare(b.Share, a.Share) })
	return found[:min(len(found), maxValues)]
}

// clientErrorRise returns how many more client errors a pair has than expected.
func (p pair) clientErrorRise() float64 {
	expected, got := clientErrors.of(p)
	return max(0, got-expected)
}

// convertedShare returns the part of the backends' added 4xx that no client got. The gateways have turned those into failures.
func convertedShare(total pair, values []pair) float64 {
	ofBackends := 0.0
	for _, v := range values {
		if v.by == "backend" {
			ofBackends += v.clientErrorRise()
		}
	}
	expected, got := count{what: "failed", isResult: true}.of(total)
	added := tally.Conversion{ServerErrors: got - expected, Candidates: got - expected, PassedOn: total.clientErrorRise(), ClientCalls: ofBackends}
	return added.Converted() / max(ofBackends, 1)
}

// selectable reports whether a filter can name the value.
func (p pair) selectable() bool {
	r := p.during
	return cmp.Or(string(r.Node), string(r.Backend), r.Route, r.Reason, r.Consumer) != "" || r.Status != 0 || r.Group != "" && p.by != "endpoint"
}
