package weekly

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// This file words the message.

const (
	// mostNamed bounds the objectives of a service, the endpoints and the silences that are named.
	mostNamed = 3
	// maxNameBytes bounds a name that comes from outside.
	maxNameBytes = 80
	moment       = "Jan 2 15:04"
)

func (f *facts) lines() []string {
	lines := []string{fmt.Sprintf("The week from %s to %s, with the week before in parentheses.", f.now.since.Format(moment), f.now.until.Format(moment+" MST"))}
	for _, a := range f.now.services {
		events := slices.Concat(f.objectivesOf(a.Group), f.incidentsOf(a), f.deploysOf(a.Group))
		lines = append(lines, f.figures(a)+"\n"+strings.Join(events, " "))
	}
	switch {
	case f.now.lost == api.GapRestored:
		lines = append(lines, "The manager was restored from a backup that lacks counts of this week.")
	case f.now.lost != "":
		lines = append(lines, "Damage to the store has lost counts of this week.")
	case len(f.now.services) == 0:
		lines = append(lines, "No gateway has reported.")
	}
	if len(f.now.services) > 0 {
		lines = append(lines, f.worseEndpoints())
	}
	return append(lines, f.silencesInForce())
}

func name(text string) string { return words.Clip(binnacle.Line(text), maxNameBytes) }

// some joins the first texts, and counts the others.
func some(texts []string) string {
	if rest := len(texts) - mostNamed; rest > 0 {
		texts = append(slices.Clone(texts[:mostNamed]), fmt.Sprint("and ", rest, " more"))
	}
	return strings.Join(texts, "; ")
}

func (w week) service(g binnacle.Group) (a api.Availability) {
	if i := slices.IndexFunc(w.services, func(a api.Availability) bool { return a.Group == g }); i >= 0 {
		return w.services[i]
	}
	return a
}

func (w week) p95(g binnacle.Group) string {
	for _, row := range w.groups {
		if row.Group == g && row.Latency != nil {
			return p95Text(row.Latency)
		}
	}
	return "unknown"
}

func p95Text(l *api.Latency) string { return words.Quantile(l.P95, l.P95Range.Min, l.P95Range.Max) }

func good(a api.Availability) string { return words.GoodPercent(a.Requests, a.Failed) + " %" }

// figures says how a service has done, and what its counts lack.
func (f *facts) figures(a api.Availability) string {
	before := f.before.service(a.Group)
	var text string
	switch {
	case a.Requests == 0:
		text = fmt.Sprintf("%s: no requests (%s).", a.Service, words.Exact(int(before.Requests)))
	case before.Requests == 0:
		text = fmt.Sprintf("%s: %s (none), %s good, p95 %s.", a.Service, words.Count(a.Requests, "request"), good(a), f.now.p95(a.Group))
	default:
		text = fmt.Sprintf("%s: %s (%s), %s good (%s), p95 %s (%s).", a.Service,
			words.Count(a.Requests, "request"), words.Exact(int(before.Requests)), good(a), good(before), f.now.p95(a.Group), f.before.p95(a.Group))
	}
	text += outageOf(a, before)
	if a.Unreported > 0 {
		text += fmt.Sprintf(" No gateway reported for %s%v.", about(a.Caveats.UnreportedEstimated), time.Duration(a.Unreported)*time.Second)
	}
	if absent := a.Caveats.ManagerAbsent; absent > 0 {
		text += fmt.Sprintf(" The manager was absent for %v.", time.Duration(absent)*time.Second)
	}
	if unstored := a.Caveats.Unstored; unstored > 0 {
		text += fmt.Sprintf(" A full disk has lost the counts of %v.", time.Duration(unstored)*time.Second)
	}
	if lost := a.Caveats.Lost; lost > 0 {
		text += fmt.Sprintf(" A restore or damage has lost the counts of %v.", time.Duration(lost)*time.Second)
	}
	if spread := a.Caveats.Spread; spread > 0 && a.Failed > 0 {
		text += fmt.Sprintf(" An outage in %v without the manager may be missing.", time.Duration(spread)*time.Second)
	}
	if n := a.Caveats.Backend4xx; n > 0 {
		text += fmt.Sprintf(" Of %s, %s%s had a backend's 4xx that became 500.", words.Count(a.Failed, "failure"), about(a.Caveats.Backend4xxEstimated), words.Exact(int(n)))
	}
	if since := cmp.Or(a.Caveats.DataSince, before.Caveats.DataSince); !since.IsZero() {
		text += " The counts begin on " + since.In(f.audience.Zone).Format(moment) + "."
	}
	if !a.IncompleteSince.IsZero() {
		text += " The counts have gaps."
	} else if !before.IncompleteSince.IsZero() || before.Unreported > 0 || before.Caveats.ManagerAbsent > 0 {
		text += " The week before has gaps."
	}
	return text
}

