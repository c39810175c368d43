package incident

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/internal/observe/senders"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/detector"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

// The detector counts only the time that reports cover, so it cannot see gateways that stop reporting.
// This file gives their groups an incident, which has no episodes.

const (
	// exportLeeway lets an export arrive that is only a moment late.
	exportLeeway = 5 * time.Second
	// maxReconnect bounds the further time that exporters get after the manager was away. Their pauses between
	// attempts grow for as long as it is.
	maxReconnect = 90 * time.Second
	// maxTickGap is the longest time between two ticks of a manager that has kept running.
	maxTickGap = 30 * time.Second
	// silentTogether is how far apart the last exports of groups may be that one outage has hit.
	silentTogether = 90 * time.Second
)

// Gateways knows which gateways are expected to report; see senders.Service.
type Gateways interface {
	Reporting() []senders.Reporting
	RetireGroup(context.Context, binnacle.Group) error
}

// hearing is what a Watcher remembers of its own ability to hear gateways.
type hearing struct {
	// opened is the start of the manager, and ticked the last tick at which it could hear all gateways.
	opened, ticked time.Time
	// resumed is the first such tick after it was away, and reconnected is when exporters have had the time to reach it again.
	resumed, reconnected time.Time
	// hadTraffic says of each silent group whether it had requests in the day before.
	hadTraffic map[binnacle.Group]bool
}

// tick notes a moment at which the manager can hear all gateways.
func (h *hearing) tick(now time.Time) {
	if away := now.Sub(h.ticked).Abs(); h.resumed.IsZero() || away > maxTickGap {
		h.resumed = now
		h.reconnected = now.Add(min(away, maxReconnect))
	}
	h.ticked = now
}

// silentFor returns for how long the manager could have heard a group, and did not.
func (h *hearing) silentFor(r senders.Reporting, now time.Time) time.Duration {
	if r.Heard.After(h.resumed) {
		return now.Sub(r.Heard)
	}
	return now.Sub(h.reconnected)
}

// isBack reports whether a group reports at present.
func (h *hearing) isBack(r senders.Reporting, now time.Time) bool {
	return r.Heard.After(h.opened) && now.Sub(r.Heard) < r.SilentAfter
}

// followUnreported gives the groups whose gateways are all silent an incident, and ends the incidents of those that are
// back or retired. It reports whether an incident has started or become critical.
func (w *Watcher) followUnreported(ctx context.Context, now time.Time, groups []senders.Reporting) (news bool, err error) {
	hadTraffic := map[binnacle.Group]bool{}
	for _, r := range groups {
		silent := w.hearing.silentFor(r, now)
		if silent <= r.SilentAfter+exportLeeway {
			continue
		}
		if silent >= detector.AcceptAfter {
			err = errors.Join(err, w.retire(ctx, r.Group))
			continue
		}
		had, isKnown := w.hearing.hadTraffic[r.Group]
		if !isKnown {
			had = w.hadTraffic(ctx, r)
		}
		hadTraffic[r.Group] = had
		if had || !r.Managed { // idle nodes have their own lines
			news = w.addUnreported(r, had) || news
		}
	}
	w.hearing.hadTraffic = hadTraffic
	for _, in := range w.incidents {
		if in.IsUnreported() && in.closed.IsZero() {
			w.reviewUnreported(now, in, groups)
		}
	}
	return news, err
}

// retire has the leader stop expecting the gateways of a group.
func (w *Watcher) retire(ctx context.Context, g binnacle.Group) error {
	if !w.o.Leads() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, detector.ReadWithin)
	defer cancel()
	return w.o.Gateways.RetireGroup(ctx, g)
}

// hadTraffic reports whether a group had requests in the day before its last export. A store that cannot be read excuses nothing.
func (w *Watcher) hadTraffic(ctx context.Context, r senders.Reporting) bool {
	since := r.Heard.Add(-harm.Day)
	isRemembered := w.detector.LastRequest(r.Group).After(since)
	if isRemembered || w.reader().Store() == nil {
		return isRemembered
	}
	ctx, cancel := context.WithTimeout(ctx, detector.ReadWithin)
	defer cancel()
	t, err := w.reader().Read(ctx, tally.Query{Scope: tally.OfGroup(r.Group), By: tally.ByGroup, Since: since, Until: r.Heard.Add(tally.Step)})
	row := t.Rows[tally.Key{Group: r.Group}]
	return err != nil || (row != nil && row.Requests() > 0)
}

