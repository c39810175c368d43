package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

const (
	// slowApply is for how long a node may run another revision than it should
	// before that is news.
	slowApply = 30 * time.Second
	// heard is within what a node that polls is heard of.
	heard = time.Minute
	// failedFor is for how long a failed rollout needs attention, unless another one
	// of its group follows.
	failedFor = 24 * time.Hour
	// blamed is for how long after its end a failed rollout stands for the incidents that it caused.
	blamed = 2 * time.Minute
)

// Seen is what is judged: the cluster of one moment.
type Seen struct {
	Now time.Time
	// Started is when the manager started.
	Started time.Time
	Nodes   []api.Node
	// Rollouts are all that are known, newest last.
	Rollouts []api.Rollout
	License  api.LicenseSummary
	// Managers is what the managers say is wrong with themselves, such as a limit that is near.
	Managers []api.Trouble
	// CutOff is since when this manager has been cut off from its group, or zero.
	CutOff  time.Time
	Alerts  api.Alerts
	Remotes []api.Remote
	// Incidents are those of the traffic that last, or have ended in the last minutes.
	Incidents []api.Incident
	// Senders are those that are not nodes. Refused has the newest first.
	Senders []api.Sender
	Refused []api.RefusedSender

	// NameOf returns what people call the service of a group. SilencedUntil returns the end of the silences that
	// hold back any outage of a group, or zero. Only Services uses them, and each may be nil.
	NameOf        func(binnacle.Group) string
	SilencedUntil func(binnacle.Group) time.Time
	// SpentBudgets returns the names of the objectives of a group that are missed. It may be nil.
	SpentBudgets func(binnacle.Group) []string
	// AwaitsCounts reports whether a group has had no counts up to some time. It may be nil.
	AwaitsCounts func(binnacle.Group, time.Time) bool
	// MarkCounts has how many marks of endpoints each group has.
	MarkCounts map[binnacle.Group]int
	// StoresNothing says that the manager cannot write counts to its disk. Only Services uses it.
	StoresNothing bool
}

// Troubles lists what needs attention, the worst first: nodes that serve nothing and rollouts that failed, because
// much of the rest follows from them, then outages, then what is oldest.
func Troubles(s *Seen) []api.Trouble { return troublesOf(list(s)) }

// A line is an entry of the one list of what is wrong. The summary and the history show its Trouble, and
// WriteMetrics gives it to the alert rules.
type line struct {
	api.Trouble
	// gauge is the series that the line's own rule reads, if that comes from the list.
	gauge string
	// followsRollout is set if the alert of a rollout tells of it.
	followsRollout bool
}

func list(s *Seen) (lines []line) {
	add := func(troubles []api.Trouble) {
		for _, t := range troubles {
			lines = append(lines, line{Trouble: t})
		}
	}
	rollouts := latestRollouts(s)
	for i := range rollouts {
		lines = append(lines, rolloutLine(&rollouts[i], s.Incidents))
	}
	add(incidentTroubles(s, rollouts))
	for i := range s.Nodes {
		lines = append(lines, nodeLines(&s.Nodes[i], s, rollouts)...)
	}
	add(licenseTroubles(&s.License, s.Now))
	add(s.Managers)
	add(remoteTroubles(s))
	add(alertTroubles(s, troublesOf(lines)))
	for i, l := range lines {
		lines[i].OfService = l.OfService || services.OfProblem(l.Key, l.Group) != nil
	}
	slices.SortFunc(lines, func(a, b line) int { return compare(a.Trouble, b.Trouble) })
	return lines
}

func troublesOf(lines []line) []api.Trouble {
	troubles := make([]api.Trouble, len(lines))
	for i := range lines {
		troubles[i] = lines[i].Trouble
	}
	return troubles
}

func compare(a, b api.Trouble) int {
	since := compareSince(a.Since, b.Since)
	if rank(a) == rankOutage { // the summary names only two, and a new outage must be among them
		since = -since
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), since, strings.Compare(a.Key, b.Key))
}

// rankOutage is the rank of critical incidents in the traffic.
const rankOutage = 1