// outageOf says what the shares of two weeks leave out.
func outageOf(a, before api.Availability) (text string) {
	const maxDeclared = 2

	now, earlier := *cmp.Or(a.Outage, new(api.Outage)), *cmp.Or(before.Outage, new(api.Outage))
	switch {
	case now.Seconds > 0 && earlier.Seconds > 0:
		text = fmt.Sprintf(" In outage for %v, and the week before for %v.", now, earlier)
	case now.Seconds > 0:
		text = fmt.Sprintf(" In outage for %v.", now)
	case earlier.Seconds > 0:
		text = fmt.Sprintf(" No outage, after %v the week before.", earlier)
	}
	if a.Uncounted > 0 {
		text += " Outages harmed " + words.Count(a.Uncounted, "request") + " that the share does not count as failed."
	}
	for _, u := range a.DeclaredUsual[:min(len(a.DeclaredUsual), maxDeclared)] {
		text += " " + u.String()
	}
	if unplanned := a.Requests - a.PlannedFailed; a.PlannedFailed > 0 && unplanned > 0 {
		planned := about(a.PlannedEstimated) + words.Count(a.PlannedFailed, "planned failure")
		share := about(a.PlannedEstimated) + words.GoodPercent(unplanned, a.Failed-a.PlannedFailed)
		text += fmt.Sprintf(" Without %s, %s %% were good.", planned, share)
	}
	return text
}

func about(isEstimate bool) string {
	if isEstimate {
		return "about "
	}
	return ""
}

// objectivesOf names those with the least budget first.
func (f *facts) objectivesOf(g binnacle.Group) []string {
	leftOf := func(o api.Objective) float64 { return *cmp.Or(o.Left, new(math.Inf(1))) }
	own := slices.DeleteFunc(slices.Clone(f.objectives), func(o api.Objective) bool { return o.Group != g })
	slices.SortStableFunc(own, func(a, b api.Objective) int { return cmp.Compare(leftOf(a), leftOf(b)) })
	var texts []string
	for _, o := range own {
		text := fmt.Sprintf("%v %%", o.Target)
		if o.Latency > 0 {
			text += " within " + words.Seconds(o.Latency)
		}
		if !o.CoversService() {
			text += " for " + name(o.Name)
		}
		if o.WithoutPlanned {
			text += " without planned harm"
		}
		switch left := leftOf(o); {
		case o.Left == nil:
			text += " has no requests"
		case left < 0:
			text += fmt.Sprintf(" is missed, with %.0f %% of its budget spent", math.Ceil(100*(1-left)))
		case o.State != api.ObjectiveUnreported:
			text += fmt.Sprintf(" is met, with %.0f %% of its budget left", math.Floor(100*left))
		}
		if o.State == api.ObjectiveUnreported && o.Left != nil {
			if *o.Left < 0 {
				text += ", and"
			}
			text += " has covered no traffic since " + o.LastReport.In(f.audience.Zone).Format(moment)
		}
		if o.Outage.Seconds > 0 {
			text += fmt.Sprintf(", beside %v in outage in its window", o.Outage)
		}
		if o.Caveats.Lacks != "" {
			text += ", and does not cover " + o.Caveats.Lacks
		}
		texts = append(texts, text)
	}
	if texts == nil {
		return nil
	}
	return []string{words.Agree(len(texts), "Objective: ", "Objectives: ") + some(texts) + "."}
}

func (f *facts) incidentsOf(a api.Availability) []string {
	own := slices.DeleteFunc(slices.Clone(f.incidents), func(in api.Incident) bool { return !slices.Contains(in.Groups, a.Group) })
	noun := "incident"
	if f.audience.Severity == api.Critical {
		noun = "critical incident"
	}
	if len(own) == 0 {
		return []string{"No " + noun + "s."}
	}
	text := words.Count(len(own), noun)
	critical := slices.DeleteFunc(slices.Clone(own), func(in api.Incident) bool { return in.Severity != api.Critical })
	if len(critical) > 0 && f.audience.Severity != api.Critical {
		text += fmt.Sprintf(" (%d critical)", len(critical))
	}
	worst, isUnplanned := f.worstOf(a, own)
	if !isUnplanned {
		return []string{text + words.Agree(len(own), ", which was planned.", ", which were planned.")}
	}
	return []string{fmt.Sprintf("%s, the worst on %s: %s.", text, worst.Since.In(f.audience.Zone).Format(moment), binnacle.Line(worst.Title))}
}

