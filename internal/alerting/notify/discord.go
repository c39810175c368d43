package notify

import (
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/internal/auth/secreturl"
)

const formatDiscord = "discord"

// The limits of a webhook.
//
// Source: Discord's developer documentation, "Execute Webhook" and "Rate Limits".
const (
	maxDiscordLength = 2000
	// discordInterval keeps below 30 messages a minute in one channel.
	discordInterval = 2100 * time.Millisecond
	// discordSuppressEmbeds is the flag that turns the previews of links off.
	discordSuppressEmbeds = 1 << 2
)

// confirmedByDiscord adds wait=true to a webhook's URL. Without it, Discord reports success for a
// message that it has not saved.
func confirmedByDiscord(u *url.URL) *url.URL {
	query := u.Query()
	query.Set("wait", "true")
	u.RawQuery = query.Encode()
	return u
}

// discordWebhook matches the path of a webhook. Its parts are what precedes the version, the version, and the rest.
var discordWebhook = regexp.MustCompile(`^(.*/api)(/v\d+)?(/webhooks/\d+/.+)$`)

// discordVersion is the version of the API that is called. A URL without one gets version 6, whose pauses are
// in milliseconds.
const discordVersion = 10

// withDiscordVersion sets the version in the URL of a webhook, unless that names a later one.
func withDiscordVersion(u *url.URL) *url.URL {
	parts := discordWebhook.FindStringSubmatch(u.Path)
	if parts == nil {
		return u
	}
	version, _ := strconv.Atoi(strings.TrimPrefix(parts[2], "/v")) // It is 0 if there is none.
	u.Path = parts[1] + "/v" + strconv.Itoa(max(version, discordVersion)) + parts[3]
	u.RawPath = ""
	return u
}

// isDiscordHost reports whether a URL is that of Discord itself, and not that of a relay.
func isDiscordHost(u *url.URL) bool {
	return secreturl.HasDomain(u, "discord.com", "discordapp.com")
}

// mayBeDiscordRelay reports whether the URL of a target gets a version that its server may not know.
func (t target) mayBeDiscordRelay() bool {
	typed, err := t.typedAddress()
	if err != nil || !t.isOfDiscord(typed) {
		return false
	}
	path := typed.Path
	return !isDiscordHost(typed) && withDiscordVersion(typed).Path != path
}

// isOfDiscord reports whether a target's URL is meant for Discord, which also reads Slack's format.
func (t target) isOfDiscord(u *url.URL) bool {
	return t.format == formatDiscord || (t.format == formatSlack && strings.HasSuffix(u.Path, "/slack"))
}

// discordPause returns the time until a used-up rate limit allows the next request.
func discordPause(h http.Header) time.Duration {
	if h.Get("X-RateLimit-Remaining") != "0" {
		return 0
	}
	seconds, _ := strconv.ParseFloat(h.Get("X-RateLimit-Reset-After"), 64) // 0 if it is missing
	return boundedSeconds(seconds, maxPause)
}

// discord is the body for a webhook of Discord.
func (m message) discord() any {
	// Escapes can make even one alert too long. Its lines are then cut, so that the link remains.
	const cutBytes = 50
	content := m.discordContent(m.lines())
	for limit := maxChatBytes; utf16Length(content) > maxDiscordLength && limit > 0; limit -= cutBytes {
		lines := m.lines()
		for i := range lines {
			lines[i].text = clip(lines[i].text, limit)
		}
		content = m.discordContent(lines)
	}
	return object{
		"content":          content,
		"allowed_mentions": object{"parse": []string{}},
		"flags":            discordSuppressEmbeds,
	}
}

func (m message) fitsDiscord() bool {
	return utf16Length(m.discordContent(m.lines())) <= maxDiscordLength
}

func (m message) discordContent(lines []chatLine) string {
	var b strings.Builder
	for _, l := range lines {
		b.WriteString(l.marked("**") + discordText(l.text))
		if link := m.ownLink(l); link != "" {
			b.WriteString(" <" + link + ">")
		}
		b.WriteString("\n")
	}
	b.WriteString(discordText(m.title()))
	if link := m.footer(); link != "" {
		b.WriteString(" · " + m.footerLabel() + ": <" + link + ">")
	}
	return b.String()
}

var (
	// discordSyntax matches the characters of Discord's markup, mentions, emoji and links.
	discordSyntax = regexp.MustCompile("[-\\\\*_~`|<>\\[\\]()@#:.]")
	// discordListItem matches the number that would begin a list.
	discordListItem = regexp.MustCompile(`^(\d+)\.( |$)`)
)

// discordText escapes one line, so that Discord shows it as it is. Plain words get no backslashes,
// which would count toward the length.
func discordText(line string) string {
	words := strings.Split(line, " ")
	for i, word := range words {
		if !isPlainWord(word) {
			words[i] = discordSyntax.ReplaceAllString(word, `\$0`)
		}
	}
	return discordListItem.ReplaceAllString(strings.Join(words, " "), `$1\.$2`)
}
