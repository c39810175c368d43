package notify

import (
	"cmp"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
)

// A chat shows each message beside the earlier ones, so it is told what is new. All other receivers keep one state
// for each alert, which a message replaces. They get the state of the whole incident.

// says returns the severity and the sentence of a notice. The alert of an incident lags behind its episodes.
func (n notice) says() (api.Severity, string) {
	if n.keepsState && n.step != stepPage { // a further page is that of its episode
		return n.state()
	}
	e := n.Incident.News()
	if n.isNews() {
		return e.Severity, e.Sentence(utcClock)
	}
	if e := n.untold(); n.step == stepOrigin && e != nil {
		return cmp.Or(n.Worst, n.Severity()), e.Sentence(utcClock)
	}
	if n.step == stepRecovery {
		return n.outage.Severity, n.recovery()
	}
	if n.step == stepReturn && n.Recovered && n.open() {
		return n.outage.Severity, n.outage.Sentence(utcClock)
	}
	return n.Severity(), n.summaryWithCause()
}

// state returns the severity and the sentence of the whole incident. A smaller episode replaces neither.
func (n notice) state() (api.Severity, string) {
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
	case n.sentence != "" && (n.isNews() || n.step == stepOrigin):
		return severity, n.sentence
	}
	return severity, n.summaryWithCause()
}

// recovery returns the sentence of an outage that has ended, and those of the episodes that last.
func (e entry) recovery() string {
	return strings.Join(strings.Fields(e.outage.Sentence(utcClock)+" "+e.outage.Ending+" "+e.lasting), " ")
}

func (e entry) summaryWithCause() string {
	switch cause := e.Incident.Cause; {
	case cause == "":
		return e.Summary()
	case strings.HasPrefix(cause, "because "):
		return e.Summary() + ", " + cause
	default:
		return e.Summary() + ": " + cause
	}
}

func utcClock(t time.Time) string { return t.UTC().Format("15:04 UTC") }