// worstOf returns the first unplanned one of some incidents in the ranking of the availability. Those that it does
// not rank have failed no requests, and follow by their size.
func (f *facts) worstOf(a api.Availability, own []api.Incident) (_ api.HarmfulIncident, isUnplanned bool) {
	for _, ranked := range a.Worst {
		i := slices.IndexFunc(own, func(in api.Incident) bool { return in.ID == ranked.ID })
		switch {
		case i < 0:
		case !ranked.IsPlanned():
			return ranked, true
		default:
			own = slices.Delete(own, i, i+1)
		}
	}
	if len(own) == 0 {
		return api.HarmfulIncident{}, false
	}
	worst := slices.MaxFunc(own, func(a, b api.Incident) int {
		return cmp.Or(cmp.Compare(b.Severity, a.Severity), cmp.Compare(a.Requests, b.Requests)) // critical sorts before warning
	})
	if len(worst.Groups) > 1 && f.audience.HasGroup != nil { // Its title may name groups that the audience lacks.
		worst.Title = "one that other services had too"
	}
	return api.HarmfulIncident{Title: worst.Title, Since: worst.Since}, true
}

// changes counts those of one kind.
type changes struct{ all, failed int }

func (c *changes) add(hasFailed bool) {
	c.all++
	if hasFailed {
		c.failed++
	}
}

func (c changes) sentence(noun string) []string {
	switch {
	case c.all == 0:
		return nil
	case c.failed == 0:
		return []string{words.Count(c.all, noun) + "."}
	}
	return []string{fmt.Sprintf("%s, of which %d failed.", words.Count(c.all, noun), c.failed)}
}

// deploysOf takes the rollouts of nodes for deploys. New processes without a new version can have crashed, so they
// are called restarts.
func (f *facts) deploysOf(g binnacle.Group) []string {
	var deploys, restarts, loops changes
	for _, d := range f.deploys {
		hasFailed := d.Result == api.VerdictFail || d.FollowUp != nil && d.FollowUp.Result == api.VerdictFail
		switch {
		case d.Group != g:
		case d.Version != d.PreviousVersion:
			deploys.add(hasFailed)
		case d.CrashLoop:
			loops.add(false)
		default:
			restarts.add(hasFailed)
		}
	}
	for _, r := range f.rollouts {
		if r.Group == g {
			deploys.add(r.State == api.RolloutFailed || r.State == api.RolloutRollingBack)
		}
	}
	texts := slices.Concat(deploys.sentence("deploy"), restarts.sentence("restart"), loops.sentence("crash loop"), f.backendDeploysOf(g))
	if texts == nil {
		return []string{"No deploys."}
	}
	return texts
}

// backendDeploysOf names the last version of each backend, the latest first. It leaves out records that never ran.
func (f *facts) backendDeploysOf(g binnacle.Group) []string {
	var count int
	var latest []string
	isNamed := map[string]bool{}
	for _, d := range slices.Backward(f.backendDeploys) {
		if d.Group != g || d.Traces == api.TracesMissing {
			continue
		}
		count++
		if !isNamed[d.Backend] {
			isNamed[d.Backend] = true
			latest = append(latest, name(d.Backend)+" to "+name(d.Version))
		}
	}
	if count == 0 {
		return nil
	}
	return []string{words.Count(count, "deploy") + words.Agree(len(latest), " of a backend: ", " of backends: ") + some(latest) + "."}
}

// impersonal has the matchers whose values cannot name a person.
var impersonal = []string{"service", "environment", "endpoint", "kind", "backend", "node", "group", "incident_id", "alertname", "severity", "cluster"}

// describe writes a matcher. One for groups names their services, because an acknowledgment adds it by itself.
func (f *facts) describe(m api.Matcher) string {
	if m.Name != binnacle.LabelGroup || strings.HasPrefix(m.Op, "!") {
		return m.Name + m.Op + m.Value
	}
	var names []string
	for g := range strings.SplitSeq(m.Value, "|") {
		if f.directory.Of(binnacle.Group(g)) == nil {
			return m.Name + m.Op + m.Value
		}
		names = append(names, f.directory.Describe(binnacle.Group(g)))
	}
	slices.Sort(names)
	return "in " + words.And(names)
}

// silencesInForce leaves out authors and reasons.
func (f *facts) silencesInForce() string {
	var texts []string
	for _, s := range f.silences {
		var matchers []string
		for _, m := range s.Matchers {
			if !slices.Contains(impersonal, m.Name) {
				m.Value = "…"
			}
			matchers = append(matchers, name(f.describe(m)))
		}
		text := strings.Join(matchers, " ")
		if s.Repeat != nil {
			text += " " + s.Repeat.String()
		}
		texts = append(texts, text+" until "+s.EndsAt.In(f.audience.Zone).Format("Jan 2, 2006 15:04"))
	}
	if texts == nil {
		return "No silence is in force."
	}
	return words.Count(len(texts), "silence") + " in force: " + some(texts) + "."
}
