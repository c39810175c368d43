package pipeline

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// lastingDelay is how long counts may be late before their line becomes a warning, and so an alert. Until then
// the line only keeps the summary from claiming health.
const lastingDelay = time.Minute

// Attention returns the lines about late counts, and about the telemetry that gives way to them.
func (p *Pipeline) Attention(nodes []api.Node) []api.Trouble {
	now := time.Now()
	var lines []api.Trouble
	for group, late := range p.lateGateways(nodes, now) {
		lines = append(lines, p.delayLine(group, late, now))
	}
	if p.Receiver.IsOverloaded() {
		lines = append(lines, api.Trouble{
			Key: "telemetry/overload", Severity: api.Warning, Subject: "The manager", Link: "/managers",
			Text: "is overloaded, and sheds spans so that counts come first: give it more CPU time or a faster disk, or sample fewer traces",
		})
	}
	if refused := p.refusedForSpace(); refused != "" {
		lines = append(lines, api.Trouble{
			Key: "telemetry/disk", Severity: api.Warning, Subject: "The manager", Link: "/managers",
			Text: "refuses " + refused + ", because the rest of its disk is kept for counts: free some space",
		})
	}
	if now.Sub(p.Traces.Shortened()) < shortenedFor {
		lines = append(lines, api.Trouble{
			Key: "telemetry/traces-shortened", Severity: api.Warning, Subject: "The manager", Link: "/managers",
			Text: "deletes its oldest traces early, because its disk is almost full: free some space, or set --traces-max-bytes",
		})
	}
	return lines
}

// shortenedFor is how long the status tells of traces that were deleted early. On a small disk an hour goes each hour.
const shortenedFor = 3 * time.Hour

// refusedForSpace names what a disk refuses that still takes counts, or returns "".
func (p *Pipeline) refusedForSpace() string {
	if p.Metrics.ReadOnly() {
		return ""
	}
	var refused []string
	if p.disk.traces.isLow() {
		refused = append(refused, "spans")
	}
	if p.disk.metrics.isLow() {
		refused = append(refused, "the metrics of other services")
	}
	return strings.Join(refused, " and ")
}

// A lateGateway may be running, and its counts lack more than three of its intervals.
type lateGateway struct {
	node *api.Node
	tally.Delivery
	// refusal is why its exports do not arrive, or nil.
	refusal *api.RefusedSender
	// hasLeft says that it may have stopped, while others of its group report.
	hasLeft bool
}

func (g *lateGateway) isSilent(now time.Time) bool { return now.Sub(g.Heard) > g.LateAfter }

// lacksOnlySpool reports whether its newest counts are fresh.
func (g *lateGateway) lacksOnlySpool(now time.Time) bool { return now.Sub(g.Newest) <= g.LateAfter }

// mayHaveStopped reports whether nothing shows that it still runs.
func (g *lateGateway) mayHaveStopped(now time.Time) bool {
	return !g.node.Managed && g.isSilent(now) && g.refusal == nil
}

// isMissed reports whether the status names a gateway that is late.
func (g *lateGateway) isMissed(now time.Time, othersReport bool) bool {
	isAlive := g.node.State == api.Alive
	switch {
	case g.node.Managed || !othersReport: // A node that is down has its own line, and a silent group has an incident.
		return isAlive
	case g.mayHaveStopped(now): // A replica that has been replaced leaves the list before it is down.
		return !isAlive && now.Sub(g.Heard) <= tally.MaxDelay
	}
	return true
}

// lateGateways returns those among some gateways by group.
func (p *Pipeline) lateGateways(nodes []api.Node, now time.Time) map[binnacle.Group][]lateGateway {
	deliveries := map[binnacle.NodeID]tally.Delivery{}
	for _, d := range p.Metrics.Traffic().Deliveries() {
		deliveries[d.Node] = d
	}
	var all []lateGateway
	hasFresh := map[binnacle.Group]bool{}
	for i := range nodes {
		n := &nodes[i]
		d, isKnown := deliveries[n.ID]
		if !isKnown {
			d = tally.Delivery{Newest: p.reachableSince(n), LateAfter: tally.LateAfter(0, n.Managed)}
		}
		isFresh := now.Sub(d.Newest) <= d.LateAfter
		if isFresh && n.State == api.Alive {
			hasFresh[n.Group] = true
		}
		if !isFresh || !d.SpooledSince.IsZero() {
			all = append(all, lateGateway{node: n, Delivery: d, refusal: p.Senders.RefusalOf(n.ID)})
		}
	}
	late := map[binnacle.Group][]lateGateway{}
	for _, g := range all {
		if group := g.node.Group; g.isMissed(now, hasFresh[group]) {
			g.hasLeft = hasFresh[group] && g.mayHaveStopped(now)
			late[group] = append(late[group], g)
		}
	}
	return late
}

