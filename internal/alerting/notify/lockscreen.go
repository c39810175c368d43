package notify

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// A lock screen shows only the first words of a message. This file puts the sentence of an alert into the order
// in which people need it: the service, what has changed, the harm, the cause, the count, and lists of routes last.

// A layout has the parts of a text for people. Each may be empty.
type layout struct {
	service string
	// change says what is new. It ends with a colon or a period.
	change   string
	sentence string
	// figures has the count so far, or the outcome.
	figures string
	routes  string
}

func (l layout) String() string {
	if l.service != "" {
		l.service += ":"
	}
	parts := []string{l.service, l.change, l.sentence, l.figures, l.routes}
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), " ")
}

// layOut returns the layout of a notice, whose sentence is given.
func (m message) layOut(n notice, sentence string) layout {
	l := m.layoutOf(n.groups(), sentence)
	l.moveRoutes(n.endpoints)
	severity, _ := n.says()
	isEscalation := n.step == stepEscalation
	switch {
	case isEscalation && n.Incident.CriticalBecause != "":
		l.change = "Escalated, because " + n.Incident.CriticalBecause + "."
		l.sentence = strings.Replace(l.sentence, " "+n.Incident.WhyCritical(), "", 1)
	case isEscalation && n.Incident.Marked.Level == api.MarkVital:
		because := ", because " + n.Incident.Marked.Because + "."
		l.change = "Escalated" + because
		l.sentence = strings.Replace(l.sentence, " That is critical"+because, "", 1)
	case isEscalation:
		l.change = n.escalation(m.now)
	case n.isNews() && (!n.keepsState || n.step == stepPage): // Otherwise the sentence is that of the whole incident.
		l.change = "New episode:"
	case n.step == stepReturn && n.hasPages && severity == api.Critical: // A chat has this as its state.
		l.change = "Returned:"
	}
	if n.step == stepStart || n.step == stepRepeat || (isEscalation && !n.hasGrown()) {
		l.figures = n.harmSoFar()
	}
	if n.isNews() { // The sentence is about one episode, and the count about the incident.
		l.figures = strings.Replace(l.figures, "so far:", "so far, with the earlier episodes:", 1)
	}
	l.sentence = short(l.sentence)
	return l
}

// layoutOf returns a layout whose service is no longer a part of its sentence.
func (m message) layoutOf(groups []binnacle.Group, sentence string) layout {
	const maxNamed = 3

	l := layout{sentence: sentence}
	if m.services == nil || len(groups) == 0 {
		return l
	}
	var names []string
	directory := m.services()
	for _, g := range groups {
		names = append(names, directory.NameOf(g))
	}
	if len(groups) == 1 {
		l.sentence = withoutMention(l.sentence, directory.Describe(groups[0]))
	}
	slices.Sort(names)
	l.service = words.And(names)
	if len(names) > maxNamed {
		l.service = words.Plural(len(names), "service")
	}
	l.service = short(l.service)
	return l
}

// withoutMention removes the words that place the subject of a sentence in a service, such as "in service shop".
func withoutMention(sentence, described string) string {
	for _, preposition := range []string{" in ", " to ", " of "} {
		before, after, isFound := strings.Cut(sentence, preposition+described)
		isWholeName := after == "" || (strings.ContainsAny(after[:1], " .,:") && !strings.HasPrefix(after, " ("))
		isInSubject := !strings.Contains(before, ": ") && !strings.Contains(before, ". ")
		if isFound && isWholeName && isInSubject {
			return before + after
		}
	}
	return sentence
}

// moveRoutes replaces a list of some of the endpoints in the sentence by their number.
func (l *layout) moveRoutes(endpoints []api.IncidentEndpoint) {
	subject, _, _ := strings.Cut(l.sentence, ": ")
	var named []string
	for _, e := range endpoints {
		name := e.Method + " " + e.Route
		if strings.Contains(subject, " "+name+" ") || strings.Contains(subject, " "+name+", ") {
			named = append(named, name)
		}
	}
	slices.Sort(named)
	named = slices.Compact(named)
	list := words.And(named)
	if len(named) > 1 && strings.Contains(subject, list) {
		l.sentence = strings.Replace(l.sentence, list, words.Plural(len(named), "endpoint"), 1)
		l.routes = short("The endpoints are " + list + ".")
	}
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

// hasGrown reports whether more requests are affected than the receiver has heard of.
func (e entry) hasGrown() bool { return e.told.Requests > 0 && e.Incident.Requests > e.told.Requests }

// escalation says what has changed since the last message. The sentence of any other alert than an incident's says
// that by itself.
func (e entry) escalation(now time.Time) string {
	if alerting.IncidentOf(e.Alert) == "" && !e.isRetold {
		return "Escalated:"
	}
	var changes []string
	if e.hasGrown() {
		changes = append(changes, fmt.Sprintf("from %d to %s", e.told.Requests, words.Count(e.Incident.Requests, "affected request")))
	}
	if e.told.Endpoints > 0 && e.endpointCount > e.told.Endpoints {
		changes = append(changes, fmt.Sprintf("from %d to %d endpoints", e.told.Endpoints, e.endpointCount))
	}
	switch {
	case changes != nil:
		return "Escalated " + strings.Join(changes, ", and ") + "."
	case e.Incident.Since.IsZero():
		return "Escalated:"
	}
	return "Escalated, because it has now lasted " + now.Sub(e.Incident.Since).Round(time.Second).String() + "."
}

// harmSoFar counts what an incident that lasts has harmed, or returns "".
func (e entry) harmSoFar() string {
	if e.over() {
		return e.Incident.Harm()
	}
	return strings.Replace(e.Incident.Harm(), "Affected:", "Affected so far:", 1)
}
