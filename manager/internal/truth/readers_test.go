package truth

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/testing/fleet"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

// readers lists all that shows a count of requests.
var readers = []struct {
	name    string
	compare func(*comparison)
}{
	{"/v1/traffic", (*comparison).traffic},
	{"filters", (*comparison).filters},
	{"top", (*comparison).top},
	{"live activity", (*comparison).activity},
	{"the list of nodes", (*comparison).nodeList},
	{"roll-ups", (*comparison).rollups},
	{"raw series", (*comparison).rawSeries},
	{"gates", (*comparison).gates},
	{"incidents", (*comparison).incidents},
	{"priorities", (*comparison).priorities},
	{"availability", (*comparison).availability},
	{"budgets", (*comparison).budgets},
	{"peaks", (*comparison).peaks},
	{"thinned steps", (*comparison).thinned}, // It lets weeks pass, so it is the last.
}

// A comparison collects the differences between one reader and the log.
type comparison struct {
	*world
	log []batch
	// whole covers all exports, in whole steps.
	whole       period
	differences []string
}

// counts are those of a reader, by series.
type counts map[tally.Key]float64

// countsByStep has counts by the Unix time at which their step ends.
type countsByStep map[int64]counts

func (all countsByStep) add(end time.Time, series tally.Key, n float64) {
	if all[end.Unix()] == nil {
		all[end.Unix()] = counts{}
	}
	all[end.Unix()][series] += n
}

func (w *world) compareReaders() map[string][]string {
	differences := map[string][]string{}
	if why := w.manager.fault.Load(); why != nil {
		differences["the manager"] = []string{*why}
	}
	log := w.batches()
	whole := period{w.begin.Add(-time.Minute), time.Now().Truncate(step).Add(-step)}
	for _, r := range readers {
		c := comparison{world: w, log: log, whole: whole}
		r.compare(&c)
		if len(c.differences) > 0 {
			differences[r.name] = c.differences
		}
	}
	return differences
}

func (c *comparison) differs(format string, args ...any) {
	c.differences = append(c.differences, fmt.Sprintf(format, args...))
}

// compare compares each series that the reader or the log has in a period.
func (c *comparison) compare(what string, q question, p period, got counts) {
	want := q.answer(c.log, p)
	for series := range got {
		if _, known := want[series]; !known {
			want[series] = bounds{}
		}
	}
	slack := c.misplaced
	if p == c.whole {
		slack = 0
	}
	for series, right := range want {
		if n := got[series]; !(n >= right.least-slack && n <= right.most+slack) {
			c.differs("%s in %v, series %v: got %v; want %v to %v", what, p, series, n, right.least, right.most)
		}
	}
}

// compareSteps compares each step, and each series over the whole run, where no rounding is allowed.
func (c *comparison) compareSteps(what string, q question, got countsByStep) {
	for _, p := range c.allSteps() {
		c.compare(what, q, p, got[p.until.Unix()])
	}
	totals := counts{}
	for _, ofStep := range got {
		for series, n := range ofStep {
			totals[series] += n
		}
	}
	c.compare(what, q, c.whole, totals)
}

func (c *comparison) allSteps() (all []period) {
	for since := c.whole.since; since.Before(c.whole.until); since = since.Add(step) {
		all = append(all, period{since, since.Add(step)})
	}
	return all
}

// somePeriods returns the whole run, and random ranges of whole steps. These reach the coarser tiers.
func (c *comparison) somePeriods() []period {
	steps := c.allSteps()
	all := []period{c.whole}
	for range 4 {
		i, j := c.rng.IntN(len(steps)), c.rng.IntN(len(steps))
		all = append(all, period{steps[min(i, j)].since, steps[max(i, j)].until})
	}
	return all
}

// ofNodes leaves out the stock gateway, whose reasons the manager can only infer.
func ofNodes(k tally.Key) bool { return k.Group == fleet.Group }

func isError(k tally.Key) bool { return k.Outcome == binnacle.Error }

func (c *comparison) traffic() {
	for _, q := range []question{
		{by: "cluster"},
		{by: "node"},
		{by: "revision"},
		{by: "endpoint"},
		{by: "node,revision,endpoint,status"},
		{by: "node,endpoint,reason", only: ofNodes},
		{by: "backend", calls: true},
		{by: "node,backend,status", calls: true},
	} {
		read := func(p period, more string) []api.TrafficRow {
			if q.only != nil {
				more += "&group=" + string(fleet.Group)
			}
			list := get[api.TrafficList](c.manager, "/v1/traffic?by=%s&since=%s&until=%s%s", q.by, p.since.UTC().Format(time.RFC3339), p.until.UTC().Format(time.RFC3339), more)
			c.compareGaps(q, p, list)
			return list.Rows
		}
		steps := countsByStep{}
		for _, row := range read(c.whole, "&step=10s") {
			steps.add(row.Time.Add(step), keyOfRow(row), float64(row.Requests))
		}
		c.compareSteps("by="+q.by+"&step=10s", q, steps)
		for _, p := range c.somePeriods() {
			c.compare("by="+q.by, q, p, countsOfRows(read(p, "")))
		}
	}
	c.recentTraffic()
}

