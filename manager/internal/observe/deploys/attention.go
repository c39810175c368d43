package deploys

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/brief"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// This file tells of crash loops. Each manager derives them from the processes that it knows.

// crashLoopTrouble is the label "trouble" of their alerts.
const crashLoopTrouble = "deploys/crash-loop"

// runsByService returns the processes that have exported lately.
func (w *Watcher) runsByService(now time.Time) map[service][]tally.Run {
	runs := map[service][]tally.Run{}
	for _, r := range w.o.Runs(now.Add(-runsWithin)) {
		of := serviceOf(r.Group, r.Service)
		runs[of] = append(runs[of], r)
	}
	return runs
}

// fleets yields the services in order, with their processes.
func (w *Watcher) fleets(yield func(service, *fleet) bool) {
	now := time.Now()
	runs := w.runsByService(now)
	for _, of := range slices.SortedFunc(maps.Keys(runs), func(a, b service) int { return cmp.Compare(a.name, b.name) }) {
		if !yield(of, newFleet(runs[of], now, w.opened)) {
			return
		}
	}
}

// attention returns a line for each service that is in a crash loop.
func (w *Watcher) attention([]api.Node) (lines []api.Trouble) {
	for of, f := range w.fleets {
		loop := f.crashLoop()
		if loop == nil || !f.lasts(loop) {
			continue
		}
		lines = append(lines, api.Trouble{
			Key:      "deploys/" + string(of.group) + "/" + binnacle.Line(of.name) + "/crash-loop",
			Severity: loop.severity(),
			Group:    of.group,
			Subject:  w.titleOf(of),
			Text:     loop.summary(),
			Since:    loop[0].Start.UTC(),
			Link:     "/events",
		})
	}
	return lines
}

// titleOf begins a sentence about a service.
func (w *Watcher) titleOf(s service) string { return "Service " + w.nameOf(s.group, s.name) }

// nameOf names one service of a group, with its environment.
func (w *Watcher) nameOf(g binnacle.Group, name string) string {
	var d services.Directory
	if w.o.Services != nil {
		d = w.o.Services()
	}
	return d.NameIn(g, name)
}

// summary calls a loop a crash loop only if deploys cannot explain it.
func (l restartLoop) summary() string {
	if l.isFast() {
		return "has been in a crash loop"
	}
	return "has kept restarting"
}

func (l restartLoop) severity() api.Severity {
	if l.isFast() {
		return api.Critical
	}
	return api.Warning
}

// IsLooping reports whether a service of some groups is in a crash loop.
func (w *Watcher) IsLooping(groups []binnacle.Group) bool {
	return slices.ContainsFunc(w.attention(nil), func(t api.Trouble) bool { return slices.Contains(groups, t.Group) })
}

// IsOfCrashLoop reports whether an alert tells of one.
func IsOfCrashLoop(a api.Alert) bool {
	return alerting.IsTroubleRule(a.Name()) && a.Labels["trouble"] == crashLoopTrouble
}

// CrashLoop tells of the crash loop in a group, with the times of its restarts. Its alert, which began at a time, lags
// behind those by minutes. The result has no sentence while too little is known. It reports false if there was none.
func (w *Watcher) CrashLoop(g binnacle.Group, alerted time.Time) (api.Incident, bool) {
	var account api.Incident
	for of, f := range w.fleets {
		if of.group != g {
			continue
		}
		own, ok := w.accountOf(of, f, alerted)
		if ok && own.Until.IsZero() {
			return own, true
		}
		if ok && own.Until.After(account.Until) {
			account = own
		}
	}
	if account.Until.IsZero() && time.Since(w.opened) < minCalm { // No process has reported since the start.
		return account, true
	}
	return account, !account.Until.IsZero()
}

// accountOf tells of a service's crash loop, whose alert began at a time. It reports false if there was none.
func (w *Watcher) accountOf(of service, f *fleet, alerted time.Time) (api.Incident, bool) {
	in := api.Incident{Kind: api.IncidentOther, Groups: []binnacle.Group{of.group}}
	loop := f.crashLoop()
	// A manager that starts knows only the last process of each name.
	lacksEarlier := alerted.Before(w.opened)
	switch {
	case loop == nil && !lacksEarlier:
		return in, false
	case loop == nil && f.now.Sub(w.opened) < minCalm: // The next crash can still come.
		return api.Incident{}, true
	case loop == nil:
		return w.accountAfterRestart(of, f, alerted)
	}

	in.Since = loop[0].Start.UTC()
	restarts := fmt.Sprintf("restarted %d times", len(loop))
	var inexact string
	mayLackStart := loop[0].Start.Before(w.opened.Add(loopWithin)) && f.has(func(p *process) bool { return p.IsRestored })
	before := f.restarts()[loop[0]]
	apart := loop.last().Start.Sub(loop[0].Start) / time.Duration(len(loop)-1)
	// At this pace, an earlier process has started before the manager, and may have ended before its next export.
	beganUnseen := before.Start.Add(-apart).Before(w.opened) && lifeOf(before) < loopWithin
	if lacksEarlier || mayLackStart || beganUnseen {
		restarts = fmt.Sprintf("restarted at least %d times", len(loop))
		inexact = inexactAfterRestart
	}
	b := api.Brief{Service: w.nameOf(of.group, of.name), Recovery: calmAgain}
	impact := "a gateway " + restarts
	if f.lasts(loop) {
		in.Severity = loop.severity()
		impact += fmt.Sprintf(", about every %v", apart.Round(time.Second))
		b.Headline = "a gateway is in a crash loop"
		advice := "Check its log and its memory limit"
		if !loop.isFast() {
			b.Headline = "a gateway keeps restarting"
			advice = "Unless those were deploys without a new version, it is in a crash loop"
		}
		b = brief.Note(b, "Clients can get errors meanwhile, which no gateway counts", advice)
	} else {
		in.Until = loop.last().Start.UTC()
		if !f.has(func(p *process) bool { return !p.hasEnded }) {
			in.Ending = "Its gateways no longer report, so nothing shows that it has recovered."
		}
		b.Headline = "a gateway was in a crash loop"
		if !loop.isFast() {
			b.Headline = "a gateway kept restarting"
		}
	}
	return withBrief(in, brief.Note(brief.With(b, api.BriefImpact, brief.Words(impact)), inexact)), true
}

func withBrief(in api.Incident, b api.Brief) api.Incident {
	in.Brief = brief.During(b, in.Since, in.Until)
	in.Summary = brief.Summary(&in, in.Brief)
	return in
}

const (
	calmAgain           = "the gateways run without restarts again"
	inexactAfterRestart = "The times may be inexact, because the manager may not have seen all restarts."
)

// accountAfterRestart tells of a crash loop from before the manager started. It goes on until all processes have
// lived for longer than those of a loop do.
func (w *Watcher) accountAfterRestart(of service, f *fleet, alerted time.Time) (api.Incident, bool) {
	if len(f.processes) == 0 {
		return api.Incident{}, false
	}
	last := f.processes[len(f.processes)-1]
	if f.now.Sub(last.Start) < loopWithin {
		return api.Incident{}, true
	}
	in := api.Incident{Kind: api.IncidentOther, Groups: []binnacle.Group{of.group}, Since: alerted, Until: timerange.Later(last.Start, alerted).UTC()}
	b := api.Brief{Service: w.nameOf(of.group, of.name), Headline: "a gateway kept restarting", Recovery: calmAgain}
	return withBrief(in, brief.Note(b, inexactAfterRestart)), true
}
