package notify

import (
	"cmp"
	"net/url"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/counts/services"
)

// The formats of receivers.
const (
	formatAlertmanager = "alertmanager"
	formatJSON         = "json"
	formatSlack        = "slack"
	formatTeams        = "teams"
	formatPagerDuty    = "pagerduty"
	formatEmail        = "email"
)

// forPeople reports whether a format tells of each cause once. The others are read by programs, which
// get every alert by its labels.
func forPeople(format string) bool { return format != formatAlertmanager && format != formatJSON }

func readersOf(format string) alerting.Readers {
	if forPeople(format) {
		return alerting.People
	}
	return alerting.Programs
}

// isChat reports whether a format shows each message beside the earlier ones, as a mailbox does too.
func isChat(format string) bool {
	return forPeople(format) && format != formatPagerDuty
}

// formats make the JSON body of a request.
var formats = map[string]func(message) any{
	formatAlertmanager: message.alertmanager,
	formatJSON:         message.json,
	formatSlack:        message.slack,
	formatTeams:        message.teams,
	formatPagerDuty:    message.pagerDuty,
	formatDiscord:      message.discord,
	formatTelegram:     message.telegram,
	formatGoogleChat:   message.googleChat,
}

// message is what one request tells.
type message struct {
	receiver   string
	routingKey string      // of PagerDuty
	page       string      // the manager's page; may be empty
	alerts     []notice    // at least one; firing ones first
	weekly     *weeklyText // takes the place of the alerts
	now        time.Time
	// services is Options.Services.
	services func() services.Directory
	// zone is that of its times. Nil means UTC.
	zone *time.Location
}

type object = map[string]any

// target returns what the link of an alert opens: the path of a threshold's traffic, or else the id of its incident.
func (e entry) target() string {
	if alerting.IsOfThreshold(e.Alert) {
		return e.Annotations[alerting.AnnotationLink]
	}
	return e.Incident.ID
}

func isPath(target string) bool { return strings.HasPrefix(target, "/") }

// link returns the address of a target on the page, or that of all alerts if it is empty. It
// returns "" if the page's address is not known.
func (m message) link(target string) string {
	switch page := strings.TrimRight(m.page, "/"); {
	case page == "":
		return ""
	case target == "":
		return page + "/alerts"
	case isPath(target):
		return page + target
	default:
		return page + "/incidents/" + url.PathEscape(target)
	}
}

// outcome says how long a resolved alert has lasted, and what harm its incident has done.
func (e entry) outcome() string {
	text := "It lasted " + roundly(e.lasted())
	switch {
	case e.Incident.Card.Paused > 0:
		text += ", without its pauses"
	case e.Incident.Returns > 0:
		text += ", with pauses"
	}
	return strings.Join(strings.Fields(text+". "+e.ending()+" "+e.Incident.Harm()), " ")
}

// lasted returns the time in harm of an incident, or else that for which its alert has fired.
func (e entry) lasted() time.Duration {
	in := e.Incident
	in.Since = cmp.Or(in.Since, e.Since)
	return in.InHarm(e.Ended)
}

// ending says why the incident has ended, if nothing shows a recovery. Earlier versions have stored only that its level is usual.
func (e entry) ending() string {
	if e.Incident.Ending == "" && !e.Incident.UsualSince.IsZero() && e.over() {
		return "This level now counts as usual."
	}
	return e.Incident.Ending
}

const (
	// Alertmanager keeps alerts in memory only and expects to hear of them again and
	// again. It resolves an alert by itself when its lifetime has passed.
	alertmanagerRepeat   = time.Minute
	alertmanagerLifetime = 4 * alertmanagerRepeat
)

type wireAlert struct {
	Status       string            `json:"status,omitempty"`
	Labels       map[string]string `json:"labels"`
	Annotations  map[string]string `json:"annotations"`
	StartsAt     time.Time         `json:"startsAt"`
	EndsAt       time.Time         `json:"endsAt"`
	GeneratorURL string            `json:"generatorURL,omitempty"`
	Fingerprint  string            `json:"fingerprint,omitempty"`
}

func (m message) wire(e notice) wireAlert {
	if e.resolved() && e.over() {
		e.annotate("outcome", e.outcome())
	}
	if _, b := e.says(); e.hasBrief() && b.Headline != e.Summary() { // A team's own summary stays as it is.
		e.annotate("summary", m.sentence(b))
	}
	return wireAlert{Labels: e.Labels, Annotations: e.Annotations, StartsAt: e.Since, EndsAt: e.Ended, GeneratorURL: m.link(e.target())}
}

// alertmanager is the body of POST /api/v2/alerts.
func (m message) alertmanager() any {
	var list []wireAlert
	for _, e := range m.alerts {
		a := m.wire(e)
		if !e.resolved() {
			a.EndsAt = m.now.Add(alertmanagerLifetime)
		}
		if a.EndsAt.Before(a.StartsAt) { // the clock was set back; Alertmanager would refuse it for ever
			a.StartsAt = a.EndsAt
		}
		list = append(list, a)
	}
	return list
}
