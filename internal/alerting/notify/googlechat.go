package notify

import (
	"regexp"
	"strings"
	"time"
)

const formatGoogleChat = "googlechat"

// The limits of a webhook.
//
// Source: Google Chat's documentation, "Usage limits" and "Format messages".
const (
	// maxGoogleChatLength is that of a text that the app shows whole. It stays below the 32,000 bytes of a request.
	maxGoogleChatLength = 4000
	// googleChatInterval keeps below one request a second in one space.
	googleChatInterval = 1100 * time.Millisecond
)

// googleChat is the body for a webhook of Google Chat, which refuses any field that it does not know.
func (m message) googleChat() any { return object{"text": m.googleChatText()} }

func (m message) fitsGoogleChat() bool { return utf16Length(m.googleChatText()) <= maxGoogleChatLength }

// googleChatText has its links as plain URLs, because a lock screen shows the markup of a link.
func (m message) googleChatText() string {
	var b strings.Builder
	for _, l := range m.lines() {
		b.WriteString(l.marked("*") + googleChatLiteral(l.text))
		if link := m.ownLink(l); link != "" {
			b.WriteString(" " + link)
		}
		b.WriteString("\n")
	}
	b.WriteString(googleChatLiteral(m.title()))
	if link := m.footer(); link != "" {
		b.WriteString(" · " + m.footerLabel() + ": " + link)
	}
	return b.String()
}

var (
	// googleChatWord matches a command in backquotes, or else a word.
	googleChatWord = regexp.MustCompile("`[^`]+`|[^ `]+|`")
	// googleChatStyle matches a word that could begin or end a style.
	googleChatStyle = regexp.MustCompile(`[*~]|\b_|_\b`)
)

// googleChatLiteral keeps a line from becoming a style, a mention or a link with a false text. Google Chat has no
// escapes. It reads no style within code, and no <users/all> with a zero-width space in it.
func googleChatLiteral(line string) string {
	line = strings.ReplaceAll(line, "<", "<\u200b")
	return googleChatWord.ReplaceAllStringFunc(line, func(word string) string {
		switch {
		case word == "`":
			return "'"
		case word[0] != '`' && googleChatStyle.MatchString(word):
			return "`" + word + "`"
		}
		return word
	})
}
