package truth

import (
	"fmt"
	"maps"
	"math"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/brief"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/testing/fleet"
)

// This file holds the list, the page of an incident, the chat, PagerDuty and the month against the log of a scene
// with several faults.

// An account has the log and all views of one group.
type account struct {
	*reading
	scene  severalFaults
	group  binnacle.Group
	period time.Duration

	visits    []visit
	harms     []harm
	incidents []api.Incident
	lines     []line
	pages     []line
}

func (r *reading) checkAccounts(s severalFaults) {
	r.accountOf(s, "").checkAll()
	if r.hasNodes {
		r.accountOf(s, fleet.Group).checkAll()
	}
}

func (r *reading) accountOf(s severalFaults, g binnacle.Group) *account {
	a := &account{reading: r, scene: s, group: g, period: r.period}
	name := stockService
	if g != "" {
		a.period, name = step, string(g)
	}
	a.visits = only(r.visits, func(v visit) bool { return v.group == g })
	a.harms = (&team{teamSetup: r.teamSetup, faults: r.team.faults, visits: a.visits}).harmedRequests()
	a.incidents = only(r.report.incidents, func(in api.Incident) bool { return len(in.Episodes) > 0 && in.Groups[0] == g })
	isOwn := func(l line) bool { return strings.HasPrefix(l.text, name+":") }
	a.lines = only(r.lines, isOwn)
	isKnown := map[string]bool{}
	for _, e := range only(r.manager.inboxes.read(pagerHost), isOwn) {
		if e.state == "trigger" && e.severity == api.Critical && !isKnown[e.key] {
			a.pages = append(a.pages, e)
		}
		isKnown[e.key] = true
	}
	return a
}

func only[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(v T) bool { return !keep(v) })
}

func (a *account) checkAll() {
	for i := range a.incidents {
		a.checkIncident(&a.incidents[i])
	}
	a.checkCounts()
	a.checkNoFailureIsUntold()
	for i, h := range a.harms {
		a.checkIsTold(h)
		for _, later := range a.harms[i+1:] {
			a.checkPair(h, later)
		}
	}
	for _, l := range a.lines {
		a.checkLine(l)
	}
	// A fault that another one covers for a while begins anew after that.
	if most := 2*len(a.harms) - 1; len(a.pages) > max(most, 0) {
		a.fail("%q has paged %d times for %d faults", a.group, len(a.pages), len(a.harms))
	}
	a.checkMonth()
}

// result returns the kind of harm that a request has had, or "".
func (v visit) result() api.HarmKind {
	switch {
	case v.status >= http.StatusInternalServerError:
		return api.HarmFailed
	case v.call == noCall:
		return api.HarmRejected
	case v.status >= http.StatusBadRequest:
		return api.HarmClientError
	case v.fault != nil:
		return api.HarmSlow
	}
	return ""
}

func (h harm) result() api.HarmKind { return h.visits[0].result() }

func (h harm) hits(e *endpoint) bool {
	return slices.ContainsFunc(h.visits, func(v visit) bool { return v.to == e })
}

func lists(in *api.Incident, e *endpoint) bool {
	return slices.ContainsFunc(in.Endpoints, func(at api.IncidentEndpoint) bool { return at.Method == e.method && at.Route == e.route })
}

// blur is how far the store can have moved a request. An export has no times, and a lost one makes the next longer.
func (a *account) blur() time.Duration {
	if a.restart != 0 {
		return 2*a.period + step + a.downtime
	}
	return a.period + step
}

// slackOf adds the time of a few requests at each end of a harm that could be chance.
func (a *account) slackOf(h harm) time.Duration {
	const doubtful = 4

	return a.blur() + doubtful*h.until.Sub(h.since)/time.Duration(len(h.visits))
}

// covers reports whether a request lies within an episode that counts its kind, whose ends are moved out by a margin.
func covers(in *api.Incident, v visit, margin time.Duration) bool {
	return lists(in, v.to) && slices.ContainsFunc(in.Episodes, func(e api.IncidentEpisode) bool {
		return e.Counts[v.result()] > 0 && v.at.After(e.Since.Add(-margin)) && v.at.Before(e.Until.Add(margin))
	})
}

