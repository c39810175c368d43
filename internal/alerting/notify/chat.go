package notify

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// These bounds keep a message readable, and within the 28 KB that Teams takes.
const (
	maxChatAlerts = 15
	maxChatBytes  = 500 // of one summary or description
)

// chatLine is one line of a message for people.
type chatLine struct {
	state    string // a severity or one of the states below; empty for an explanation
	text     string
	incident string // its id, if it has one
}

const (
	stateResolved  = "resolved"
	stateRecovered = "recovered"
	// stateClosed takes the place of both if nothing shows a recovery.
	stateClosed   = "closed"
	stateReturned = "returned"
	stateOrigin   = "origin"
)

// lines lists the alerts. Alerts with the same description have it once, at their end.
func (m message) lines() []chatLine {
	if m.weekly != nil {
		return m.weekly.chatLines()
	}
	var lines []chatLine
	shown := m.alerts[:min(len(m.alerts), maxChatAlerts)]
	for i, e := range shown {
		if e.step == stepGroupEnd {
			lines = append(lines, m.groupEndLines(e)...)
			continue
		}
		lines = append(lines, m.lineOf(e))
		if e.isEnd() || (e.step == stepOrigin && e.untold() != nil) {
			continue
		}
		description := e.Annotations["description"]
		follows := i+1 < len(shown) && !shown[i+1].resolved() && shown[i+1].Annotations["description"] == description
		if description != "" && !follows && !alerting.IsGeneric(description) {
			lines = append(lines, chatLine{text: short(description)})
		}
	}
	if rest := m.alerts[len(shown):]; len(rest) > 0 {
		resolved := 0
		for _, e := range rest {
			if e.isEnd() {
				resolved++
			}
		}
		lines = append(lines, chatLine{text: fmt.Sprintf("Not shown: %d firing, %d resolved.", len(rest)-resolved, resolved)})
	}
	return lines
}

func (n notice) isEnd() bool { return n.resolved() || n.step == stepEnd }

// lineOf returns the line of one alert.
func (m message) lineOf(n notice) chatLine {
	const moment = "Jan 2 15:04 MST"

	severity, sentence := n.says()
	state, text := string(severity), m.layOut(n, sentence)
	since := n.Since.UTC().Format(moment)
	hasTimes := alerting.IncidentOf(n.Alert) != "" || n.isRetold // Its alert lags behind those of its sentence.
	switch p := n.untold(); {
	case n.isEnd():
		state, text.figures = stateResolved, n.outcome()
		if n.ending() != "" {
			state = stateClosed
		}
		if !hasTimes {
			quoted := strings.TrimSuffix(text.sentence, ".")
			text.sentence = fmt.Sprintf("The alert “%s” fired from %s to %s.", quoted, since, n.Ended.UTC().Format(moment))
		}
		return chatLine{state, text.String(), n.Incident.ID}
	case n.step == stepOrigin && p != nil:
		_, deploy := alerting.CutBackendDeploy(p.Change, p.BackendDeploy)
		deployed := (&api.Health{Summary: deploy}).Sentence(utcClock)
		text = layout{service: text.service, sentence: short(api.OriginSentence(p.Origins) + " " + deployed + " This is incident " + n.Incident.ID + ".")}
		return chatLine{stateOrigin, text.String(), n.Incident.ID}
	case n.step == stepRecovery:
		state = stateRecovered
		text.figures = n.harmSoFar()
		if n.outage.Ending != "" {
			state = stateClosed
		}
	case n.step == stepReturn:
		state = stateReturned
	}
	if !hasTimes {
		text.sentence += " (since " + since + ")"
	}
	return chatLine{state, text.String(), n.Incident.ID}
}

// title says which cluster speaks.
func (m message) title() string {
	if m.weekly != nil {
		return strings.TrimSpace("Binnacle " + short(m.weekly.cluster))
	}
	return strings.TrimSpace("Binnacle " + short(m.alerts[0].Labels["cluster"]))
}

// footer returns the address at the end of a message: that of the incident, if there is only one.
func (m message) footer() string {
	if m.weekly != nil {
		return m.weeklyLink()
	}
	if len(m.alerts) > 1 {
		return m.link("")
	}
	return m.link(m.alerts[0].Incident.ID)
}

