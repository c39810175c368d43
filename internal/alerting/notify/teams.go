package notify

// teams is an Adaptive Card for a workflow of Microsoft Teams. It uses text runs,
// because text blocks and fact sets would read names as Markdown.
func (m message) teams() any {
	var body []object
	for _, l := range append(m.lines(), chatLine{text: m.title()}) {
		block := object{"type": "RichTextBlock"}
		lead := object{"type": "TextRun", "text": l.marked(""), "weight": "bolder"}
		runs := []object{{"type": "TextRun", "text": l.text}}
		switch {
		case l.state != "":
			runs[0]["weight"] = "bolder"
			lead["color"] = looks[l.state].card
			runs = []object{lead, runs[0]}
		case l.label != "":
			block["spacing"] = "none"
			runs = []object{lead, runs[0]}
		default:
			runs[0]["isSubtle"] = true
		}
		if link := m.ownLink(l); link != "" {
			action := object{"type": "Action.OpenUrl", "url": link}
			runs = append(runs, object{"type": "TextRun", "text": " " + linkLabel(l.target), "color": "accent", "selectAction": action})
		}
		block["inlines"] = runs
		body = append(body, block)
	}
	card := object{"type": "AdaptiveCard", "version": "1.2", "body": body, "msteams": object{"width": "full"}}
	if link := m.footer(); link != "" {
		card["actions"] = []object{{"type": "Action.OpenUrl", "title": m.footerLabel(), "url": link}}
	}
	return object{"type": "message", "attachments": []object{{"contentType": "application/vnd.microsoft.card.adaptive", "content": card}}}
}
