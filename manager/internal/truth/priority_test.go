package truth

import (
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// This file checks that counts come before spans, and that the status says when they do not come.

// priorities wants counts to be on time while only spans are in their way, and all spans to arrive in the end.
func (c *comparison) priorities() {
	for _, p := range c.probes {
		if c.maxBehind != 0 && !c.holdsCounts && p.behind > c.maxBehind {
			c.differs("at %v the manager had lacked an export for %v; want at most %v", p.at, p.behind, c.maxBehind)
		}
	}
	// A request of each node can arrive before the manager has measured its disk again.
	if n := c.manager.spansOnLowDisk.Load(); n > nodeCount {
		c.differs("the manager has accepted %d requests with spans while its disk had room only for counts", n)
	}
	for _, g := range c.gateways[:nodeCount] {
		made, stored := g.link.agent.madeSpans.Load(), g.link.agent.storedSpans.Load()
		if stored != made || (made > 0) != c.hasSpans {
			c.differs("%s has made %d spans, and the manager has stored %d", g.id, made, stored)
		}
	}
}

// checkStatus wants a line about late counts if a node has been unheard for long, and none if no export is lacking.
func (w *world) checkStatus(p *probe) {
	lines := w.statusLines(p.nodes)
	namesDelay := slices.ContainsFunc(lines, func(t api.Trouble) bool { return strings.HasPrefix(t.Key, "counts/") })
	isUnheard := slices.ContainsFunc(w.gateways[:nodeCount], func(g *gateway) bool {
		return time.Since(time.Unix(0, g.link.agent.delivered.Load())) > 3*step
	})
	if (isUnheard && !namesDelay) || (namesDelay && p.behind == 0) {
		w.manager.noteFault("at %v the manager had lacked an export for %v, and the status had %v", p.at, p.behind, lines)
	}
}

func (w *world) statusLines(listed []api.Node) []api.Trouble {
	nodes := slices.Clone(listed)
	for i := range nodes {
		if nodes[i].Managed { // Nobody polls for them.
			nodes[i].State = api.Alive
			nodes[i].StateSince = time.Now() // Having just returned is no evidence of health.
		}
	}
	return w.manager.pipeline.Attention(nodes)
}

// expectOutageIsSeen runs at the end of the outage.
func (w *world) expectOutageIsSeen() {
	if w.hidesOutage {
		return
	}
	rows := get[api.ActivityList](w.manager, "/v1/activity?by=group&window=60").Rows
	if !slices.ContainsFunc(rows, func(r api.ActivityRow) bool { return r.Group != "" && r.Activity.Errors > 0 }) {
		w.manager.noteFault("live activity has no failure of the outage")
	}
	if !slices.ContainsFunc(w.manager.incidents.Current(), func(in api.Incident) bool { return in.Kind != api.IncidentNoTraffic }) {
		w.manager.noteFault("no incident tells of the outage")
	}
}
