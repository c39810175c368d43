package notify

import (
	"errors"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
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

// ntfyText is the body of a request to a topic. ntfy shows it as it is.
func (m message) ntfyText() string {
	var lines []string
	for _, l := range m.lines() {
		parts := []string{strings.ToUpper(l.state), l.text, m.ownLink(l)}
		lines = append(lines, strings.TrimSpace(strings.Join(parts, " ")))
	}
	if link := m.footer(); link != "" {
		lines = append(lines, m.footerLabel()+": "+link)
	}
	return strings.Join(lines, "\n")
}

func (m message) fitsNtfy() bool { return len(m.ntfyText()) <= maxNtfyBytes }

// ntfy returns the body and the headers. Only a message with critical news is urgent.
func (m message) ntfy() ([]byte, http.Header) {
	header := http.Header{}
	header.Set("Content-Type", "text/plain; charset=utf-8")
	header.Set("X-Title", mime.BEncoding.Encode("utf-8", m.title()))
	header.Set("X-Priority", "default")
	isUrgent := slices.ContainsFunc(m.lines(), func(l chatLine) bool { return l.state == string(api.Critical) || l.state == stateReturned })
	if isUrgent {
		header.Set("X-Priority", "urgent")
	}
	if link := m.footer(); link != "" {
		header.Set("X-Click", link)
	}
	return []byte(words.Clip(m.ntfyText(), maxNtfyBytes)), header
}
