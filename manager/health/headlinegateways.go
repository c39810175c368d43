package health

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/events"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// gatewaysSentence gives the gateways, their version, the last deploy and where alerts go.
func (s *service) gatewaysSentence(deploys []api.Event) []api.Phrase {
	phrases := s.servingClause()
	for _, clause := range [][]api.Phrase{s.lastChangeClause(deploys), s.alertsClause()} {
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
	if runs := s.versions(); runs != "" && serving > 0 {
		predicate = words.Agree(serving, " serves ", " serve ") + runs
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
func (s *service) versions() string {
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
		return ""
	case len(names) > most:
		return words.Plural(len(names), "version")
	}
	return words.And(names)
}

// lastChangeClause gives the outcome of the newest rollout or deploy. It is empty if there has been none.
func (s *service) lastChangeClause(deploys []api.Event) []api.Phrase {
	for _, r := range slices.Backward(s.seen.Rollouts) {
		if r.Group == s.group {
			return rolloutClause(&r)
		}
	}
	for _, e := range slices.Backward(deploys) {
		if e.Group == s.group {
			return deployClause(&e)
		}
	}
	return nil
}

var rolloutOutcomes = map[api.RolloutState]string{
	api.RolloutQueued:      "is queued",
	api.RolloutRunning:     "is in progress",
	api.RolloutPaused:      "is paused",
	api.RolloutRollingBack: "is being rolled back",
	api.RolloutCompleted:   "was completed",
	api.RolloutFailed:      "failed",
	api.RolloutAborted:     "was aborted",
	api.RolloutSuperseded:  "was superseded",
}

func rolloutClause(r *api.Rollout) []api.Phrase {
	return []api.Phrase{
		{Text: "the last rollout", Link: link("rollouts", r.ID)},
		{Text: " ("}, {Time: r.Started}, {Text: ") " + rolloutOutcomes[r.State]},
	}
}

var deployOutcomes = map[string]string{
	events.DeployPassed:       "passed",
	events.DeployFailed:       "failed",
	events.DeployUpdated:      "failed",
	events.DeployInconclusive: "was inconclusive",
}

func deployClause(e *api.Event) []api.Phrase {
	var d api.Deploy
	if err := json.Unmarshal(e.Data, &d); err != nil {
		return nil
	}
	subject := "the last deploy"
	if d.Version == d.PreviousVersion {
		subject = "the last restart"
	}
	id := cmp.Or(d.ID, e.ID) // The event that marks a deploy gives it its ID.
	outcome := cmp.Or(deployOutcomes[e.Kind], "is being checked")
	return []api.Phrase{
		{Text: subject, Link: link("deploys", fmt.Sprint(id))},
		{Text: " ("}, {Time: d.Started}, {Text: ") " + outcome},
	}
}

// receiverNames has the formats of receivers as people write them.
var receiverNames = map[string]string{
	"alertmanager": "Alertmanager",
	"discord":      "Discord",
	"email":        "e-mail",
	"json":         "a webhook",
	"pagerduty":    "PagerDuty",
	"slack":        "Slack",
	"teams":        "Teams",
	"telegram":     "Telegram",
}

// alertsClause names the receivers that hear of the service.
func (s *service) alertsClause() []api.Phrase {
	var names []string
	for _, r := range s.seen.Alerts.Receivers {
		hearsOfIt := r.Groups == "" || slices.Contains(strings.Split(r.Groups, ","), string(s.group))
		format, _, _ := strings.Cut(r.Name, "-")
		name := cmp.Or(receiverNames[format], r.Name)
		if r.Error != "" {
			name += " (whose last delivery failed)"
		}
		if hearsOfIt && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return []api.Phrase{{Text: "nobody is alerted", Link: alertsLink}}
	}
	return []api.Phrase{{Text: "alerts go to "}, {Text: words.And(names), Link: alertsLink}}
}
