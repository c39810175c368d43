package notify

import (
	"fmt"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/brief"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// These bounds keep a message readable, and within the 28 KB that Teams takes.
const (
	maxChatAlerts = 15
	// maxDetailed is how many of those have more than their titles.
	maxDetailed  = 4
	maxChatBytes = 500 // of one line
)

// chatLine is one line of a message for people. A title has a state, and the lines below it have labels.
type chatLine struct {
	state, label string
	text         string
	// target is that of the alert whose last line it is, or empty.
	target string
}

// lead returns the word that stands in bold before the text, or "".
func (l chatLine) lead() string {
	if l.label != "" {
		return l.label + ":"
	}
	return strings.ToUpper(l.state)
}

// A look is how a state is shown.
type look struct {
	// sign is an emoji, and tag its name in ntfy. card is a color of an Adaptive Card, and mail one of CSS.
	sign, tag, card, mail string
}

var (
	red   = look{"🔴", "red_circle", "attention", "#c62828"}
	amber = look{"🟠", "orange_circle", "warning", "#b45309"}
	green = look{"🟢", "green_circle", "good", "#2e7d32"}
	blue  = look{"🔵", "large_blue_circle", "accent", "#1565c0"}
	// looks has no green for a closing without a recovery.
	looks = map[string]look{
		string(api.Critical): red, stateReturned: red, string(api.Warning): amber, stateClosed: amber,
		stateResolved: green, stateRecovered: green, string(api.Info): blue, stateUpdate: blue,
	}
)

// sign returns that of a title with a space after it, or "".
func (l chatLine) sign() string {
	if l.state == "" {
		return ""
	}
	return looks[l.state].sign + " "
}

// plain returns a line without markup, sign or link.
func (l chatLine) plain() string { return strings.TrimSpace(l.lead() + " " + l.text) }

// marked returns the sign, and the lead between two marks for bold text. It ends with a space, unless it is empty.
func (l chatLine) marked(bold string) string {
	if l.lead() == "" {
		return ""
	}
	return l.sign() + bold + l.lead() + bold + " "
}

// lines lists the alerts.
func (m message) lines() (lines []chatLine) {
	if m.weekly != nil {
		return m.weekly.chatLines()
	}
	shown := m.alerts[:min(len(m.alerts), maxChatAlerts)]
	var items []item
	for _, n := range shown {
		items = append(items, m.itemsOf(n)...)
	}
	for i, it := range items {
		lines = append(lines, chatLine{state: it.state, text: short(titleOf(it.Brief))})
		for _, l := range it.Lines {
			if i < maxDetailed {
				lines = append(lines, chatLine{label: string(l.Label), text: short(brief.Text(l.Text, m.clock))})
			}
		}
		lines[len(lines)-1].target = it.target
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

// titleOf leaves the first letter as it is, because a team's own words can begin with a name.
func titleOf(b api.Brief) string {
	if b.Service == "" {
		return b.Headline
	}
	return brief.Title(b)
}

// title says which cluster speaks.
func (m message) title() string {
	if m.weekly != nil {
		return strings.TrimSpace("Binnacle " + short(m.weekly.cluster))
	}
	return strings.TrimSpace("Binnacle " + short(m.alerts[0].Labels["cluster"]))
}

// footer returns the address at the end of a message: that of the alert's target, if there is only one.
func (m message) footer() string {
	if m.weekly != nil {
		return m.weeklyLink()
	}
	if len(m.alerts) > 1 {
		return m.link("")
	}
	return m.link(m.alerts[0].target())
}

// linkLabel says what the link to a target opens, or the link to all alerts if that is empty.
func linkLabel(target string) string {
	if target == "" {
		return "Open the alerts"
	}
	if isPath(target) {
		return "Open the traffic"
	}
	return "Open incident " + target
}

// footerLabel says what the footer opens.
func (m message) footerLabel() string {
	if m.weekly != nil {
		return "Open the availability"
	}
	if len(m.alerts) > 1 {
		return linkLabel("")
	}
	return linkLabel(m.alerts[0].target())
}

// ownLink returns the address of a line's target, unless the footer has it.
func (m message) ownLink(l chatLine) string {
	if link := m.link(l.target); l.target != "" && link != m.footer() {
		return link
	}
	return ""
}

func short(s string) string { return clip(s, maxChatBytes) }

// clip makes one line of at most limit bytes.
func clip(s string, limit int) string {
	return words.Clip(binnacle.Line(strings.Join(strings.Fields(s), " ")), limit-len("…"))
}
