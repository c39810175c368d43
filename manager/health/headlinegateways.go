package health

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// gatewaysSentence gives the gateways, their version, the last deploy and where alerts go.
func (s *service) gatewaysSentence() []api.Phrase {
	phrases := s.servingClause()
	for _, clause := range [][]api.Phrase{s.lastChangeClause(), s.budgetClause(), s.alertsClause(), s.marksClause(), s.silenceClause()} {
		if len(clause) > 0 {
			phrases = append(phrases, api.Phrase{Text: "; "})
			phrases = append(phrases, clause...)
		}
	}
	return append(phrases, api.Phrase{Text: "."})
}

// servingClause says how many gateways serve, and what they run: "2 gateways serve version 1.4.0".
func (s *service) servingClause() []api.Phrase {
	count := countServing(s.gateways, s.seen.Now)
	serving := count.serving + count.unmanaged
	expected := count.expected + count.unmanaged

	subject := api.Phrase{Text: words.Plural(serving, "gateway"), Link: "/nodes"}
	predicate := words.Agree(serving, " is serving", " are serving")
	if runs := s.versions(); len(runs) > 0 && serving > 0 {
		predicate = words.Agree(serving, " serves ", " serve ") + words.And(runs)
	}
	switch {
	case serving < expected:
		subject.Text = words.Exact(serving) + " of " + words.Plural(expected, "gateway")
		subject.Severity = api.Critical
	case expected+count.drained == 0:
		subject.Text = "No gateway"
		predicate = " is reporting"
	case serving == 0:
		subject.Text = "No gateway"
		predicate = " is serving"
	}
	if count.drained > 0 {
		predicate += ", and " + words.Exact(count.drained) + words.Agree(count.drained, " is drained", " are drained")
	}
	return []api.Phrase{subject, {Text: predicate}}
}