// linkLabel says what the link to an incident opens, or the link to all alerts if id is empty.
func linkLabel(id string) string {
	if id == "" {
		return "Open the alerts"
	}
	return "Open incident " + id
}

// footerLabel says what the footer opens.
func (m message) footerLabel() string {
	if m.weekly != nil {
		return "Open the availability"
	}
	if len(m.alerts) > 1 {
		return linkLabel("")
	}
	return linkLabel(m.alerts[0].Incident.ID)
}

// ownLink returns the address of a line's incident, unless the footer has it.
func (m message) ownLink(l chatLine) string {
	if link := m.link(l.incident); l.incident != "" && link != m.footer() {
		return link
	}
	return ""
}

func short(s string) string { return clip(s, maxChatBytes) }

// clip makes one line of at most limit bytes.
func clip(s string, limit int) string {
	return words.Clip(binnacle.Line(strings.Join(strings.Fields(s), " ")), limit-len("…"))
}

// slackText keeps a name from becoming a mention or a link with a false text.
var slackText = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

// slackStyle matches text that Slack would show in bold, italics, struck out or as code.
var slackStyle = regexp.MustCompile("\\*.+\\*|\\b_.+_\\b|~.+~|`.+`")

// slack is the body for an incoming webhook of Slack. Styles cannot be escaped, so a message has no
// markup at all if a summary looks like one.
func (m message) slack() any {
	lines := m.lines()
	markup := m.weekly == nil && !slices.ContainsFunc(lines, func(l chatLine) bool { return l.state != "" && slackStyle.MatchString(l.text) })
	stateForm, linkForm := "%s ", "%[2]s: %[1]s"
	if markup {
		stateForm, linkForm = "*%s* ", "<%s|%s>"
	}
	var b strings.Builder
	for _, l := range lines {
		if l.state != "" {
			fmt.Fprintf(&b, stateForm, strings.ToUpper(l.state))
		}
		b.WriteString(slackText.Replace(l.text))
		if link := m.ownLink(l); link != "" {
			fmt.Fprintf(&b, " "+linkForm, slackText.Replace(link), linkLabel(l.incident))
		}
		b.WriteString("\n")
	}
	title := slackText.Replace(m.title())
	if link := m.footer(); link != "" {
		title += " · " + fmt.Sprintf(linkForm, slackText.Replace(link), m.footerLabel())
	}
	return object{"text": b.String() + title, "mrkdwn": markup, "unfurl_links": false}
}

var teamsColors = map[string]string{
	string(api.Critical): "attention", string(api.Warning): "warning", string(api.Info): "default", stateResolved: "good", stateRecovered: "good", stateReturned: "warning",
	stateOrigin: "default", stateClosed: "warning",
}

// teams is an Adaptive Card for a workflow of Microsoft Teams. It uses text runs,
// because text blocks would read names as Markdown.
func (m message) teams() any {
	var body []object
	for _, l := range append(m.lines(), chatLine{text: m.title()}) {
		var runs []object
		if l.state != "" {
			runs = append(runs, object{"type": "TextRun", "text": strings.ToUpper(l.state) + " ", "weight": "bolder", "color": teamsColors[l.state]})
		}
		runs = append(runs, object{"type": "TextRun", "text": l.text, "isSubtle": l.state == ""})
		if link := m.ownLink(l); link != "" {
			runs = append(runs, object{"type": "TextRun", "text": " " + linkLabel(l.incident), "color": "accent", "selectAction": object{"type": "Action.OpenUrl", "url": link}})
		}
		body = append(body, object{"type": "RichTextBlock", "inlines": runs})
	}
	card := object{"type": "AdaptiveCard", "version": "1.2", "body": body, "msteams": object{"width": "full"}}
	if link := m.footer(); link != "" {
		card["actions"] = []object{{"type": "Action.OpenUrl", "title": m.footerLabel(), "url": link}}
	}
	return object{"type": "message", "attachments": []object{{"contentType": "application/vnd.microsoft.card.adaptive", "content": card}}}
}
