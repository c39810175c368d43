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
// This file gives their groups an incident, and silentgroups.go lets several groups share one.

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

	silentLink      = "/nodes"
	adviceOnSilence = "Check that they run, and that they reach the manager. To retire a gateway, run: binnacle nodes forget NAME"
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
// back or retired. It reports whether an incident has started, become critical or gained a group.
func (w *Watcher) followUnreported(ctx context.Context, now time.Time, groups []senders.Reporting) (news bool, err error) {
	hadTraffic := map[binnacle.Group]bool{}
	awaitsOthers := w.awaitsOthers(now, groups)
	for _, r := range groups {
		silent := w.hearing.silentFor(r, now)
		had, isKnown := w.hearing.hadTraffic[r.Group]
		if silent <= r.SilentAfter+exportLeeway || (awaitsOthers && !isKnown) {
			continue
		}
		if silent >= detector.AcceptAfter {
			err = errors.Join(err, w.retire(ctx, r.Group))
			continue
		}
		if !isKnown {
			had = w.hadTraffic(ctx, r)
		}
		hadTraffic[r.Group] = had
		if had || !r.Managed { // idle nodes have their own lines
			news = w.addUnreported(r, had, now) || news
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

// awaitsOthers reports whether the groups that have just fallen silent should wait for one that is about to. Gateways
// that stop at one moment have made their last exports at different moments of an interval.
func (w *Watcher) awaitsOthers(now time.Time, groups []senders.Reporting) bool {
	const longestWait = harm.ExportInterval - harm.Tick

	var waited time.Duration
	next := harm.ExportInterval
	for _, r := range groups {
		overdue := w.hearing.silentFor(r, now) - r.SilentAfter - exportLeeway
		_, isKnown := w.hearing.hadTraffic[r.Group]
		switch {
		case overdue <= 0:
			next = min(next, -overdue)
		case !isKnown && overdue < silentTogether:
			waited = max(waited, overdue)
		}
	}
	return waited > 0 && waited+next <= longestWait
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

// addUnreported adds a silent group to the incident of its outage. It reports whether that is news.
func (w *Watcher) addUnreported(r senders.Reporting, hadTraffic bool, now time.Time) bool {
	in := w.unreportedOf(r, now)
	if in == nil {
		key := w.freeKey(history.UnreportedPrefix + cmp.Or(plainGroup(r.Group), "unmanaged"))
		in = newIncident(history.Record{Group: r.Group, Incident: api.Incident{Key: key, Kind: api.IncidentNoTraffic, Since: r.Heard.UTC()}})
		in.opened = now
		w.incidents = append(w.incidents, in)
	}
	one := silentGroup(&in.Record, r.Group)
	isNews := one == nil || !one.Until.IsZero()
	// People have heard that a group is back only if it was for some time.
	joinsLater := in.closed.IsZero() && !in.opened.Equal(now) && (one == nil || now.Sub(cmp.Or(one.Until, now)) >= silentTogether)
	switch {
	case one == nil:
		groups := []binnacle.Group{r.Group}
		in.SilentGroups = append(in.SilentGroups, history.Record{
			Group:    r.Group,
			Incident: api.Incident{Kind: api.IncidentNoTraffic, Since: r.Heard.UTC(), Groups: groups, Link: silentLink},
		})
		one = &in.SilentGroups[len(in.SilentGroups)-1]
	case !one.Until.IsZero():
		one.NotePause(history.Pause{Since: one.Until, Until: r.Heard.UTC()})
		one.Until = time.Time{}
		one.Ending = ""
		one.Returns++
		one.Returned = r.Heard.UTC()
	}
	if joinsLater {
		one.Announced = now.UTC()
	}
	in.closed = time.Time{}
	before := one.Severity
	one.Severity = cmp.Or(one.Severity, api.Warning)
	if hadTraffic {
		one.Severity = api.Critical
	}
	return isNews || one.Severity != before
}

// unreportedOf returns the incident that has a group, or else one whose groups fell silent with it, or nil.
func (w *Watcher) unreportedOf(r senders.Reporting, now time.Time) (found *incident) {
	for _, in := range w.incidents {
		one := silentGroup(&in.Record, r.Group)
		switch {
		case !in.IsUnreported():
		case one != nil && now.Sub(cmp.Or(one.Until, now)) <= reopenWithin:
			return in
		case one == nil && in.closed.IsZero() && r.Heard.Sub(in.Since).Abs() <= silentTogether:
			found = in
		}
	}
	return found
}

// reviewUnreported ends the silence of the groups that are back or retired, and words that of the others.
func (w *Watcher) reviewUnreported(now time.Time, in *incident, groups []senders.Reporting) {
	for i := range in.SilentGroups {
		one := &in.SilentGroups[i]
		if !one.Until.IsZero() {
			continue
		}
		at := slices.IndexFunc(groups, func(r senders.Reporting) bool { return plainGroup(r.Group) == plainGroup(one.Group) })
		isExpected := at >= 0
		switch {
		case isExpected && w.hearing.isBack(groups[at], now) && hasNewExport(one, groups[at]):
		case isExpected && w.hearing.silentFor(groups[at], now) < detector.AcceptAfter:
			w.wordUnreported(one, groups[at])
			continue
		case isExpected || now.Sub(one.Since) >= detector.AcceptAfter:
			one.Ending = harm.EndingUnreported
		default:
			one.Ending = harm.EndingRetired
		}
		one.End(now)
	}
	w.sumUpSilent(&in.Record)
	if !in.Until.IsZero() {
		in.closed = now
	}
}

// hasNewExport reports whether a silent group has had an export since it fell silent. A clock that is set back makes
// its last one look recent.
func hasNewExport(one *history.Record, r senders.Reporting) bool {
	return !r.Heard.Equal(cmp.Or(one.Returned, one.Since))
}

// wordUnreported says which gateways of a group are silent, and what the manager knows of the reason.
func (w *Watcher) wordUnreported(one *history.Record, silent senders.Reporting) {
	one.Gateways = silent.Gateways
	one.Wording = wording.Parts{Subject: w.silentSubject([]binnacle.Group{silent.Group}), Present: "has reported", Past: "reported"}
	one.Cause = w.outageOf(silent.Gateways)
	switch r := silent.Refusal; {
	case silent.IsRefused:
		one.Wording.Where = ", because the manager refuses the exports"
		one.Cause = fmt.Sprintf("%s from %s; binnacle senders says what to change", strings.ReplaceAll(r.Reason, "_", " "), r.Address)
	case r != nil:
		one.Cause += fmt.Sprintf("; the manager refuses exports from %s (%s)", r.Address, strings.ReplaceAll(r.Reason, "_", " "))
	}
	one.Summarize()
}

func (w *Watcher) silentSubject(groups []binnacle.Group) string {
	return "No gateway of " + w.groupNames().GroupNames(groups)
}

// outageOf returns the cause of the silence of some gateways.
func (w *Watcher) outageOf(gateways []binnacle.NodeID) string {
	// An unmanaged gateway chooses its own name.
	const maxNameBytes = 60

	who := wording.Named(gateways, "gateway", func(id binnacle.NodeID) string {
		return words.Clip(binnacle.Line(w.groupNames().Node(id)), maxNameBytes)
	})
	return "an outage of " + cmp.Or(who, "its gateways") + ", or only of the telemetry"
}

// resumeUnreported continues an incident that the history has as open.
func (w *Watcher) resumeUnreported(s history.Stored) {
	if w.o.Gateways != nil {
		w.incidents = append(w.incidents, newIncident(withSilentGroups(s.Record)))
	}
}

// agreeOnUnreported gives an incident the key under which the leader has stored one of its groups. It also takes over
// which groups the leader has announced, so that a change of leader repeats none.
func (w *Watcher) agreeOnUnreported(in *incident, open map[string]history.Stored) {
	s, isStored := open[in.Key]
	for _, stored := range s.SilentGroups {
		one := silentGroup(&in.Record, stored.Group)
		if one != nil && one.Returns == stored.Returns {
			one.Announced = stored.Announced
		}
	}
	if isStored || !in.closed.IsZero() {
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
		for _, one := range in.SilentGroups {
			// The rules take a moment to see that the nodes are back or retired.
			isFresh := one.Until.IsZero() || now.Sub(one.Until) < time.Minute
			if isFresh && concerns(one.Group) {
				return true
			}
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
		one := silentGroup(&r, g)
		return one != nil && one.Until.IsZero()
	})
}