func (a *account) checkIncident(in *api.Incident) {
	isRejected := func(h harm) bool {
		return h.result() == api.HarmRejected && h.since.Sub(in.Until).Abs() <= a.slackOf(h)
	}
	wasHidden := strings.Contains(in.Ending, "were all rejected") && slices.ContainsFunc(a.harms, isRejected)
	if in.Until.IsZero() || (in.Ending != "" && !wasHidden) {
		a.fail("incident %s has not recovered: %s", in.ID, in.Ending)
		return
	}
	page := a.report.pages[in.ID]
	if !reflect.DeepEqual(page.Counts, in.Counts) || page.Sentence(time.Time.String) != in.Sentence(time.Time.String) {
		a.fail("the page of incident %s differs from the list", in.ID)
	}
	for kind, n := range in.Counts {
		most := len(only(a.visits, func(v visit) bool { return v.result() == kind && covers(in, v, a.blur()) }))
		if int(n) > most && !(in.Estimated && kind == api.HarmRejected && a.hasLostRoute()) {
			a.fail("incident %s counts %d requests as %s; its bounds have %d", in.ID, n, kind, most)
		}
	}
	for _, e := range in.Episodes {
		a.checkEpisode(in, e)
	}
}

// checkEpisode wants each end near a request that a fault has harmed, and the share of the time between them.
func (a *account) checkEpisode(in *api.Incident, e api.IncidentEpisode) {
	impact := brief.Text(brief.Line(e.Brief, api.BriefImpact), time.Time.String)
	subject := e.Brief.Headline + "; " + impact
	isNamed := func(to *endpoint) bool { return to.isNamedIn(e.Brief.Headline + " " + impact) }
	isOwn := func(v visit) bool { return e.Counts[v.result()] > 0 && isNamed(v.to) }
	for _, end := range []time.Time{e.Since, e.Until} {
		isNear := slices.ContainsFunc(a.harms, func(h harm) bool {
			return slices.ContainsFunc(h.visits, func(v visit) bool { return isOwn(v) && v.at.Sub(end).Abs() <= a.slackOf(h) })
		})
		if !isNear {
			a.fail("incident %s: %q begins or ends at %s, without such harm", in.ID, subject, end.Format(time.TimeOnly))
		}
	}
	claims := sharesOf(e.Brief.Headline, impact)
	if claims == nil || in.Returns > 0 || strings.Contains(e.Sentence(time.Time.String), "came and went") {
		return
	}
	const roundingError, edgeRequests = 0.1, 2
	least, most := 1.0, 0.0
	for _, margin := range []time.Duration{-a.blur(), -a.blur() / 2, 0, a.blur() / 2} {
		var harmed, all float64
		for _, v := range a.visits {
			isOnOtherReplica := strings.Contains(e.Brief.Headline, "only on") && !a.isOnFaultyReplica(v)
			isLeftOut := (claims[0].isOfAdmitted && v.call == noCall) || isOnOtherReplica
			if isNamed(v.to) && !isLeftOut && v.at.After(e.Since.Add(-margin)) && v.at.Before(e.Until.Add(margin)) {
				all++
				if isOwn(v) {
					harmed++
				}
			}
		}
		if all > 0 {
			least = min(least, harmed/all-roundingError-edgeRequests/all)
			most = max(most, harmed/all+roundingError+edgeRequests/all)
		}
	}
	if slices.ContainsFunc(claims, func(c toldShare) bool { return c.share < least || c.share > most }) {
		a.fail("incident %s: %q has another share than %.0f to %.0f %%", in.ID, subject, 100*least, 100*most)
	}
}

// checkCounts wants all incidents together to count each request at most once, and all that lie within their bounds.
func (a *account) checkCounts() {
	const doubtful = 2

	counted := api.HarmCounts{}
	for _, in := range a.incidents {
		for kind, n := range in.Counts {
			counted[kind] += n
		}
	}
	isCovered := func(v visit, margin time.Duration) bool {
		return slices.ContainsFunc(a.incidents, func(in api.Incident) bool { return covers(&in, v, margin) })
	}
	for _, kind := range []api.HarmKind{api.HarmFailed, api.HarmRejected, api.HarmClientError, api.HarmSlow} {
		most := len(only(a.visits, func(v visit) bool { return v.result() == kind && isCovered(v, a.blur()) }))
		var least int
		for _, h := range only(a.harms, func(h harm) bool { return h.result() == kind }) {
			due := only(h.visits, func(v visit) bool { return isCovered(v, 0) })
			if kind == api.HarmFailed && a.isDue(h) {
				due = h.visits
			}
			least += len(due)
			if h.looksUsualAtFirst() || kind != api.HarmFailed {
				least -= min(len(due), doubtful+a.unnoticed(h))
			}
		}
		if kind == api.HarmRejected && a.hasLostRoute() { // Its requests have no endpoint, so they are estimated.
			least, most = least/2, 2*most
		}
		if got := int(counted[kind]); got < least || got > most {
			a.fail("the incidents of %q count %d requests as %s; want %d to %d", a.group, got, kind, least, most)
		}
	}
}

