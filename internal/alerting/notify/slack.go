package notify

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// slackText keeps a name from becoming a mention or a link with a false text.
var slackText = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

// slackStyle matches text that Slack would show in bold, italics, struck out or as code.
var slackStyle = regexp.MustCompile("\\*.+\\*|\\b_.+_\\b|~.+~|`.+`")

// slack is the body for an incoming webhook of Slack. That shows the block, and the text only in its notification.
// Mattermost and others read only the text, so it has the whole message too.
//
// Source: Slack's Block Kit reference, "Rich text block".
func (m message) slack() any {
	lines := m.lines()
	// Styles cannot be escaped in the text, so it has no markup at all if a line looks like one.
	markup := m.weekly == nil && !slices.ContainsFunc(lines, func(l chatLine) bool { return slackStyle.MatchString(l.text) })
	bold, linkForm := "", "%[2]s: %[1]s"
	if markup {
		bold, linkForm = "*", "<%s|%s>"
	}
	var text strings.Builder
	var elements []object
	add := func(words string, isBold bool) {
		if words != "" {
			elements = append(elements, object{"type": "text", "text": words, "style": object{"bold": isBold}})
		}
	}
	addLink := func(before, link, label string) {
		if link != "" {
			fmt.Fprintf(&text, before+linkForm, slackText.Replace(link), label)
			add(before, false)
			elements = append(elements, object{"type": "link", "url": link, "text": label})
		}
	}
	for _, l := range lines {
		text.WriteString(l.marked(bold) + slackText.Replace(l.text))
		add(l.marked(""), true)
		add(l.text, l.state != "")
		addLink(" · ", m.ownLink(l), linkLabel(l.target))
		text.WriteString("\n")
		add("\n", false)
	}
	text.WriteString(slackText.Replace(m.title()))
	add(m.title(), false)
	addLink(" · ", m.footer(), m.footerLabel())
	block := object{"type": "rich_text", "elements": []object{{"type": "rich_text_section", "elements": elements}}}
	return object{"text": text.String(), "mrkdwn": markup, "unfurl_links": false, "blocks": []object{block}}
}