func rank(t api.Trouble) int {
	switch {
	case isUnavailable(&t):
		return -1
	case t.Severity == api.Critical && strings.HasPrefix(t.Key, rolloutKey):
		return 0
	case t.Severity == api.Critical && t.Incident != nil:
		return rankOutage
	case t.Severity == api.Critical:
		return 2
	case t.Severity == api.Warning:
		return 3
	}
	return 4
}

// compareSince puts what has no known beginning last.
func compareSince(a, b time.Time) int {
	if a.IsZero() != b.IsZero() {
		if a.IsZero() {
			return 1
		}
		return -1
	}
	return a.Compare(b)
}

// How keys begin.
const (
	nodeKey    = "node/"
	rolloutKey = "rollout/"
)

func nameOf(n *api.Node) string { return cmp.Or(n.Name, string(n.ID)) }

func condition(n *api.Node, kind string) *api.Condition {
	if i := slices.IndexFunc(n.Conditions, func(c api.Condition) bool { return c.Kind == kind }); i >= 0 {
		return &n.Conditions[i]
	}
	return nil
}

// conditionWords say what the conditions of a node mean to a reader.
var conditionWords = map[string]struct {
	severity api.Severity
	words    string
}{
	api.CondDraining:           {api.Info, "is drained"},
	api.CondFlapping:           {api.Warning, "is flapping"},
	api.CondGossipConflict:     {api.Critical, "shares its identity with another process"},
	api.CondIdentityConflict:   {api.Critical, "runs on two machines with one identity"},
	api.CondUDPBlocked:         {api.Warning, "receives no UDP gossip"},
	api.CondLeaseEnded:         {api.Critical, "has no valid lease and is limited to the fallback rate"},
	api.CondOverSeats:          {api.Critical, "exceeds the license's seat limit"},
	api.CondNotReady:           {api.Warning, "is not ready"},
	api.CondExempt:             {api.Warning, "runs its revision only by exemption"},
	api.CondTrustsEveryPeer:    {api.Info, "lets clients choose their address"},
	api.CondProxyNotListed:     {api.Warning, "takes a proxy for its clients"},
	api.CondRevisionKept:       {api.Warning, "keeps a revision that the manager does not have"},
	api.CondStateUnsaved:       {api.Warning, "has been unable to write to its state folder"},
	api.CondNotPolling:         {api.Critical, "serves, but has not polled"},
	api.CondStranded:           {api.Warning, "may be serving, but gets no revocations"},
	api.CondRevocationsUnsaved: {api.Warning, "has been unable to save revocations"},
}

const notSinceStart = "has not reported since the manager started"

// predatesManager reports whether the silence of an unmanaged gateway began before the manager's start. It may have been
// sending all that time.
func (s *Seen) predatesManager(n *api.Node) bool {
	return !n.Managed && n.State != api.Alive && n.StateSince.Before(s.Started)
}

func hasAliveNode(s *Seen, g binnacle.Group) bool {
	return slices.ContainsFunc(s.Nodes, func(n api.Node) bool { return n.Group == g && n.State == api.Alive })
}