// compareGaps wants an answer to have only the marks that the troubles explain.
func (c *comparison) compareGaps(q question, p period, list api.TrafficList) {
	isEstimate := func(g api.UsageGap) bool {
		if g.Group == fleet.Group {
			return g.Cause == api.GapEstimated && c.isSlow && c.outages > 0
		}
		return g.Cause == api.GapEstimated && c.downtime+c.refusal > 0
	}
	isPast := func(g api.UsageGap) bool {
		return g.Cause == api.GapUndated && c.stockRoute.past != noPast && !g.Until.After(c.begin)
	}
	// The store learns of both ends with the exports that follow.
	isFullDisk := func(g api.UsageGap) bool {
		since, until := c.begin.Add(c.fullAt-2*step), c.begin.Add(c.fullAt+c.fullFor+3*step)
		return g.Cause == api.GapUnstored && c.fullFor > 0 && !g.Since.Before(since) && !g.Until.After(until)
	}
	if c.fullFor > 0 && p == c.whole && !slices.ContainsFunc(list.Gaps, isFullDisk) {
		c.differs("by=%s in %v: got the gaps %v; want one for the full disk", q.by, p, list.Gaps)
	}
	hasPast := slices.ContainsFunc(list.Gaps, isPast)
	hasOther := slices.ContainsFunc(list.Gaps, func(g api.UsageGap) bool { return !isEstimate(g) && !isPast(g) && !isFullDisk(g) })
	if hasOther || list.IncompleteSince.IsZero() == hasPast {
		c.differs("by=%s in %v: got incomplete since %v, and the gaps %v; want whole counts", q.by, p, list.IncompleteSince, list.Gaps)
	}
	if c.stockRoute.past != noPast && p == c.whole && q.only == nil && !hasPast {
		c.differs("by=%s in %v: got no gap for the requests without a time", q.by, p)
	}
}

func keyOfRow(r api.TrafficRow) tally.Key {
	return tally.Key{
		Group: r.Group, Node: r.Node, Revision: r.Revision, Method: r.Method, Route: r.Route,
		Backend: r.Backend, Status: r.Status, Reason: reason.Reason(r.Reason),
	}
}

func countsOfRows(rows []api.TrafficRow) counts {
	all := counts{}
	for _, row := range rows {
		all[keyOfRow(row)] += float64(row.Requests)
	}
	return all
}

// gates compares the figures of a canary and of its control.
func (c *comparison) gates() {
	canary := []binnacle.NodeID{c.gateways[0].id}
	control := []binnacle.NodeID{c.gateways[1].id, c.gateways[2].id}
	for _, cohort := range []measure.Cohort{{Revision: 1, Nodes: canary}, {Revision: 2, Nodes: canary}, {Revision: 1, Nodes: control}} {
		cohort.Group = fleet.Group
		q := question{by: "outcome", only: func(k tally.Key) bool {
			return k.Revision == cohort.Revision && slices.Contains(cohort.Nodes, k.Node)
		}}
		for _, p := range append(c.allSteps(), c.somePeriods()...) {
			got, err := measure.Tally(c.t.Context(), c.manager.telemetry, cohort, p.since, p.until)
			c.check(err)
			c.compare(fmt.Sprint("revision ", cohort.Revision, " on ", cohort.Nodes), q, p, counts{
				{Outcome: binnacle.OK}:          got.Requests - got.Errors - got.Client,
				{Outcome: binnacle.ClientError}: got.Client,
				{Outcome: binnacle.Error}:       got.Errors,
			})
		}
	}
}

// incidents wants the incidents to count each failed request of the nodes once.
//
// The failures of the stock gateway are spread over its export intervals. If these are long, they can be
// too thin for an incident, or reach beyond it. So it must count only within an episode that names it.
func (c *comparison) incidents() {
	q := question{by: "group", only: isError}
	nodes, stock := tally.Key{Group: fleet.Group}, tally.Key{}
	all := q.answer(c.log, c.whole)
	right := bounds{all[nodes].least, all[nodes].most + all[stock].most}
	var got float64
	var titles []string
	for _, in := range get[struct{ Items []api.Incident }](c.manager, "/v1/incidents?since=1h").Items {
		if in.Kind == api.IncidentNoTraffic { // The run ends with silence.
			continue
		}
		got += float64(in.Requests)
		for _, e := range in.Episodes {
			sentence := e.Sentence(func(t time.Time) string { return t.Format(time.TimeOnly) })
			titles = append(titles, sentence)
			if strings.Contains(sentence, ", only ") && len(c.spared) == 0 {
				c.differs("got %q; want no node or revision to be blamed, because the backend has failed for all", sentence)
			}
			if e.Brief.Service == stockService {
				right.least += q.answer(c.log, period{e.Since.Truncate(step), cmp.Or(e.Until, c.whole.until)})[stock].least
			} else {
				c.compareOutage(period{e.Since, e.Until}, sentence)
			}
		}
	}
	isOfNodes := func(title string) bool { return !strings.HasPrefix(title, stockService+":") }
	if !slices.ContainsFunc(titles, func(title string) bool { return isOfNodes(title) && strings.Contains(title, c.told) }) {
		c.differs("got %q; want one with %q", titles, c.told)
	}
	if got < right.least || got > right.most {
		c.differs("got %v failed requests; want %v to %v, in %q", got, right.least, right.most, titles)
	}
}

// compareOutage wants an episode of the nodes to lie within the outage. Estimated steps can have its failures too.
func (c *comparison) compareOutage(episode period, sentence string) {
	outage := period{c.begin.Add(outageFrom - step), c.begin.Add(outageUntil - c.recoversEarly + step)}
	for _, b := range c.log {
		if isError(b.Key) && b.estimate != (period{}) {
			return
		}
	}
	if episode.since.Before(outage.since) || episode.until.After(outage.until) {
		c.differs("got %q; want a time within %v", sentence, outage)
	}
}
