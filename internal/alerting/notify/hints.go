package notify

import (
	"net/url"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/auth/secreturl"
	"github.com/binnacle-project/binnacle/internal/counts/services"
)

// This file finds the settings of a receiver that are valid, but are hardly what was meant.

const escapedAmpersandHint = "Its URL has &amp;, as it does on a web page: write & in its place."

func hasEscapedAmpersand(text string) bool { return strings.Contains(text, "&amp;") }

// formatOfURL returns the format that the service behind a URL reads, or "" if the URL does not tell.
func formatOfURL(u *url.URL) string {
	host := strings.ToLower(u.Hostname())
	isDiscord := discordWebhook.MatchString(u.Path)
	switch {
	case isDiscord && strings.HasSuffix(u.Path, "/slack"), host == "hooks.slack.com":
		return formatSlack
	case isDiscord:
		return formatDiscord
	case strings.Contains(u.Path, "/bot") && strings.HasSuffix(u.Path, "/sendMessage"):
		return formatTelegram
	case secreturl.HasDomain(u, "webhook.office.com", "api.powerplatform.com"):
		return formatTeams
	case host == "chat.googleapis.com":
		return formatGoogleChat
	case host == "ntfy.sh", strings.HasPrefix(host, "ntfy."), hasNtfyTemplate(u):
		return formatNtfy
	}
	return ""
}

// hints returns sentences about the URL of a webhook. They do not quote it.
func (t target) hints() (sentences []string) {
	isWebhook := t.format == formatJSON || (isChat(t.format) && t.format != formatEmail)
	u, err := t.typedAddress()
	if !isWebhook || err != nil {
		return nil
	}
	if hasEscapedAmpersand(u.RawQuery) {
		sentences = append(sentences, escapedAmpersandHint)
	}
	switch format := formatOfURL(u); {
	case format == "", format == t.format:
	case t.isStored():
		sentences = append(sentences, "Its URL seems to need the format "+format+".")
	case format == formatNtfy && hasNtfyTemplate(u):
		sentences = append(sentences, "It sends ntfy the alerts that are meant for programs: write ntfy= before its URL or file, and remove tpl, t and m from the URL.")
	default:
		sentences = append(sentences, "Its URL seems to need the format "+format+": write "+format+"= before the URL or its file.")
	}
	return sentences
}

// hints returns what an operator should change in the settings of a receiver.
func (r *receiver) hints() []string {
	sentences := slices.Concat(r.target.hints(), r.choices.Load().hints)
	if moved := r.movedChat(); moved != "" {
		sentences = append(sentences, moved)
	}
	return append(sentences, r.filter().hints()...)
}

// hints returns sentences about the names and groups of a filter that select nothing, or too much.
func (f filter) hints() []string {
	if f.services == nil || (!f.names.narrows() && f.groups == nil) {
		return nil
	}
	d := f.services()
	sentences := d.Unknown(f.names.choice())
	if selected := d.Select(f.names.choice()); selected.Others != nil {
		sentences = append(sentences, selected.Shared()+", whose alerts it gets too. "+selected.Remedy())
	}
	for _, g := range f.groups {
		if len(d.Of(binnacle.Group(g))) == 0 {
			sentences = append(sentences, "No gateway is in the group "+g+"; --alert-services and --alert-environments take names."+
				services.Offer("service", d.Strings()))
		}
	}
	return sentences
}

// twinAmong returns the receiver of a flag that sends to the same place as a stored one, or nil.
func (r *receiver) twinAmong(all []*receiver) *receiver {
	if !r.target.isStored() {
		return nil
	}
	own := r.target.destination()
	for _, other := range all {
		if !other.target.isStored() && own != "" && other.target.destination() == own {
			return other
		}
	}
	return nil
}
