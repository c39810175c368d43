package incident

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/observe/senders"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/detector"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/episodes"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// The detector counts only the time that reports cover, so it cannot see gateways that stop reporting.
// This file finds those.

const (
	// exportLeeway lets an export arrive that is only a moment late.
	exportLeeway = 5 * time.Second
	// maxReconnect bounds the further time that exporters get after the manager was away. Their pauses between
	// attempts grow for as long as it is.
	maxReconnect = 90 * time.Second
	// maxTickGap is the longest time between two ticks of a manager that has kept running.
	maxTickGap = 30 * time.Second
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

// gateways returns what the manager has found of the groups that are expected to report. It retires those that have
// been silent for a day.
func (w *Watcher) gateways(ctx context.Context, now time.Time, groups []senders.Reporting) (all []episodes.Gateways, err error) {
	w.hearing.tick(now)
	hadTraffic := map[binnacle.Group]bool{}
	awaitsOthers := w.awaitsOthers(now, groups)
	for _, r := range groups {
		silent := w.hearing.silentFor(r, now)
		g := episodes.Gateways{Reporting: r, IsBack: w.hearing.isBack(r, now), IsGone: silent >= detector.AcceptAfter}
		g.IsOverdue = now.Sub(r.Heard) > r.SilentAfter/3+exportLeeway
		had, isKnown := w.hearing.hadTraffic[r.Group]
		switch {
		case g.IsGone:
			err = errors.Join(err, w.retire(ctx, r.Group))
		case silent > r.SilentAfter+exportLeeway && (isKnown || !awaitsOthers):
			g.HadTraffic = had || (!isKnown && w.hadTraffic(ctx, r))
			g.IsSilent = g.HadTraffic || !r.Managed // Idle nodes have their own lines.
			hadTraffic[r.Group] = g.HadTraffic
		}
		all = append(all, g)
	}
	w.hearing.hadTraffic = hadTraffic
	return all, err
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
		case !isKnown && overdue < episodes.SilentTogether:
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

// retireSilent stops expecting the gateways of those groups of an incident that do not report.
func (w *Watcher) retireSilent(ctx context.Context, in *api.Incident) error {
	for _, r := range w.o.Gateways.Reporting() {
		isConcerned := slices.ContainsFunc(in.Groups, func(g binnacle.Group) bool { return episodes.PlainGroup(g) == episodes.PlainGroup(r.Group) })
		if isConcerned && !w.hearing.isBack(r, time.Now()) {
			if err := w.o.Gateways.RetireGroup(ctx, r.Group); err != nil {
				return err
			}
		}
	}
	return nil
}

// A Silence is a time in which a group has an incident because it does not report, or is about to get one.
type Silence struct {
	Group       binnacle.Group
	IsUnmanaged bool
	// Until is zero while that lasts.
	Since, Until time.Time
}

// Silences returns the latest of each group.
func (w *Watcher) Silences() (all []Silence) {
	if w.o.Gateways == nil {
		return nil
	}
	for _, in := range w.state.Load().Incidents {
		for _, one := range in.SilentGroups {
			s := Silence{Group: one.Group, IsUnmanaged: w.isUnmanaged(one.Group)}
			if !one.Until.IsZero() { // The rules take a moment to see that the nodes are back or retired.
				s.Until = one.Until.Add(time.Minute)
			}
			all = append(all, s)
		}
	}
	for _, r := range w.o.Gateways.Reporting() {
		all = append(all, Silence{r.Group, w.isUnmanaged(r.Group), r.Heard.Add(r.SilentAfter / 2), r.Heard.Add(r.SilentAfter + 2*exportLeeway)})
	}
	return all
}

// isUnmanaged reports whether the gateways of a group only send telemetry.
func (w *Watcher) isUnmanaged(g binnacle.Group) bool {
	return g == "" || dialect.IsProxy(g) || (w.o.IsDeclared != nil && w.o.IsDeclared(g))
}

// IsUnreported reports whether an incident lasts because the gateways of a group do not report.
func (w *Watcher) IsUnreported(g binnacle.Group) bool { return w.state.Load().IsUnreported(g) }