// plainGroup returns a group without the prefix of a proxy, which comes and goes with the other gateways.
func plainGroup(g binnacle.Group) string { return strings.TrimPrefix(string(g), dialect.ProxyPrefix) }

func (in *incident) hasGroup(g binnacle.Group) bool {
	return slices.ContainsFunc(in.Groups, func(own binnacle.Group) bool { return plainGroup(own) == plainGroup(g) })
}

// addUnreported adds a silent group to the incident of its outage. It reports whether that has started or become critical.
func (w *Watcher) addUnreported(r senders.Reporting, hadTraffic bool) bool {
	in := w.unreportedOf(r)
	if in == nil {
		key := w.freeKey(history.UnreportedPrefix + cmp.Or(plainGroup(r.Group), "unmanaged"))
		in = newIncident(history.Record{Group: r.Group, Incident: api.Incident{Key: key, Kind: api.IncidentNoTraffic, Since: r.Heard.UTC(), Link: "/nodes"}})
		w.incidents = append(w.incidents, in)
	}
	returns := !in.closed.IsZero()
	if returns {
		in.closed = time.Time{}
		in.Until = time.Time{}
		in.Ending = ""
		in.Returns++
		in.Returned = r.Heard.UTC()
	}
	if !in.hasGroup(r.Group) {
		in.Groups = append(slices.Clip(in.Groups), r.Group)
	}
	before := in.Severity
	in.Severity = cmp.Or(in.Severity, api.Warning)
	if hadTraffic {
		in.Severity = api.Critical
	}
	return returns || in.Severity != before
}

// unreportedOf returns the incident that has a group, or else one whose groups fell silent with it, or nil.
func (w *Watcher) unreportedOf(r senders.Reporting) (found *incident) {
	for _, in := range w.incidents {
		switch {
		case !in.IsUnreported():
		case in.hasGroup(r.Group):
			return in
		case in.closed.IsZero() && r.Heard.Sub(in.Since).Abs() <= silentTogether:
			found = in
		}
	}
	return found
}

// reviewUnreported words an incident by those of its groups that are still silent, and ends it if there are none.
func (w *Watcher) reviewUnreported(now time.Time, in *incident, groups []senders.Reporting) {
	var silent []senders.Reporting
	var back, expired int
	for _, r := range groups {
		switch {
		case !in.hasGroup(r.Group):
		case w.hearing.isBack(r, now):
			back++
		case w.hearing.silentFor(r, now) >= detector.AcceptAfter:
			expired++
		default:
			silent = append(silent, r)
		}
	}
	if len(silent) > 0 {
		in.Wording, in.Cause = w.unreportedWording(silent)
		in.Summarize()
		return
	}
	switch {
	case back == len(in.Groups):
	case expired > 0 || now.Sub(in.Since) >= detector.AcceptAfter:
		in.Ending = harm.EndingUnreported
	default:
		in.Ending = harm.EndingRetired
	}
	in.closed = now
	in.End(now)
}