func nodeLines(n *api.Node, s *Seen, rollouts []api.Rollout) (out []line) {
	add := func(what string, severity api.Severity, since time.Time, text, cause string) {
		if cause = ended(cause); cause != "" {
			text += ": " + cause
		}
		out = append(out, line{Trouble: api.Trouble{
			Key: nodeKey + string(n.ID) + "/" + what, Severity: severity, Subject: nameOf(n), Text: text, Link: link("nodes", string(n.ID)), Group: n.Group, Since: since,
		}})
	}
	switch {
	case s.predatesManager(n):
		add("state", api.Info, n.StateSince, "is unmanaged and "+notSinceStart, "")
	case !n.Managed && n.State != api.Alive: // replicas come and go, and a silent group has an incident
		add("state", api.Info, n.StateSince, "is unmanaged and has stopped sending telemetry", "")
	case condition(n, api.CondNotPolling) != nil && n.State != api.Down: // said below
	case n.ShortLived && (n.State == api.Suspect || n.State == api.Unreachable) && hasAliveNode(s, n.Group):
		add("state", api.Info, n.StateSince, "is short-lived and is not responding", n.StateCause)
	case n.State == api.Down:
		add("state", api.Critical, n.StateSince, "is down", n.StateCause)
		out[len(out)-1].gauge = ofNode("binnacle_node_down", n)
	case n.State == api.Unreachable:
		add("state", api.Critical, n.StateSince, "is not responding", n.StateCause)
	case n.State == api.Suspect:
		add("state", api.Warning, n.StateSince, "is suspected to be down", n.StateCause)
	}
	if text := tooOld(n); text != "" {
		add("version", api.Warning, time.Time{}, text, "")
	}
	unavailable := condition(n, api.CondUnavailable)
	if unavailable != nil {
		add(api.CondUnavailable, api.Critical, unavailable.Since, unavailableText(n, s), unavailable.Cause)
	}
	for _, c := range n.Conditions {
		if unavailable != nil && (c.Kind == api.CondUnavailable || c.Kind == api.CondNotReady) {
			continue // said above
		}
		if c.Kind == api.CondDrifted {
			continue // said below, with what the node answered
		}
		if c.Kind == api.CondSeriesLimit {
			continue // said once for all nodes, among the limits
		}
		if c.Kind == api.CondDraining && condition(n, api.CondNotReady) != nil {
			continue // it drained itself
		}
		w, ok := conditionWords[c.Kind]
		if !ok {
			w.severity, w.words = api.Warning, strings.ReplaceAll(c.Kind, "_", " ")
		}
		cause := c.Cause
		if c.Kind == api.CondDraining {
			cause = ""
		}
		add(c.Kind, w.severity, c.Since, w.words, cause)
	}
	if l := n.Ledger; l != nil && unavailable == nil && n.State == api.Alive && l.Desired != nil && (l.Applied == nil || l.Applied.SHA256 != l.Desired.SHA256 || l.Applied.Number == 0 && l.Desired.Number != 0) {
		switch {
		case l.Attempted != nil && l.Attempted.Error != "" && l.Attempted.SHA256 == l.Desired.SHA256:
			text, cause := refusalText(l)
			add("revision", api.Critical, l.Attempted.Time, text, cause)
			out[len(out)-1].followsRollout = slices.ContainsFunc(rollouts, func(r api.Rollout) bool { return r.Refused[n.ID] != "" })
		case s.Now.Sub(l.Desired.Time) > slowApply:
			runs := "its own file"
			if l.Applied != nil {
				runs = fmt.Sprintf("revision %d", l.Applied.Number)
			}
			add("revision", api.Warning, l.Desired.Time, fmt.Sprintf("still runs %s instead of revision %d", runs, l.Desired.Number), "")
		}
	}
	return out
}

// latestRollouts returns those under way, and the newest of each group if it failed
// not long ago. A rollout that was aborted before it reached a node hides no failure.
func latestRollouts(s *Seen) (out []api.Rollout) {
	newest := map[binnacle.Group]string{}
	for i := range s.Rollouts {
		if r := &s.Rollouts[i]; r.State != api.RolloutAborted || len(r.Confirmed)+len(r.Refused)+len(r.Pending) > 0 {
			newest[r.Group] = r.ID
		}
	}
	for i := range s.Rollouts {
		r := &s.Rollouts[i]
		// An incident shows for some time after its rollback, also if another rollout has followed.
		explains := takenBack(r, s.Now) && slices.ContainsFunc(s.Incidents, func(in api.Incident) bool { return in.Rollout == r.ID && needsAttention(&in) })
		if !r.State.Ended() || explains || r.State == api.RolloutFailed && newest[r.Group] == r.ID && s.Now.Sub(r.Ended) < failedFor {
			out = append(out, *r)
		}
	}
	return out
}

// underWay says the states of a rollout that has not ended.
var underWay = map[api.RolloutState]string{
	api.RolloutQueued: "is queued", api.RolloutRunning: "is running", api.RolloutPaused: "is paused", api.RolloutRollingBack: "failed and is rolling back",
}

func rolloutLine(r *api.Rollout, incidents []api.Incident) line {
	l := line{Trouble: rolloutTrouble(r, incidents)}
	switch {
	case r.State == api.RolloutFailed || r.State == api.RolloutRollingBack:
		l.gauge = ofGroup(gaugeFailed, r.Group)
	case r.Phase == api.RolloutPhaseAsking:
		l.gauge = ofGroup(gaugeAsking, r.Group)
	}
	return l
}

