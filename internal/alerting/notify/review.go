package notify

import (
	"maps"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
)

// Programs get each alert for as long as its rule fires. People are told of a trouble for as long as it lasts, which
// Options.Review knows better than a rule does.

// forPeopleLocked returns the alerts whose troubles last, given those that fire.
func (r *receiver) forPeopleLocked(firing []api.Alert) (lasting []api.Alert) {
	severities := map[string]api.Severity{} // of the worst alert of each conversation
	for _, a := range firing {
		key := keyOf(a, r.target.format)
		e := r.queue[key]
		isOpen := e != nil && e.open()
		isToldOf := isOpen && groupOf(e.Alert) == groupOf(a)
		if alerting.IsOfSilentGateways(a) && !r.filter().hasGroup(groupOf(a)) && !isToldOf {
			continue // It must not stand for the alert of another group in the same incident.
		}
		if r.target.format == formatPagerDuty && a.Name() == alerting.UndeliveredRule {
			continue // Nobody is woken for a receiver while others take its critical alerts.
		}
		account, isReviewed := r.review(a, isOpen)
		if isReviewed && !lasts(account, isOpen) {
			continue
		}
		if r.opts.IsLowered != nil && r.opts.IsLowered(r.asRaised(a)) {
			account.Severity = api.Warning
		}
		a = asTold(a, account)
		lasting = append(lasting, a)
		if alerting.Worse(a.Severity(), severities[key]) {
			severities[key] = a.Severity()
		}
	}
	for key, e := range r.queue {
		fires := !alerting.Worse(e.Severity(), severities[key])
		if fires || !e.open() || e.resolved() || alerting.IncidentOf(e.Alert) != "" {
			continue
		}
		if account, isReviewed := r.review(e.Alert, true); isReviewed && lasts(account, true) {
			lasting = append(lasting, asTold(e.Alert, account))
		}
	}
	return lasting
}

// lasts reports whether a receiver has an alert with some account. One that is not ready only keeps what is open.
func lasts(account api.Incident, isOpen bool) bool {
	return account.Until.IsZero() && (isOpen || len(account.Summary) > 0)
}

// asTold returns an alert with the severity of its account, if that has one.
func asTold(a api.Alert, account api.Incident) api.Alert {
	if account.Severity != "" {
		a.Labels = maps.Clone(a.Labels)
		a.Labels["severity"] = string(account.Severity)
	}
	return a
}

func (r *receiver) review(a api.Alert, isOpen bool) (api.Incident, bool) {
	if r.opts.Review == nil {
		return api.Incident{}, false
	}
	return r.opts.Review(r.asRaised(a), isOpen)
}

// asRaised returns an alert without the labels that the Notifier has added.
func (r *receiver) asRaised(a api.Alert) api.Alert {
	a.Labels = maps.Clone(a.Labels)
	maps.DeleteFunc(a.Labels, func(name, value string) bool { return r.opts.Labels[name] == value })
	return a
}

// takeAccount replaces the words, the times and the counts of an alert.
func (e *entry) takeAccount(account api.Incident) {
	if len(account.Summary) == 0 {
		return
	}
	e.Incident.Kind = account.Kind
	e.Incident.Cause = ""
	e.Incident.Since = account.Since
	e.Incident.Until = account.Until
	e.Incident.Ending = account.Ending
	_, e.allClear = alerting.AllClearOf(&account)
	e.Incident.Requests = account.Requests
	e.Incident.Counts = account.Counts
	e.Incident.Groups = account.Groups
	e.endpoints = account.Endpoints
	e.sentence = account.Sentence(utcClock)
	e.hasAccount = true
	e.annotate("summary", e.sentence)
	e.annotate("description", "")
}

// isAdvice reports whether an alert only says what a team could do better. That is told once.
func (e entry) isAdvice() bool {
	return e.canWait() || (e.Name() == alerting.FleetErrorsRule && e.Redundant && e.Severity() == api.Warning)
}

// canWait reports whether an alert is about a budget that burns slowly, or about something that expires in days.
// That can wait for office hours.
func (e entry) canWait() bool {
	kind := e.Labels["trouble"]
	return alerting.IsTroubleRule(e.Name()) && (kind == alerting.SlowBurnTrouble || strings.HasPrefix(kind, alerting.ExpiryPrefix))
}

// hasEased reports whether a trouble that people know as critical has only a milder alert left. Its conversation
// then ends, and that of the milder alert follows. An incident tells of a recovery by itself, and a receiver that
// still fails is no news.
func (e entry) hasEased(a api.Alert) bool {
	wasCritical := e.open() && e.Worst == api.Critical && e.Severity() == api.Critical
	return wasCritical && a.Severity() != api.Critical && alerting.IncidentOf(a) == "" && alerting.ReceiverOf(a) == ""
}

// urgency orders the notices for people. A phone shows only the first line of a message.
func (n notice) urgency() int {
	const ended, recovered, known, news = 0, 1, 2, 3

	severity, _ := n.says()
	switch n.step {
	case stepEnd, stepGroupEnd:
		return ended
	case stepRecovery:
		return recovered
	case stepRepeat, stepOrigin, stepAcknowledge:
		return known
	}
	return news + slices.Index([]api.Severity{api.Info, api.Warning, api.Critical}, severity)
}
