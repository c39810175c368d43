package notify

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/report/brief"
)

// A chat shows each message beside the earlier ones, so it is told what is new. All other receivers keep one state
// for each alert, which a message replaces. They get the state of the whole incident.

// says returns the severity and the brief of a notice. The alert of an incident lags behind its episodes.
func (n notice) says() (api.Severity, api.Brief) {
	if n.keepsState && n.step != stepPage { // a further page is that of its episode
		return n.state()
	}
	if n.isNews() {
		e := n.Incident.News()
		return e.Severity, e.Brief
	}
	if e := n.untold(); n.step == stepOrigin && e != nil {
		return cmp.Or(n.Worst, n.Severity()), e.Brief
	}
	if n.step == stepRecovery {
		return n.outage.Severity, n.recovery()
	}
	if n.step == stepReturn && n.Recovered && n.open() {
		return n.outage.Severity, n.outage.Brief
	}
	return n.Severity(), n.ofAlert()
}

// state returns the severity and the brief of the whole incident. A smaller episode replaces neither.
func (n notice) state() (api.Severity, api.Brief) {
	severity := n.Severity()
	if news := n.Incident.News(); n.isNews() && alerting.Worse(news.Severity, severity) {
		severity = news.Severity
	}
	if n.open() && alerting.Worse(n.Worst, severity) {
		severity = n.Worst
	}
	switch {
	case severity == api.Critical && !n.outage.Until.IsZero() && !n.over():
		return severity, n.recovery()
	case n.hasBrief() && (n.isNews() || n.step == stepOrigin):
		return severity, n.brief
	}
	return severity, n.ofAlert()
}

// recovery returns the brief of an outage that has ended, and mentions the episode that lasts.
func (e entry) recovery() api.Brief {
	return e.withLasting(brief.Note(e.outage.Brief, e.outage.Ending))
}

func (e entry) withLasting(b api.Brief) api.Brief {
	if e.lasting.Headline == "" {
		return b
	}
	return brief.Mention(b, "Still", e.lasting)
}

// hasBrief reports whether the incident of an alert tells it. Otherwise only its rule does.
func (e entry) hasBrief() bool { return e.brief.Headline != "" }

// ofAlert returns the brief of the alert's incident, or else one with the words of its rule.
func (e entry) ofAlert() api.Brief {
	description := e.Annotations["description"]
	if alerting.IsGeneric(description) || e.isRetold {
		description = ""
	}
	if e.hasBrief() {
		b := brief.Note(e.brief, description)
		if e.hasOwnSummary {
			b.Headline = e.Summary()
		}
		return b
	}
	ofRule := func(text string) string { return text }
	if alerting.IsBuiltIn(e.Name()) {
		ofRule = withoutFlags
	}
	b := brief.OfText(cmp.Or(ofRule(strings.TrimSpace(e.Summary())), e.Name()))
	b = brief.With(b, api.BriefCause, brief.Words(ofRule(e.Incident.Cause)))
	return brief.During(brief.Note(b, ofRule(description)), e.Since, e.Ended)
}

var (
	// clause matches a sentence, or a part of one that ends with a semicolon or a colon.
	clause = regexp.MustCompile(`.+?(?:[.;:] |$)`)
	// flag matches one of a command line, and flagInBrackets one that only explains the words before it.
	flag           = regexp.MustCompile(`(^|[ (\x60])--[a-z]`)
	flagInBrackets = regexp.MustCompile(` \(--[^)]*\)`)
)

// withoutFlags leaves out the advice that names a flag, which nobody can follow on a phone. The status has it.
func withoutFlags(text string) string {
	clauses := clause.FindAllString(flagInBrackets.ReplaceAllString(text, ""), -1)
	return strings.TrimRight(strings.Join(slices.DeleteFunc(clauses, flag.MatchString), ""), ";: ")
}

// mentions reports whether a message with a brief has some words.
func mentions(b api.Brief, words string) bool {
	return slices.ContainsFunc(b.Lines, func(l api.BriefLine) bool {
		return strings.Contains(short(brief.Text(l.Text, time.Time.String)), words)
	})
}