// checkNoFailureIsUntold wants each failed request of a fault in some incident, if the fault has had enough for one.
func (a *account) checkNoFailureIsUntold() {
	// The manual asks for twelve. A restart begins anew, and the ends of a partial fault could be chance.
	const enough, doubtful = 12, 4

	for _, h := range a.harms {
		failed := only(h.visits, func(v visit) bool { return v.result() == api.HarmFailed })
		untold := only(failed, func(v visit) bool {
			return !slices.ContainsFunc(a.incidents, func(in api.Incident) bool { return covers(&in, v, a.blur()) })
		})
		needed, allowed := enough, 0
		if a.restart != 0 {
			needed *= 2
		}
		if h.looksUsualAtFirst() {
			allowed = doubtful
		}
		if len(failed) >= needed && len(untold) > allowed {
			a.fail("%d of the %d failed requests of %q in %v are in no incident", len(untold), len(failed), a.group, h.period)
		}
	}
}

// isDue reports whether the manual promises a critical incident for a harm while that lasts.
func (a *account) isDue(h harm) bool { return !h.critical.IsZero() && a.dueAt(h).Before(h.until) }

func (a *account) dueAt(h harm) time.Time {
	due := h.critical.Add(2*a.period + 30*sec)
	if away := a.away(); a.restart != 0 && away.until.After(h.since.Add(-a.period)) && away.since.Before(due) {
		due = away.until.Add(due.Sub(h.since) + a.period + a.downtime)
	}
	return due
}

// isSilenced reports whether the silence of the scene names an endpoint at some time.
func (a *account) isSilenced(e *endpoint, at time.Time) bool {
	return e == a.scene.silenced && !at.After(a.begin.Add(a.scene.silenceEnd()))
}

var goesOn = regexp.MustCompile(`(Still|Silenced): .*`)

// names reports whether a line names an endpoint of a harm. Its note can name the backend of several instead.
func (l line) names(h harm) bool {
	if l.isAllClear() { // It is none for what it says to go on.
		l.text, l.note = goesOn.ReplaceAllString(l.text, ""), goesOn.ReplaceAllString(l.note, "")
	}
	ofBackend := regexp.MustCompile(`endpoints [a-z ]+ at backends? ` + string(h.visits[0].to.backend))
	return slices.ContainsFunc(h.visits, func(v visit) bool { return l.has(v.to.String()) }) || ofBackend.MatchString(l.note)
}

// checkIsTold wants a critical line about the endpoints of critical harm, unless one has come and had no end.
func (a *account) checkIsTold(h harm) {
	due := a.dueAt(h)
	isHeld := slices.ContainsFunc(h.visits, func(v visit) bool { return a.isSilenced(v.to, v.at) })
	if isHeld {
		outside := only(h.visits, func(v visit) bool { return !a.isSilenced(v.to, v.at) })
		if len(outside) == 0 {
			return
		}
		h.critical = criticalAt(outside[0].fault, outside)
		due = a.dueAt(h)
	}
	if !a.isDue(h) {
		return
	}
	var isKnown bool
	for _, l := range a.lines {
		if l.at.Before(due) && l.names(h) && !(l.isAllClear() && l.at.After(h.since)) {
			isKnown = !l.isAllClear() && (isKnown || l.state == "CRITICAL" || l.state == "RETURNED")
		}
	}
	if !isKnown {
		a.fail("nobody knows by %s that the harm of %q in %v is critical", due.UTC().Format(time.TimeOnly), a.group, h.period)
	}
}

func (l line) isAllClear() bool { return l.isEnd() || l.state == "RECOVERED" }

// incidentOf returns the one that has the middle of a harm, or nil.
func (a *account) incidentOf(h harm) *api.Incident {
	found := only(a.incidents, func(in api.Incident) bool { return covers(&in, h.visits[len(h.visits)/2], 0) })
	if len(found) != 1 {
		return nil
	}
	return &found[0]
}

// checkPair wants endpoints and time to decide whether two harms belong together.
func (a *account) checkPair(first, second harm) {
	one, other := a.incidentOf(first), a.incidentOf(second)
	if one == nil || other == nil || !a.isDue(first) || !a.isDue(second) {
		return
	}
	f, g := first.visits[0].fault, second.visits[0].fault
	isSamePlace := f.backend == g.backend && f.only == g.only && f.replica == g.replica
	isOtherCause := f.responses[0] != g.responses[0]
	isApart := second.since.Sub(first.until) > 2*max(a.slackOf(first), a.slackOf(second))
	isBridged := len(a.harms) > 2
	switch {
	case isSamePlace && g.from <= f.until && one.ID != other.ID:
		a.fail("the harm of %q in %v goes on in %v, but has two incidents", a.group, first.period, second.period)
	case isApart && isOtherCause && !isBridged && one.ID == other.ID:
		a.fail("the harm of %q in %v has another cause than that in %v, but the same incident", a.group, second.period, first.period)
	}
	sharesEndpoint := slices.ContainsFunc(second.visits, func(v visit) bool { return first.hits(v.to) })
	hasOwnStart := slices.ContainsFunc(other.Episodes, func(e api.IncidentEpisode) bool {
		return e.Since.Sub(second.since).Abs() <= a.slackOf(second)
	})
	if !sharesEndpoint && !isBridged && !hasOwnStart {
		a.fail("no episode of %q has the start of %v", a.group, second.period)
	}
}