// reachableSince returns the time from which a gateway could have delivered exports.
func (p *Pipeline) reachableSince(n *api.Node) time.Time {
	if n.Managed && n.StateSince.After(p.opened) {
		return n.StateSince
	}
	return p.opened
}

// isLasting reports whether a gateway that runs has been late for long.
func (p *Pipeline) isLasting(g *lateGateway, now time.Time) bool {
	if g.node.State != api.Alive && g.refusal == nil {
		return false
	}
	delay := min(now.Sub(g.Newest), now.Sub(p.reachableSince(g.node)))
	return delay > g.LateAfter+lastingDelay
}

// delayLine says how old the counts of a group are, and why.
func (p *Pipeline) delayLine(group binnacle.Group, late []lateGateway, now time.Time) api.Trouble {
	slices.SortFunc(late, func(a, b lateGateway) int { return a.Newest.Compare(b.Newest) })
	lasting := slices.IndexFunc(late, func(g lateGateway) bool { return p.isLasting(&g, now) })
	worst := &late[max(lasting, 0)]
	who := binnacle.Line(cmp.Or(worst.node.Name, string(worst.node.ID)))
	if len(late) > 1 {
		who += " and " + words.Plural(len(late)-1, "other gateway")
	}
	// The summary names late counts. Replicas that leave while others report are no reason to doubt the counts.
	kind := "/left"
	if slices.ContainsFunc(late, func(g lateGateway) bool { return !g.hasLeft }) {
		kind = "/late"
	}
	line := api.Trouble{
		Key: "counts/" + cmp.Or(string(group), "unmanaged") + kind, Severity: api.Info, Group: group, Link: "/senders",
		Subject: "The counts of " + who,
		Text:    p.describeDelay(worst, now),
	}
	if lasting >= 0 && !p.hasSilenceIncident(group) {
		line.Severity = api.Warning
	}
	return line
}

func (p *Pipeline) describeDelay(g *lateGateway, now time.Time) string {
	if g.lacksOnlySpool(now) {
		return fmt.Sprintf("lack a time that began over %s ago, because a spool is still due, so its failures are not known", roughly(now.Sub(g.SpooledSince)))
	}
	return fmt.Sprintf("are over %s old, because %s, so newer failures are not known", roughly(now.Sub(g.Newest)), p.causeOfDelay(g, now))
}

// roughly rounds an age down. The text of a line is a label of its alert, so it should seldom change.
func roughly(age time.Duration) string {
	switch {
	case age < time.Minute:
		return "30 seconds"
	case age < time.Hour:
		return words.Plural(int(age/time.Minute), "minute")
	}
	return words.Plural(int(age/time.Hour), "hour")
}

func (p *Pipeline) causeOfDelay(g *lateGateway, now time.Time) string {
	switch {
	case p.Metrics.ReadOnly():
		return "the manager cannot write to its disk"
	case p.Receiver.IsOverloaded():
		return "the manager is overloaded"
	case g.refusal != nil:
		return "the manager refuses the exports (" + strings.ReplaceAll(g.refusal.Reason, "_", " ") + ")"
	case !g.isSilent(now):
		return "the manager or the network is too slow for the exports"
	case g.Heard.Before(p.opened):
		return "no export has arrived since the manager started"
	case g.node.State != api.Alive:
		return "the gateway has stopped or is cut off"
	}
	return "no exports arrive"
}

// SpreadOf returns the longest interval of a group's unmanaged gateways, over which the store spreads each of their
// exports. Nodes export at the end of each step.
func (p *Pipeline) SpreadOf(g binnacle.Group) (spread time.Duration) {
	store := p.Metrics.Traffic()
	for _, d := range store.Deliveries() {
		if d.Group == g && !d.Managed {
			spread = max(spread, store.Interval(d.Node), tally.Step)
		}
	}
	return spread
}
