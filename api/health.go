package api

import (
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
)

// Health says in words how the cluster is. The web UI and `binnacle status` both show it.
type Health struct {
	// Summary is what a person reads first: how many nodes serve, what fails and
	// since when. Its phrases follow each other without anything between.
	Summary []Phrase `json:"summary"`
	// Attention lists what needs a person, the worst first. Lines of the severity Info come last
	// and need nobody.
	Attention []Trouble `json:"attention"`
	// Incidents lists the incidents of the traffic that need attention. Each has a line in
	// Attention, or is left to the line of the failed rollout that caused it.
	Incidents []Incident `json:"incidents,omitempty"`
}

// Phrase is a piece of a text: words, or a time that clients format in their own time zone.
type Phrase struct {
	Text string    `json:"text,omitempty"`
	Time time.Time `json:"time,omitzero"`
	// Severity is set on what is wrong, and Link is the path of its view on the page.
	Severity Severity `json:"severity,omitempty"`
	Link     string   `json:"link,omitempty"`
}

// Severity says how soon a person should look.
type Severity string

// The severities. Info is what is going on as it was ordered.
const (
	Critical Severity = "critical"
	Warning  Severity = "warning"
	Info     Severity = "info"
)

// Trouble is one thing that needs attention.
type Trouble struct {
	// Key stays the same for as long as the trouble lasts.
	Key      string   `json:"key"`
	Severity Severity `json:"severity"`
	// Subject and Text read as one sentence: whom it is about, and what is wrong.
	Subject string `json:"subject"`
	Text    string `json:"text"`
	Link    string `json:"link"`
	// Group is set if it concerns the gateways or a rollout of one group.
	Group binnacle.Group `json:"group,omitempty"`
	// OfService says that it concerns the service of Group. That can be the empty group of a cluster's first service.
	OfService bool `json:"of_service,omitempty"`
	// Since is when it began, if that is known.
	Since time.Time `json:"since,omitzero"`
	// Longer is never set.
	Longer bool `json:"longer,omitempty"`
	// Incident is set if the trouble was found in the traffic. Its Summary and Change
	// then say the same as Subject, Text and Since, with links.
	Incident *Incident `json:"incident,omitempty"`
	// Averted is set for a rollout that its gate has stopped and taken back. No request is harmed any more.
	Averted bool `json:"averted,omitempty"`
}

// Sentence writes the summary as one text; moment writes times.
func (h *Health) Sentence(moment func(time.Time) string) string {
	if h == nil {
		return ""
	}
	var b strings.Builder
	for _, p := range h.Summary {
		b.WriteString(p.Text)
		if !p.Time.IsZero() {
			b.WriteString(moment(p.Time))
		}
	}
	return b.String()
}
