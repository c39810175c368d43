package truth

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// A probe holds what the readers of the present have answered at one moment. It is compared after
// the run, when the log has the times of all exports.
type probe struct {
	at     time.Time
	window time.Duration
	// behind is for how long the manager had lacked an export, or 0.
	behind time.Duration
	// incomplete says that the manager has said so of some gateway.
	incomplete bool
	// recent is the last minute of /v1/traffic.
	recent api.TrafficList
	// hour is its last hour, which waits for no gateway.
	hour api.TrafficList
	// reported has the end of that minute for each gateway alone.
	reported map[binnacle.NodeID]time.Time
	activity map[string][]api.ActivityRow // by its grouping
	nodes    []api.Node
}

// scheduleProbes asks once a step, for each window in turn. It begins when the stock gateway has
// made its first export with requests.
func (w *world) scheduleProbes() {
	turn := 0
	for after := w.stockInterval + step; after < length; after += step {
		window := w.windows[turn%len(w.windows)]
		turn++
		// Readers share live activity for two seconds, so a probe must ask before the status does.
		offset := time.Duration(1+w.rng.IntN(8)/2)*2*time.Second + time.Millisecond
		w.at(after.Truncate(step)+offset, func(w *world) { w.probe(window) })
	}
}

func (w *world) probe(window time.Duration) {
	if !w.manager.running {
		return
	}
	p := probe{at: time.Now(), window: window, reported: map[binnacle.NodeID]time.Time{}, activity: map[string][]api.ActivityRow{}}
	p.recent = get[api.TrafficList](w.manager, "/v1/traffic?by=node&since=1m")
	p.hour = get[api.TrafficList](w.manager, "/v1/traffic?by=node&since=1h")
	for _, g := range w.gateways {
		p.behind = max(p.behind, g.link.behind())
		own := get[api.TrafficList](w.manager, "/v1/traffic?node=%s&since=1m", g.id)
		p.reported[g.id] = own.Until
		p.incomplete = p.incomplete || lacksExports(own)
	}
	for _, by := range []string{"cluster", "group", "node", "revision", "endpoint", "backend", "node,backend"} {
		list := get[api.ActivityList](w.manager, "/v1/activity?by=%s&window=%v", by, window.Seconds())
		// The matrix of an hour is computed once a minute, and its time says so.
		if id := fmt.Sprint(by, window, list.Time); !w.listed[id] {
			w.listed[id] = true
			p.activity[by] = list.Rows
		}
	}
	p.nodes = get[struct{ Items []api.Node }](w.manager, "/v1/nodes?window=%v", window.Seconds()).Items
	w.checkStatus(&p)
	w.probes = append(w.probes, p)
}

// lacksExports reports whether an answer says so.
func lacksExports(list api.TrafficList) bool {
	return !list.IncompleteSince.IsZero() || !list.ReportedUntil.IsZero()
}

// isWhole reports whether the manager had all exports, and did not say otherwise.
func (p *probe) isWhole() bool { return p.behind == 0 && !p.incomplete }

// recentTraffic wants the last minute to be recent, and to equal the log or to say what it lacks.
func (c *comparison) recentTraffic() {
	// A gateway is waited for during one and a half intervals, and ranges have whole steps. Until
	// its interval is known, that is taken to be a minute.
	maxAge := max(c.stockInterval, time.Minute)*3/2 + step
	if lost := c.downtime + c.refusal; lost > 0 { // An export can be lost meanwhile.
		maxAge += lost + c.stockInterval
	}
	var whole, caughtUp int
	for _, p := range c.probes {
		if p.behind == 0 {
			caughtUp++
		}
		if age := p.at.Sub(p.recent.Until); age > maxAge+p.behind {
			c.differs("the last minute ended %v before %v; want at most %v", age, p.at, maxAge)
		}
		for _, list := range []api.TrafficList{p.recent, p.hour} {
			isStop := func(g api.UsageGap) bool { return g.Cause == api.GapStopped && !g.Until.Before(list.Until) }
			namesSilence := c.cutsOffStock && slices.ContainsFunc(list.Gaps, isStop)
			if !lacksExports(list) && !namesSilence {
				whole++
				c.compare(fmt.Sprint("the answer of ", p.at), question{by: "node"}, period{list.Since, list.Until}, countsOfRows(list.Rows))
			}
		}
	}
	// An answer stays marked for a few steps after a trouble, and some runs have hardly any other time.
	const enoughProbes = 10
	if caughtUp >= enoughProbes && whole < caughtUp/2 {
		c.differs("only %d answers were whole, although the manager had all exports at %d probes", whole, caughtUp)
	}
}