func rolloutTrouble(r *api.Rollout, incidents []api.Incident) api.Trouble {
	t := api.Trouble{Key: rolloutKey + r.ID, Link: link("rollouts", r.ID), Group: r.Group, Since: r.Started}
	t.Subject = fmt.Sprintf("Rollout of revision %d to %s", r.To, r.Group)
	if r.Strategy == "restart" {
		t.Subject = "Restart of " + string(r.Group)
	}
	reason := ""
	if r.Reason != "" {
		reason = ": " + r.Reason
	}
	if r.State == api.RolloutFailed || r.State == api.RolloutRollingBack {
		reason += harmOf(r, incidents)
	}
	if r.State.Ended() {
		t.Severity, t.Text, t.Since = api.Critical, "failed"+reason, r.Ended
		t.Averted = r.Phase == api.RolloutPhaseAverted
		if t.Averted {
			t.Text = "was stopped and rolled back, because its gate found harm: " + strings.TrimPrefix(reason, ": "+api.GateFailed)
		}
		return t
	}
	step := ""
	if r.Step < len(r.Steps) {
		step = fmt.Sprintf("step %d of %d", r.Step+1, len(r.Steps))
		if at := r.Steps[r.Step]; r.Phase == api.RolloutPhaseAsking && at.Verdict != nil {
			reason = ": " + at.Verdict.Reason
		}
	}
	switch {
	case r.State == api.RolloutRollingBack:
		t.Severity = api.Critical
	case len(r.Refused) > 0 || r.Phase == api.RolloutPhaseAsking || r.State == api.RolloutPaused || r.Unreached:
		t.Severity = api.Warning
	default:
		t.Severity = api.Info
	}
	if r.Phase == api.RolloutPhaseAsking {
		t.Text = "is on hold at " + step + " and needs your decision" + reason
		return t
	}
	if r.Unreached {
		t.Text = "has reached no node" + reason
		return t
	}
	if step != "" {
		step = ", " + step
	}
	refused := ""
	if n := len(r.Refused); n > 0 {
		refused = ", " + words.Exact(n) + " refused"
	}
	all := len(r.Confirmed) + len(r.Refused) + len(r.Pending)
	t.Text = fmt.Sprintf("%s%s: %s of %s confirmed%s%s", underWay[r.State], step, words.Exact(len(r.Confirmed)), words.Plural(all, "node"), refused, reason)
	return t
}

func licenseTroubles(l *api.LicenseSummary, now time.Time) []api.Trouble {
	t := api.Trouble{Key: "license/" + l.State, Severity: api.Warning, Subject: "License", Link: "/license"}
	switch {
	case l.State == "missing":
		t.Severity, t.Text = api.Critical, "is missing"
	case l.State == "expired":
		t.Severity, t.Text = api.Critical, l.Plan+" expired on "+l.Expires.UTC().Format(time.DateOnly)+licenseEffect(l, now)
	case l.State == "warning":
		t.Text = l.Plan + " expires on " + l.Expires.UTC().Format(time.DateOnly) + licenseEffect(l, now)
	case l.Seats > 0 && l.SeatsUsed >= l.Seats:
		t.Key, t.Text = "license/seats", "has all "+words.Plural(l.Seats, "seat")+" in use: new nodes will be rejected"
		t.Severity = api.Info // a node that is refused has its own line
	default:
		return nil
	}
	return []api.Trouble{t}
}

// licenseEffect says when the end of a license limits traffic, and when its renewal begins.
func licenseEffect(l *api.LicenseSummary, now time.Time) (text string) {
	const layout = "2006-01-02 15:04 MST"

	hasRenewal := !l.RenewalBegins.IsZero()
	switch {
	case l.LimitsBegin.IsZero(), hasRenewal && !l.RenewalBegins.After(l.LimitsBegin):
	case now.Before(l.LimitsBegin):
		text = "; requests above the fallback rate will get 429 from " + l.LimitsBegin.UTC().Format(layout)
	default:
		text = "; requests above the fallback rate have been getting 429 since " + l.LimitsBegin.UTC().Format(layout)
	}
	if hasRenewal {
		text += "; its renewal begins at " + l.RenewalBegins.UTC().Format(layout)
	}
	return text
}
