package notify

import (
	"cmp"
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"fmt"
	"html/template"
	netmail "net/mail"
	"slices"
	"strings"

	"github.com/wneessen/go-mail"

	"github.com/binnacle-project/binnacle"
)

// maxSubjectBytes is more than a list of mails shows. The body has the whole title.
const maxSubjectBytes = 160

// A thread is what later mails of a conversation need from its first one.
type thread struct {
	// ID is the part of the first mail's Message-ID before the "@".
	ID string `json:"id"`
	// Subject has no severity and never changes, because some mail programs would begin another thread.
	Subject  string `json:"subject"`
	Incident string `json:"incident,omitempty"`
}

// mailID names the mail of a notice. Another attempt has the same name, so a mailbox can drop a duplicate.
func (n notice) mailID() string {
	facts := fmt.Sprintln(fingerprint(n.Labels), n.Incident.ID, n.Since.UnixNano(), n.Sent.UnixNano(), n.step)
	sum := sha256.Sum256([]byte(facts))
	return fmt.Sprintf("binnacle.%x", sum[:16])
}

// thread returns the thread that a message with one notice continues or begins.
func (m message) thread() thread {
	n := m.alerts[0]
	t := n.Thread
	sameIncident := t.Incident != "" && t.Incident == n.Incident.ID
	continues := t.ID != "" && (n.open() || sameIncident)
	if !continues {
		_, b := n.says()
		b.Service = cmp.Or(m.serviceOf(n.groups()), b.Service)
		t.ID = n.mailID()
		t.Subject = clip("["+m.title()+"] "+titleOf(b), maxSubjectBytes)
	}
	t.Incident = n.Incident.ID
	return t
}

// email returns the mail for a message with one notice.
func (m message) email(from, to netmail.Address) *mail.Msg {
	if m.weekly != nil {
		return m.weeklyEmail(from, to)
	}
	n := m.alerts[0]
	t := m.thread()
	domain := domainOf(from)

	msg := m.newMail(from, to)
	msg.SetMessageIDWithValue(n.mailID() + domain)
	subject := t.Subject
	// Some servers replace the Message-ID. All mails refer to one root, which keeps them together even then.
	references := "<" + t.ID + ".thread" + domain + ">"
	if t.ID != n.mailID() {
		first := "<" + t.ID + domain + ">"
		subject = "Re: " + subject
		references += " " + first
		msg.SetGenHeader(mail.HeaderInReplyTo, first)
	}
	msg.SetGenHeader(mail.HeaderReferences, references)
	msg.Subject(literalHeader(subject))
	return msg
}

func domainOf(a netmail.Address) string { return a.Address[strings.LastIndexByte(a.Address, '@'):] }

// newMail returns a mail with the lines of a message, which still lacks its subject and its id.
func (m message) newMail(from, to netmail.Address) *mail.Msg {
	msg := mail.NewMsg()
	msg.FromMailAddress(&from)
	msg.ToMailAddress(&to)
	msg.SetDateWithValue(m.now)
	msg.SetUserAgent("binnacle/" + binnacle.Version)
	msg.SetGenHeader("Auto-Submitted", "auto-generated") // This prevents out-of-office replies.

	lines := m.lines()
	if lines[0].state != "" {
		msg.SetGenHeader("X-Binnacle-State", lines[0].state)
	}
	var body strings.Builder
	page := mailPage{Sender: m.title(), Link: m.footer(), LinkLabel: m.footerLabel()}
	for _, l := range lines {
		body.WriteString(l.plain() + "\n")
		if m.weekly != nil {
			body.WriteString("\n")
		}
		row := mailRow{IsTitle: l.state != "", Lead: l.lead(), Text: l.text, Color: looks[l.state].mail}
		page.Rows = append(page.Rows, row)
	}
	body.WriteString("\n" + m.title() + "\n")
	if page.Link != "" {
		body.WriteString(page.LinkLabel + ": " + page.Link)
	}
	msg.SetBodyString(mail.TypeTextPlain, body.String())
	_ = msg.AddAlternativeHTMLTemplate(mailTemplate, page) // It writes into memory, and the plain text would do alone.
	return msg
}

// A mailPage is the data of mailTemplate.
type mailPage struct {
	Rows                    []mailRow
	Sender, Link, LinkLabel string
}

type mailRow struct {
	IsTitle           bool
	Lead, Text, Color string
}

//go:embed mail.html
var mailHTML string

// mailTemplate has a table and inline styles, because mail programs drop all other layout. It loads nothing.
var mailTemplate = template.Must(template.New("mail").Parse(mailHTML))

// literalHeader encodes a text that a mail program would take for an encoded word of RFC 2047.
// Package mime leaves such a text as it is if it is ASCII.
func literalHeader(text string) string {
	const runesPerWord = 11 // A word has room for 45 bytes.

	if !strings.Contains(text, "=?") {
		return text
	}
	var encoded []string
	for part := range slices.Chunk([]rune(text), runesPerWord) {
		word := base64.StdEncoding.EncodeToString([]byte(string(part)))
		encoded = append(encoded, "=?UTF-8?b?"+word+"?=")
	}
	return strings.Join(encoded, " ")
}