func (c *comparison) activity() {
	for _, p := range c.probes {
		for by, rows := range p.activity {
			c.compareWindow(p, by, rows)
		}
	}
}

func (c *comparison) nodeList() {
	for _, p := range c.probes {
		var rows []api.ActivityRow
		for _, n := range p.nodes {
			rows = append(rows, api.ActivityRow{Node: n.ID, Activity: n.Activity})
		}
		c.compareWindow(p, "node", rows)
	}
	totals := counts{}
	for _, n := range get[struct{ Items []api.Node }](c.manager, "/v1/nodes?window=3600").Items {
		if n.Activity != nil {
			totals[tally.Key{Node: n.ID}] = float64(n.Activity.RequestsTotal)
		}
	}
	if c.stockRoute.past != noPast { // A total has no range, so it includes the requests without a time.
		for _, g := range c.stocks {
			totals[tally.Key{Node: g.id}] -= pastRequests
		}
	}
	c.compare("requests_total", question{by: "node"}, c.whole, totals)
}

// compareWindow compares rows of live activity. The window of a row must end where /v1/traffic ends
// for the same gateways: for its node, for its group, or for all.
func (c *comparison) compareWindow(p probe, by string, rows []api.ActivityRow) {
	if !p.isWhole() {
		return
	}
	what := fmt.Sprintf("by=%s&window=%v at %v", by, p.window, p.at)
	q := question{by: by + ",outcome", calls: strings.Contains(by, "backend")}
	scopeOf := func(k tally.Key) tally.Key { return q.seriesOf(tally.Key{Group: k.Group, Node: k.Node}) }
	ends := map[tally.Key]time.Time{}
	for _, g := range c.gateways {
		scope := scopeOf(tally.Key{Group: g.link.origin.Group, Node: g.id})
		if end, known := ends[scope]; !known || p.reported[g.id].Before(end) {
			ends[scope] = p.reported[g.id]
		}
	}
	for scope, end := range ends {
		window := period{end.Add(-p.window), end}
		got := counts{}
		for _, row := range rows {
			series := tally.Key{Group: row.Group, Node: row.Node, Backend: row.Backend, Method: row.Method, Route: row.Route}
			if row.Revision != nil {
				series.Revision = *row.Revision
			}
			if row.Activity != nil && scopeOf(series) == scope {
				got.addOutcomes(series, row.Activity)
				c.compareRate(what, window, row.Activity)
			}
		}
		q.only = func(k tally.Key) bool {
			hasRow := by != "revision" || ofNodes(k)
			return hasRow && scopeOf(k) == scope
		}
		c.compare(what, q, window, got)
	}
}

func (all counts) addOutcomes(series tally.Key, a *api.Activity) {
	for outcome, n := range map[binnacle.Outcome]uint64{
		binnacle.OK:          a.Requests - a.Errors - a.ClientErrors,
		binnacle.ClientError: a.ClientErrors,
		binnacle.Error:       a.Errors,
	} {
		series.Outcome = outcome
		all[series] = float64(n)
	}
}

// compareRate wants a rate over the window. In a young fleet, it begins between the start of the
// first gateway and the first request.
func (c *comparison) compareRate(what string, window period, a *api.Activity) {
	if a.Requests == 0 && a.RequestsPerSecond == 0 {
		return
	}
	whole := window.until.Sub(window.since)
	shortest := min(whole, window.until.Sub(c.begin.Add(step)))
	longest := min(whole, window.until.Sub(c.gateways[0].link.exports[0]))
	got := time.Duration(float64(a.Requests) / a.RequestsPerSecond * float64(time.Second)).Round(time.Millisecond)
	if got < shortest || got > longest {
		c.differs("%s: got a rate over %v; want one over %v to %v", what, got, shortest, longest)
	}
}
