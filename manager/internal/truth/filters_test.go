package truth

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/testing/fleet"
)

// wholeTraffic asks for the whole run.
func (c *comparison) wholeTraffic(params string) api.TrafficList {
	return get[api.TrafficList](c.manager, "/v1/traffic?since=%s&until=%s&%s", c.whole.since.UTC().Format(time.RFC3339), c.whole.until.UTC().Format(time.RFC3339), params)
}

// filters compares each kind of filter with a condition on the log.
func (c *comparison) filters() {
	a, b := c.gateways[0].id, c.gateways[1].id
	log := c.gateways[0].log
	call := log[slices.IndexFunc(log, func(e entry) bool { return e.Backend != "" })]
	path := strings.Replace(call.Route, "{id}", "7", 1)
	prefix := strings.TrimSuffix(call.Route, "{id}")
	isRoute := func(k tally.Key) bool { return k.Route == call.Route }
	for params, q := range map[string]question{
		fmt.Sprintf("node=%s&node=%s", a, b):  {by: "endpoint", only: func(k tally.Key) bool { return k.Node == a || k.Node == b }},
		"not_node=" + string(a):               {by: "cluster", only: func(k tally.Key) bool { return k.Node != a }},
		"not_group=" + string(fleet.Group):    {by: "node", only: func(k tally.Key) bool { return !ofNodes(k) }},
		"not_revision=1":                      {by: "cluster", only: func(k tally.Key) bool { return k.Revision != 1 }},
		"not_method=GET":                      {by: "node", only: func(k tally.Key) bool { return k.Method != "GET" }},
		"route=" + path:                       {by: "node", only: isRoute},
		"route=" + prefix + "*":               {by: "backend", calls: true, only: isRoute},
		"not_route_prefix=" + prefix:          {by: "cluster", only: func(k tally.Key) bool { return !isRoute(k) }},
		"not_backend=" + string(call.Backend): {by: "node", calls: true, only: func(k tally.Key) bool { return k.Backend != call.Backend }},
		"route_prefix=/v1/&not_route=" + call.Method + "+" + path: {
			by: "endpoint", only: func(k tally.Key) bool { return k.Route != "" && !isRoute(k) },
		},
		"status=4xx&status=5xx&not_status=404": {
			by: "endpoint", only: func(k tally.Key) bool { return k.Status >= 400 && k.Status != 404 },
		},
		"group=default&not_reason=backend_status": {
			by: "node", only: func(k tally.Key) bool { return ofNodes(k) && k.Reason != reason.BackendStatus },
		},
	} {
		list := c.wholeTraffic("by=" + q.by + "&" + params)
		c.compare(params, q, c.whole, countsOfRows(list.Rows))
		if slices.ContainsFunc(list.Notices, func(n api.QueryNotice) bool { return n.Kind != api.NoticeInterpreted }) {
			c.differs("%s: got %v; want all values known", params, list.Notices)
		}
	}
}

// top wants the largest keys of the log, and all others in the rest, in each step.
func (c *comparison) top() {
	const top = 2
	for _, q := range []question{{by: "node,endpoint"}, {by: "backend", calls: true}} {
		params := fmt.Sprintf("by=%s&top=%d&step=10s", q.by, top)
		list := c.wholeTraffic(params)
		totals := q.answer(c.log, c.whole)
		kept, rest := countsByStep{}, countsByStep{}
		isKept := map[tally.Key]bool{}
		smallest := math.Inf(1)
		for _, row := range list.Rows {
			key, to := keyOfRow(row), rest
			if !row.Rest {
				to = kept
				isKept[key] = true
				smallest = min(smallest, totals[key].most)
			}
			to.add(row.Time.Add(step), key, float64(row.Requests))
		}
		c.compareSteps(params, question{by: q.by, calls: q.calls, only: func(k tally.Key) bool { return isKept[q.seriesOf(k)] }}, kept)
		c.compareSteps(params+", the rest", question{calls: q.calls, only: func(k tally.Key) bool { return !isKept[q.seriesOf(k)] }}, rest)
		if len(isKept) != top || list.RestKeys != len(totals)-top {
			c.differs("%s: got %d keys and %d in the rest; want %d of %d", params, len(isKept), list.RestKeys, top, len(totals))
		}
		for key, n := range totals {
			if !isKept[key] && n.least > smallest {
				c.differs("%s: %v is in the rest with %v requests, and a kept key has %v", params, key, n.least, smallest)
			}
		}
	}
}