// unreportedWording says which gateways are silent, and what the manager knows of the reason.
func (w *Watcher) unreportedWording(silent []senders.Reporting) (text wording.Parts, cause string) {
	// An unmanaged gateway chooses its own name.
	const maxNameBytes = 60

	var groups []binnacle.Group
	var gateways []binnacle.NodeID
	refused := silent[0]
	for _, r := range silent {
		groups = append(groups, r.Group)
		gateways = append(gateways, r.Gateways...)
		if r.IsRefused || refused.Refusal == nil {
			refused = r
		}
	}
	who := cmp.Or(wording.Named(gateways, "gateway", func(id binnacle.NodeID) string {
		return words.Clip(binnacle.Line(w.names().Node(id)), maxNameBytes)
	}), "its gateways")
	text = wording.Parts{
		Subject: "No gateway of " + w.names().GroupNames(groups), Present: "has reported", Past: "reported",
		Advice: "Check that they run, and that they reach the manager. To retire a gateway, run: binnacle nodes forget NAME",
	}
	if len(groups) == 1 && groups[0] == "" && w.names().Unnamed == "" {
		text.Subject = "No unmanaged gateway without a group"
	}
	cause = "an outage of " + who + ", or only of the telemetry"
	switch r := refused.Refusal; {
	case refused.IsRefused:
		text.Where = ", because the manager refuses the exports"
		cause = fmt.Sprintf("%s from %s; binnacle senders says what to change", strings.ReplaceAll(r.Reason, "_", " "), r.Address)
	case r != nil:
		cause += fmt.Sprintf("; the manager refuses exports from %s (%s)", r.Address, strings.ReplaceAll(r.Reason, "_", " "))
	}
	return text, cause
}

// resumeUnreported continues an incident that the history has as open.
func (w *Watcher) resumeUnreported(s history.Stored) {
	if w.o.Gateways != nil {
		w.incidents = append(w.incidents, newIncident(s.Record))
	}
}

// agreeOnUnreported gives an incident the key under which the leader has stored one of its groups.
func (w *Watcher) agreeOnUnreported(in *incident, open map[string]history.Stored) {
	if _, isStored := open[in.Key]; isStored || !in.closed.IsZero() {
		return
	}
	for key, s := range open {
		if s.IsUnreported() && !w.hasKey(key) && slices.ContainsFunc(s.Groups, in.hasGroup) {
			in.Key, in.Group = key, s.Group
			return
		}
	}
}

// retireSilent stops expecting the gateways of those groups of an incident that do not report.
func (w *Watcher) retireSilent(ctx context.Context, in *api.Incident) error {
	concerned := newIncident(history.Record{Incident: *in})
	for _, r := range w.o.Gateways.Reporting() {
		if concerned.hasGroup(r.Group) && !w.hearing.isBack(r, time.Now()) {
			if err := w.o.Gateways.RetireGroup(ctx, r.Group); err != nil {
				return err
			}
		}
	}
	return nil
}

// The rules that tell of the same outage as an incident of silent nodes.
const nodeDownRule, noReadyNodeRule = "BinnacleNodeDown", "BinnacleNoReadyNode"

// coversNodes reports whether an alert only says that nodes are gone whose silence has an incident, or is about to get one.
func (w *Watcher) coversNodes(a api.Alert) bool {
	if w.o.Gateways == nil || (a.Name() != nodeDownRule && a.Name() != noReadyNodeRule) {
		return false
	}
	concerns := func(g binnacle.Group) bool {
		if a.Name() == nodeDownRule {
			return a.Labels[binnacle.LabelGroup] == string(g)
		}
		return !w.isUnmanaged(g)
	}
	now := time.Now()
	for _, in := range *w.current.Load() {
		// The rules take a moment to see that the nodes are back or retired.
		isFresh := in.Until.IsZero() || now.Sub(in.Until) < time.Minute
		if in.IsUnreported() && isFresh && slices.ContainsFunc(in.Groups, concerns) {
			return true
		}
	}
	return slices.ContainsFunc(w.o.Gateways.Reporting(), func(r senders.Reporting) bool {
		silent := now.Sub(r.Heard)
		return concerns(r.Group) && silent > r.SilentAfter/2 && silent < r.SilentAfter+2*exportLeeway
	})
}

// isUnmanaged reports whether the gateways of a group only send telemetry.
func (w *Watcher) isUnmanaged(g binnacle.Group) bool {
	return g == "" || dialect.IsProxy(g) || (w.o.IsDeclared != nil && w.o.IsDeclared(g))
}

// IsUnreported reports whether an incident lasts because the gateways of a group do not report.
func (w *Watcher) IsUnreported(g binnacle.Group) bool {
	return slices.ContainsFunc(*w.current.Load(), func(r history.Record) bool {
		return r.IsUnreported() && r.Until.IsZero() && slices.Contains(r.Groups, g)
	})
}