var claimedCounts = regexp.MustCompile(`(\d+) (?:of \d+ |[a-z]+ requests?)`)

func (a *account) checkLine(l line) {
	begun := only(a.harms, func(h harm) bool { return h.since.Before(l.at) && l.names(h) })
	isOutside := func(h harm) bool {
		return slices.ContainsFunc(h.visits, func(v visit) bool { return v.at.Before(l.at) && !a.isSilenced(v.to, l.at) })
	}
	if !slices.ContainsFunc(begun, isOutside) {
		a.untrue(l, "tells of no harm outside a silence")
	}
	if !l.isAllClear() {
		return
	}
	for _, h := range begun {
		isKnown := h.result() == api.HarmFailed && a.isDue(h) && a.dueAt(h).Before(l.at)
		if isKnown && h.until.After(l.at) {
			a.untrue(l, "comes during %v", h.period)
		}
	}
	if l.state == "RECOVERED" {
		return
	}
	// A return or a late export can add to the incident after its closing.
	var claimed []int
	for _, m := range claimedCounts.FindAllStringSubmatch(l.impact, -1) {
		n, _ := strconv.Atoi(m[1]) // The pattern has only digits.
		claimed = append(claimed, n)
	}
	slices.Sort(claimed)
	agrees := slices.ContainsFunc(a.incidents, func(in api.Incident) bool {
		isLonger := in.Since.Before(l.at) && in.Until.After(l.at)
		unsilenced := api.HarmCounts{}
		for _, e := range in.Episodes {
			if e.Joined.IsZero() || a.scene.silenced == nil || !lists(&api.Incident{Endpoints: e.Endpoints}, a.scene.silenced) {
				unsilenced = unsilenced.Plus(e.Counts)
			}
		}
		return isLonger || slices.ContainsFunc([]api.HarmCounts{in.Counts, unsilenced}, func(counts api.HarmCounts) bool {
			return slices.EqualFunc(claimed, slices.Sorted(maps.Values(counts)), func(a int, b uint64) bool { return a == int(b) })
		})
	})
	if !agrees {
		a.untrue(l, "has the counts of no incident in the list")
	}
}

// checkMonth wants the failed requests of each incident, and those that the silence has covered as planned.
func (a *account) checkMonth() {
	months := only(a.report.availability, func(m api.Availability) bool { return m.Group == a.group })
	if len(months) != 1 {
		a.fail("the availability has %d rows for %q", len(months), a.group)
		return
	}
	month := months[0]
	var outages []timerange.Span
	for _, in := range a.incidents {
		var listed uint64
		for _, row := range only(month.Worst, func(row api.HarmfulIncident) bool { return row.ID == in.ID }) {
			listed = row.Failed
		}
		if in.Severity == api.Critical && listed != in.Counts[api.HarmFailed] {
			a.fail("the month has %d failed requests for incident %s; the list has %d", listed, in.ID, in.Counts[api.HarmFailed])
		}
		for _, e := range in.Episodes {
			if e.Severity == api.Critical {
				outages = append(outages, timerange.Span{Since: e.Since, Until: e.Until})
			}
		}
	}
	if most := timerange.Union(outages...).Length() + sec; month.Outage.Seconds > most.Seconds() {
		a.fail("the month of %q has an outage of %v; its incidents have %v", a.group, month.Outage, most)
	}
	planned := func(margin time.Duration) float64 {
		return float64(len(only(a.visits, func(v visit) bool {
			isCovered := slices.ContainsFunc(a.incidents, func(in api.Incident) bool { return covers(&in, v, margin) })
			return v.result() == api.HarmFailed && isCovered && a.isSilenced(v.to, v.at.Add(-margin))
		})))
	}
	least, most := planned(-a.blur()), planned(a.blur())
	if got := float64(month.PlannedFailed); got < math.Floor(least) || got > most {
		a.fail("the month of %q has %.0f planned failures; want %.0f to %.0f", a.group, got, least, most)
	}
}

// printIncidents describes the list.
func (r *reading) printIncidents() (lines []string) {
	clock := func(t time.Time) string { return t.UTC().Format(time.TimeOnly) }
	for _, in := range slices.Backward(r.report.incidents) {
		for _, e := range in.Episodes {
			lines = append(lines, fmt.Sprint("incident ", in.ID, " ", e.Severity, " ", e.Counts, " ", e.Sentence(clock)))
		}
	}
	return lines
}
