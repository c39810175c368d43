package notify

import (
	"errors"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/internal/report/words"
)

const formatNtfy = "ntfy"

// The limits of a server with its default settings.
//
// Source: ntfy's documentation, "Publishing", "Limitations".
const (
	// maxNtfyBytes is below the length at which a message becomes an attachment.
	maxNtfyBytes = 4000
	ntfyInterval = time.Second
)

// ntfyTemplates has the parameters with which ntfy reads a body as JSON.
var ntfyTemplates = []string{"tpl", "template", "x-template"}

func hasNtfyTemplate(u *url.URL) bool { return slices.ContainsFunc(ntfyTemplates, u.Query().Has) }

// ntfyPriorities has the parameters that set the priority. A header would override them.
var ntfyPriorities = []string{"x-priority", "priority", "prio", "p"}

func hasNtfyPriority(u *url.URL) bool { return slices.ContainsFunc(ntfyPriorities, u.Query().Has) }

// checkNtfyURL refuses a URL without a topic. Its error does not quote the URL, because the topic is a secret.
func checkNtfyURL(u *url.URL) error {
	switch {
	case strings.Trim(u.Path, "/") == "":
		return errors.New("want the URL of a topic, such as https://ntfy.sh/TOPIC")
	case hasNtfyTemplate(u):
		return errors.New("the format ntfy needs no template: remove tpl, t and m from the URL")
	}
	return nil
}

// ntfyText returns the title and the body of a request to a topic. ntfy shows them as they are.
func (m message) ntfyText() (title, body string) {
	var texts []string
	for _, l := range m.lines() {
		texts = append(texts, strings.TrimSpace(l.plain()+" "+m.ownLink(l)))
	}
	footer := m.title()
	if link := m.footer(); link != "" {
		footer += " · " + m.footerLabel() + ": " + link
	}
	if m.weekly != nil {
		return m.title(), strings.Join(append(texts, footer), "\n")
	}
	return texts[0], strings.Join(append(texts[1:], footer), "\n")
}

func (m message) fitsNtfy() bool {
	_, body := m.ntfyText()
	return len(body) <= maxNtfyBytes
}

// ntfy returns the body and the headers. Only a message with critical news is urgent.
func (m message) ntfy() ([]byte, http.Header) {
	title, body := m.ntfyText()
	lines := m.lines()
	header := http.Header{}
	header.Set("Content-Type", "text/plain; charset=utf-8")
	header.Set("X-Title", mime.BEncoding.Encode("utf-8", literalHeader(title)))
	header.Set("X-Priority", "default")
	if slices.ContainsFunc(lines, func(l chatLine) bool { return looks[l.state] == red }) {
		header.Set("X-Priority", "urgent")
	}
	if tag := looks[lines[0].state].tag; tag != "" {
		header.Set("X-Tags", tag)
	}
	if link := m.footer(); link != "" {
		header.Set("X-Click", link)
	}
	return []byte(words.Clip(body, maxNtfyBytes)), header
}