// versions names what the live gateways run: the revisions of nodes, and the versions of the others.
func (s *service) versions() []string {
	const (
		most     = 3
		maxBytes = 40 // A sender chooses its own version.
	)
	var names []string
	for _, n := range s.gateways {
		switch {
		case n.State != api.Alive:
		case !n.Managed && n.Version != "" && n.Version != "undefined": // KrakenD sends that for none.
			names = append(names, "version "+words.Clip(binnacle.Line(n.Version), maxBytes))
		case n.Ledger != nil && n.Ledger.Applied != nil && n.Ledger.Applied.Number > 0:
			names = append(names, fmt.Sprintf("revision %d", n.Ledger.Applied.Number))
		default:
			names = append(names, "an unnamed version")
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	switch {
	case slices.Equal(names, []string{"an unnamed version"}):
		return nil
	case len(names) > most:
		return []string{words.Plural(len(names), "version")}
	}
	return names
}

// lastChangeClause gives the outcome of the newest rollout or deploy. It is empty if there has been none.
func (s *service) lastChangeClause() []api.Phrase {
	c := s.lastChange
	if c == nil {
		return nil
	}
	return []api.Phrase{
		{Text: "the last " + c.Kind, Link: c.Link},
		{Text: " ("}, {Time: c.Started}, {Text: ") " + c.Outcome},
	}
}

// receiverNames has the formats of receivers as people write them.
var receiverNames = map[string]string{
	"alertmanager": "Alertmanager",
	"discord":      "Discord",
	"email":        "e-mail",
	"googlechat":   "Google Chat",
	"json":         "a webhook",
	"pagerduty":    "PagerDuty",
	"slack":        "Slack",
	"teams":        "Teams",
	"telegram":     "Telegram",
}

// receiverName says where a receiver's messages go. Other chats take Slack's format too, so their hosts name them.
func receiverName(r *api.AlertReceiver) string {
	format, _, _ := strings.Cut(cmp.Or(r.Format, r.Name), "-")
	host := (&url.URL{Host: r.Host}).Hostname()
	isSlack := host == "" || strings.HasSuffix(host, ".slack.com") || strings.HasSuffix(host, ".slack-gov.com")
	if format == "slack" && !isSlack {
		return "the chat at " + r.Host
	}
	return cmp.Or(receiverNames[format], r.Name)
}

// hears reports whether a receiver gets the alerts of a group.
func hears(r *api.AlertReceiver, g binnacle.Group) bool {
	isListed := r.Groups == "" || slices.Contains(strings.Split(r.Groups, ","), string(g))
	return isListed && !slices.Contains(strings.Split(r.GroupsLeftOut, ","), filter.GroupText(g))
}

// IsUnheard reports whether there are receivers, and none of them gets the alerts of a group.
func IsUnheard(receivers []api.AlertReceiver, g binnacle.Group) bool {
	return len(receivers) > 0 && !slices.ContainsFunc(receivers, func(r api.AlertReceiver) bool { return hears(&r, g) })
}

func (s *service) isUnheard() bool { return IsUnheard(s.seen.Alerts.Receivers, s.group) }

func (s *service) silencedUntil() time.Time {
	if s.seen.SilencedUntil == nil {
		return time.Time{}
	}
	return s.seen.SilencedUntil(s.group)
}

// receivers names those that hear of the service, and accept its messages.
func (s *service) receivers() (names []string) {
	for _, r := range s.seen.Alerts.Receivers {
		name := receiverName(&r)
		if hears(&r, s.group) && r.Error == "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// alertsClause names the receivers that hear of the service.
func (s *service) alertsClause() []api.Phrase {
	var names []string
	for _, r := range s.seen.Alerts.Receivers {
		name := receiverName(&r)
		if r.Error != "" {
			name += " (whose last delivery failed)"
		}
		if hears(&r, s.group) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	switch {
	case s.seen.Alerts.Silent && !slices.Contains(s.seen.Alerts.Heard, s.group):
		return []api.Phrase{{Text: "nobody is alerted", Severity: api.Warning, Link: alertsLink}, {Text: ", because this restored manager is silent"}}
	case s.isUnheard():
		return []api.Phrase{
			{Text: "nobody is alerted", Severity: api.Warning, Link: alertsLink},
			{Text: ", because each receiver is limited to other services"},
		}
	case len(names) == 0:
		return []api.Phrase{{Text: "nobody is alerted", Link: alertsLink}}
	}
	return []api.Phrase{{Text: "alerts go to "}, {Text: words.And(names), Link: alertsLink}}
}

// marksClause is empty unless endpoints of the service are marked vital or optional.
func (s *service) marksClause() []api.Phrase {
	n := s.seen.MarkCounts[s.group]
	if n == 0 {
		return nil
	}
	return []api.Phrase{{Text: "it has "}, {Text: words.Plural(n, "mark"), Link: "/marks"}}
}

// silenceClause is empty unless the whole service is silenced.
func (s *service) silenceClause() []api.Phrase {
	until := s.silencedUntil()
	if until.IsZero() {
		return nil
	}
	return []api.Phrase{{Text: "it is "}, {Text: "silenced", Severity: api.Warning, Link: alertsLink}, {Text: " until "}, {Time: until}}
}

func (s *service) spentBudgets() []string {
	if s.seen.SpentBudgets == nil {
		return nil
	}
	return s.seen.SpentBudgets(s.group)
}

// budgetClause says which error budgets are spent, if any is.
func (s *service) budgetClause() []api.Phrase {
	names := s.spentBudgets()
	var text string
	switch {
	case len(names) == 0:
		return nil
	case len(names) > 1:
		text = words.Plural(len(names), "error budget") + " are spent"
	case names[0] == api.ServiceObjective:
		text = "its error budget is spent"
	default:
		text = "the error budget of " + names[0] + " is spent"
	}
	return []api.Phrase{{Text: text, Link: "/objectives"}}
}
