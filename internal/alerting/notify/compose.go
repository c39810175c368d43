package notify

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/report/brief"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// This file makes the message of one notice for people. A lock screen shows only its title, so that has the state,
// the service, what is new, and what is broken.

// The states beside the severities.
const (
	stateResolved  = "resolved"
	stateRecovered = "recovered"
	// stateClosed takes the place of both if nothing shows a recovery.
	stateClosed   = "closed"
	stateReturned = "returned"
	stateUpdate   = "update"
)

// An item is what a message says of one alert.
type item struct {
	state string
	api.Brief
	// target is that of its link, or empty.
	target string
}

// itemsOf returns one item, or one for each group or cause that is well again.
func (m message) itemsOf(n notice) (items []item) {
	if n.step != stepGroupEnd {
		return []item{m.itemOf(n)}
	}
	for _, p := range n.returnedGroups[:min(len(n.returnedGroups), maxChatAlerts)] {
		it := closing(brief.Note(p.Brief, p.Ending), p.InHarm(m.now), p.Ending == "")
		it.Service, it.target = m.serviceOf(p.Groups), n.Incident.ID
		if p.Groups == nil {
			it = it.ofPart()
			it.Brief = n.withLasting(it.Brief)
			it.Service = m.serviceOf(n.groups())
		}
		items = append(items, it)
	}
	return items
}

func (m message) itemOf(n notice) item {
	severity, b := n.says()
	it := item{state: string(severity), Brief: b}
	switch p := n.untold(); {
	case n.isEnd():
		it = n.end()
	case n.step == stepRecovery:
		it = closing(b, n.outage.InHarm(m.now), n.outage.Ending == "").ofPart()
	case n.step == stepOrigin && p != nil && !n.keepsState:
		it = rootCause(p)
	case n.step == stepEscalation:
		it.Brief = brief.Note(b, n.warningHad())
		it.Headline = "escalated: " + it.Headline
	case n.isNews() && !n.keepsState && isRelapse(n.Incident.News()):
		it.state = stateReturned
	case n.isNews() && (!n.keepsState || n.step == stepPage): // Otherwise the brief is that of the whole incident.
		it.Headline = "new problem: " + it.Headline
	case n.step == stepReturn && !n.hasPages:
		it.state = stateReturned
	case n.step == stepReturn && severity == api.Critical:
		it.Headline = "returned: " + it.Headline
	case n.step == stepRepeat && !n.hasPages:
		it.Headline = "still: " + it.Headline
	}
	if groups := n.groups(); !n.hasBrief() && len(groups) == 1 && m.services != nil {
		it.Headline = withoutMention(it.Headline, m.services().Describe(groups[0]))
	}
	it.Service, it.target = cmp.Or(m.serviceOf(n.groups()), it.Service), n.target()
	return it
}

// withoutMention removes from the words of a rule those that place it in a service, such as "in service shop",
// because the title begins with that.
func withoutMention(headline, described string) string {
	for _, preposition := range []string{" in ", " to ", " of "} {
		before, after, isFound := strings.Cut(headline, preposition+described)
		isWholeName := after == "" || (strings.IndexAny(after, " .,:”") == 0 && !strings.HasPrefix(after, " ("))
		if isFound && isWholeName {
			return before + after
		}
	}
	return headline
}

func (n notice) isEnd() bool { return n.resolved() || n.step == stepEnd }

// end returns the last item of a conversation. Only an incident can show a recovery. An alert has just ended.
func (n notice) end() item {
	b := n.ofAlert()
	if n.hasBrief() && n.over() {
		b = brief.Note(n.brief, n.ending())
		b = brief.During(b, cmp.Or(n.start, n.Incident.Since), n.Incident.Until)
		return closing(b, n.lasted(), n.ending() == "")
	}
	if n.Name() == alerting.ThresholdRule {
		b.Headline = cmp.Or(n.Annotations[alerting.AnnotationName], b.Headline)
	}
	ended := api.Brief{Headline: fmt.Sprintf("the alert “%s” has ended, after %s", b.Headline, roundly(n.lasted()))}
	if n.hasBrief() { // A changed rule can end before its incident.
		ended = brief.With(ended, api.BriefImpact, brief.Line(b, api.BriefImpact))
	}
	return item{state: stateResolved, Brief: brief.During(ended, n.Since, n.Ended)}
}

// closing returns the item for the brief of some harm that is over.
func closing(b api.Brief, lasted time.Duration, hasRecovered bool) item {
	after := "after " + roundly(lasted)
	switch {
	case !hasRecovered:
		b.Headline = "no recovery seen " + after + ": " + b.Headline
		return item{state: stateClosed, Brief: b}
	case b.Recovery == "": // A version up to 0.10 has described it.
		b.Headline = "over " + after + ": " + b.Headline
	default:
		b.Headline = b.Recovery + ", " + after
	}
	return item{state: stateResolved, Brief: b}
}

// ofPart returns a closing that is about only a part of its incident.
func (it item) ofPart() item {
	if it.state == stateResolved {
		it.state = stateRecovered
	}
	return it
}

func roundly(d time.Duration) string { return max(d.Round(time.Second), time.Second).String() }

// rootCause returns the item that says where the traces of an episode lead.
func rootCause(p *api.IncidentEpisode) item {
	b := brief.OfText(api.OriginSentence(p.Origins))
	b.Headline = strings.ToLower(b.Headline[:1]) + b.Headline[1:]
	b = brief.With(b, api.BriefImpact, brief.Words(p.Brief.Headline))
	_, deploy := alerting.CutBackendDeploy(p.Change, p.BackendDeploy)
	b = brief.With(b, api.BriefChange, deploy)
	b = brief.With(b, api.BriefSince, brief.Line(p.Brief, api.BriefSince))
	return item{state: stateUpdate, Brief: b}
}

// warningHad says what has grown since the last message, or returns "".
func (e entry) warningHad() string {
	var less []string
	if e.told.Requests > 0 && e.Incident.Requests > e.told.Requests {
		less = append(less, words.Count(e.told.Requests, "affected request"))
	}
	if e.told.Endpoints > 0 && e.endpointCount > e.told.Endpoints {
		less = append(less, words.Plural(e.told.Endpoints, "endpoint"))
	}
	if less == nil {
		return ""
	}
	return "The warning had " + words.And(less)
}

// serviceOf names some groups, or counts them.
func (m message) serviceOf(groups []binnacle.Group) string {
	const maxNamed = 3

	if m.services == nil || len(groups) == 0 {
		return ""
	}
	if len(groups) > maxNamed {
		return words.Plural(len(groups), "service")
	}
	var names []string
	directory := m.services()
	for _, g := range groups {
		names = append(names, directory.NameOf(g))
	}
	slices.Sort(names)
	return words.And(names)
}

// groups returns those that an alert is about, or nil for a problem of the manager.
func (e entry) groups() []binnacle.Group {
	if len(e.Incident.Groups) > 0 {
		return e.Incident.Groups
	}
	if g, ok := alerting.GroupOf(e.Alert); ok {
		return []binnacle.Group{g}
	}
	return nil
}

// clock writes a time in the team's zone. It has a date unless it is of today.
func (m message) clock(t time.Time) string {
	zone := cmp.Or(m.zone, time.UTC)
	if t = t.In(zone); t.Format(time.DateOnly) == m.now.In(zone).Format(time.DateOnly) {
		return t.Format("15:04 MST")
	}
	return t.Format("Jan 2 15:04 MST")
}

// sentence writes a brief as one text.
func (m message) sentence(b api.Brief) string { return brief.Text(brief.Sentence(b), m.clock) }
