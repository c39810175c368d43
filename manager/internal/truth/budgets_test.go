package truth

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/testing/fleet"
	"github.com/binnacle-project/binnacle/manager/internal/observe/verdicts"
)

// This file compares availability, budgets and peaks with the log.

// latencyFor returns the lowest bound that at most a third of the stock gateway's requests to an endpoint exceed.
// nil stands for all endpoints.
func latencyFor(requests []*fleet.Request, to *fleet.Endpoint) time.Duration {
	var all []time.Duration
	for _, r := range requests {
		if r.Node == nodeCount && (to == nil || r.Endpoint == to) && r.Refusal == (fleet.Outcome{}) {
			all = append(all, slices.MaxFunc(r.Calls, func(a, b fleet.Call) int { return cmp.Compare(a.Latency, b.Latency) }).Latency)
		}
	}
	slices.Sort(all)
	bounds := verdicts.Latencies()
	i, _ := slices.BinarySearch(bounds, all[len(all)*2/3])
	return bounds[i]
}

// storeObjectives gives each group two objectives before its first export, as a restored backup would. The
// manager then follows them through all troubles. Their target is so low that no budget burns.
func (w *world) storeObjectives(requests []*fleet.Request, busiest *fleet.Endpoint) {
	for _, g := range []binnacle.Group{"", fleet.Group} {
		for _, name := range []string{api.ServiceObjective, busiest.Method + " " + busiest.Route} {
			stored := map[string]any{"group": g, "name": name, "target": 50, "window_seconds": (90 * 24 * time.Hour).Seconds()}
			if g == "" && name == api.ServiceObjective {
				stored["latency_seconds"] = latencyFor(requests, nil).Seconds()
			} else if g == "" {
				stored["latency_seconds"] = latencyFor(requests, busiest).Seconds()
			}
			_, err := state.PutJSON(w.t.Context(), w.manager.state, "objectives/"+string(g)+"/"+url.PathEscape(name), stored)
			w.check(err)
		}
	}
}

// spendsBudget reports whether a request of the log spends budget. The simulated stock gateway has no proxy layer,
// which would report its incomplete responses.
func spendsBudget(k tally.Key) bool {
	return k.Status >= http.StatusInternalServerError || ofNodes(k) && k.Status == http.StatusOK && k.Reason != ""
}

// isJudged leaves out the rejections. No backend of the scenarios responds with a 4xx.
func isJudged(k tally.Key) bool { return k.Status == http.StatusOK || spendsBudget(k) }

// verdictsOf returns what the log says of an objective.
func (c *comparison) verdictsOf(id api.ObjectiveID, latency time.Duration) (want api.ObjectiveCounts) {
	for _, g := range c.gateways {
		for _, e := range g.log {
			isSelected := id.Name == api.ServiceObjective || id.Name == e.Method+" "+e.Route
			if e.Backend != "" || e.Group != id.Group || !isSelected || !isJudged(e.Key) {
				continue
			}
			want.Requests++
			if spendsBudget(e.Key) {
				want.Failed++
			} else if latency > 0 && e.took > latency {
				want.Slow++
			}
		}
	}
	return want
}

func (c *comparison) availabilityIn(p period) []api.Availability {
	return get[api.List[api.Availability]](c.manager, "/v1/availability?since=%s&until=%s", p.since.UTC().Format(time.RFC3339), p.until.UTC().Format(time.RFC3339)).Items
}

func (c *comparison) availability() {
	for _, p := range c.somePeriods() {
		requests, failed := counts{}, counts{}
		for _, a := range c.availabilityIn(p) {
			requests[tally.Key{Group: a.Group}] = float64(a.Requests)
			failed[tally.Key{Group: a.Group}] = float64(a.Failed)
		}
		c.compare("requests", question{by: "group", only: isJudged}, p, requests)
		c.compare("failed requests", question{by: "group", only: spendsBudget}, p, failed)
	}
	for _, a := range c.availabilityIn(period{c.begin, c.begin.Add(length)}) {
		// An export stands for the interval before it, and its time is kept to the step.
		got, want := time.Duration(a.Unreported)*time.Second, c.silenceOf(a.Group)
		if float64(got) < want.least || float64(got) > want.most {
			c.differs("group %q: got %v without reports; want %v to %v", a.Group, got, time.Duration(want.least), time.Duration(want.most))
		}
		var charged uint64
		for _, e := range a.Incidents {
			charged += e.Bad
		}
		if a.Group == fleet.Group && (charged == 0 || charged > a.Failed) {
			c.differs("got incidents with %d of %d failed requests; want the outage", charged, a.Failed)
		}
	}
}

// silenceOf returns for how many nanoseconds the manager has run, and got no export of a group. An export that makes up
// for its absence can make up for the time around that too.
func (c *comparison) silenceOf(group binnacle.Group) (silence bounds) {
	const ignored = 30 * time.Second

	interval := step
	if group == "" {
		interval = c.stockInterval
	}
	var exports []time.Time
	for _, g := range c.gateways {
		if g.link.origin.Group == group {
			exports = append(exports, g.link.exports...)
		}
	}
	slices.SortFunc(exports, time.Time.Compare)
	for i := 1; i < len(exports); i++ {
		uncovered := exports[i].Sub(exports[i-1]) - interval
		away := timerange.Earlier(exports[i], c.begin.Add(c.downAt+c.downtime)).Sub(timerange.Later(exports[i-1], c.begin.Add(c.downAt)))
		if away > 0 {
			silence.most += float64(max(exports[i].Sub(exports[i-1])-away, 0) + step)
			continue
		}
		if uncovered > ignored+step {
			silence.least += float64(uncovered - step)
		}
		if uncovered > ignored-step {
			silence.most += float64(uncovered + step)
		}
	}
	return silence
}

// budgets compares the objectives that the manager has followed, and those that it reads anew.
func (c *comparison) budgets() {
	live := get[api.List[api.Objective]](c.manager, "/v1/objectives").Items
	ofRange := get[api.List[api.PeriodBudget]](c.manager, "/v1/objectives/period?since=90d").Items
	if len(live) != 4 || len(ofRange) != 4 {
		c.differs("got %d objectives, and %d of a range; want 4", len(live), len(ofRange))
		return
	}
	for i, o := range live {
		want := c.verdictsOf(o.ObjectiveID, time.Duration(o.Latency*float64(time.Second)))
		if o.ObjectiveCounts != want || ofRange[i].ObjectiveCounts != want || want.Bad() == 0 {
			c.differs("%v: got %+v, and %+v of a range; want %+v", o.ObjectiveID, o.ObjectiveCounts, ofRange[i].ObjectiveCounts, want)
		}
	}
}

// peaks wants the busiest minute to have its requests, and no other minute to have more.
func (c *comparison) peaks() {
	q := question{by: "group"}
	list := get[api.TrafficPeaks](c.manager, "/v1/traffic/peaks?since=%s", c.whole.since.UTC().Format(time.RFC3339))
	if len(list.Peaks) != 2 {
		c.differs("got the peaks %+v; want one for each group", list.Peaks)
	}
	for _, peak := range list.Peaks {
		series, n := tally.Key{Group: peak.Group}, float64(peak.Requests)
		right := q.answer(c.log, period{peak.Time, peak.Time.Add(time.Minute)})[series]
		if n < right.least-c.misplaced || n > right.most+c.misplaced {
			c.differs("group %q: got %v requests from %v on; want %v to %v", peak.Group, n, peak.Time, right.least, right.most)
		}
		for since := c.begin.Truncate(time.Minute); since.Before(c.whole.until); since = since.Add(time.Minute) {
			if other := q.answer(c.log, period{since, since.Add(time.Minute)})[series]; other.least > n+c.misplaced {
				c.differs("group %q: got a peak of %v requests; the minute from %v on has %v", peak.Group, n, since, other.least)
			}
		}
	}
}

// thinned compares the totals again when only hours are kept of the run, and when only days are.
func (c *comparison) thinned() {
	const day = 24 * time.Hour

	if !c.thins {
		return
	}
	run := period{c.begin.Truncate(day), c.begin.Truncate(day).Add(2 * day)}
	for _, resolution := range []time.Duration{time.Hour, day} {
		time.Sleep(5 * time.Minute) // The store finishes its hours and days.
		c.manager.stop()
		time.Sleep(34 * day)
		c.manager.start()
		time.Sleep(time.Minute)
		if got := c.manager.pipeline.Metrics.Traffic().Resolution(c.begin); got != resolution {
			c.differs("got steps of %v; want %v", got, resolution)
		}
		c.budgets()
		list := c.availabilityIn(run)
		if len(list) != 2 {
			c.differs("in steps of %v: got %+v; want both groups", resolution, list)
		}
		for _, a := range list {
			got := api.ObjectiveCounts{Requests: a.Requests, Failed: a.Failed}
			want := c.verdictsOf(api.ObjectiveID{Group: a.Group, Name: api.ServiceObjective}, 0)
			if got != want || a.Caveats.UTCDays != (resolution == day) {
				c.differs("group %q in steps of %v: got %+v with %+v; want %+v", a.Group, resolution, got, a.Caveats, want)
			}
		}
	}
}
