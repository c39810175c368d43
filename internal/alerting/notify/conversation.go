package notify

import (
	"cmp"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
)

// entry is one conversation: an alert, and what one receiver knows of it.
type entry struct {
	api.Alert
	Ended time.Time `json:"ended,omitzero"` // zero while it fires
	// Incident has the figures of the alert's incident, and no names of consumers.
	Incident api.Incident `json:"incident,omitzero"`
	// outage is the critical episode of its incident that lasts, or else the one that ended last.
	outage api.IncidentEpisode
	// allClear is when a chat is due to hear that its incident or its outage is over, or zero.
	allClear time.Time
	// endpointCount counts those that its incident harms.
	endpointCount int
	// located has those of its episodes that last and have an origin.
	located []api.IncidentEpisode
	// These are from its notification. companions is set only while a chat has had no message.
	returnedGroups        []alerting.Return
	concerned, companions []binnacle.Group
	awaitsID, isRetold    bool
	sparedBy              []string
	// isFirstRelapse says that one of several causes has returned for the first time, and was the last to return.
	isFirstRelapse bool
	// episodes counts those of its incident, and announced those that have been announced.
	episodes, announced int
	// brief is that of its incident at present, if that tells it. lasting is that of its latest episode that lasts.
	brief, lasting api.Brief
	// hasOwnSummary says that the words of a team's rule replace the headline. start is the one to show.
	hasOwnSummary bool
	start         time.Time
	// keepsState is set unless the receiver is a chat.
	keepsState bool
	// hasPages is set if the receiver is PagerDuty.
	hasPages bool
	told
	// Failed is when the receiver first failed while a message of the conversation was due. Any delivery clears it.
	Failed time.Time `json:"failed,omitzero"`
	// Next is the alert that fires under the same key, and waits until the receiver has taken the end of this one.
	Next *api.Alert `json:"next,omitempty"`

	// heldUntil keeps an alert of the last run, or of another manager, firing until a rule confirms it.
	heldUntil time.Time
	// isReplaced says that another incident has the labels of its alert, and waits for its end.
	isReplaced bool
	// queued is when this manager first saw it fire.
	queued time.Time
	// muted is set while a silence or the receiver's filter excludes it.
	muted bool
	// isCovered is set if it is muted only because another conversation stands for it.
	isCovered bool
	// sparedUntil is when the filter that has muted it was replaced, or zero.
	sparedUntil time.Time
	// mark is that of the manager's Voice.
	mark string
	// routingKey is the one with which PagerDuty took the last event, and needs the next. It is a
	// secret, so it is not stored.
	routingKey string
	// invalid is the event that PagerDuty has called invalid. It is not sent again.
	invalid attempt
}

// An attempt tells the events of one conversation apart.
type attempt struct {
	step       step
	severity   api.Severity
	routingKey string
}

// told is the last message that a receiver took.
type told struct {
	// Sent is zero before the first message. It rises with each, whatever the managers' clocks say.
	Sent time.Time `json:"sent,omitzero"`
	// Worst is the highest severity of all messages.
	Worst        api.Severity `json:"worst,omitempty"`
	Acknowledged bool         `json:"acknowledged,omitempty"`
	// News is when the latest episode that it has heard of was announced.
	News time.Time `json:"news,omitzero"`
	// Episodes counts the announced episodes that it has heard of. Earlier versions have left it 0.
	Episodes int `json:"episodes_told,omitempty"`
	// Listed counts the episodes that a critical first message has had. ListedAt is the time of any first message.
	Listed   int       `json:"listed,omitempty"`
	ListedAt time.Time `json:"listed_at,omitzero"`
	// Origins has a line for the place of each origin that it has heard of since then.
	Origins string `json:"origins,omitempty"`
	// Pages counts the further alerts that an escalation and episodes have opened in PagerDuty.
	Pages int `json:"pages,omitempty"`
	// Paged is when the last critical one of all its alerts was opened.
	Paged time.Time `json:"paged,omitzero"`
	// PagesAcknowledged counts those that have had an acknowledgement which the others are still owed.
	PagesAcknowledged int `json:"pages_acknowledged,omitempty"`
	// Recovered is set if it has heard that only a warning is left.
	Recovered bool `json:"recovered,omitempty"`
	// Relapsed is that of its incident as of the last page, and ReturnPaged is when a return has last paged.
	Relapsed    time.Time `json:"relapsed,omitzero"`
	ReturnPaged time.Time `json:"return_paged,omitzero"`
	// Requests and Endpoints are the counts of its incident at that message.
	Requests  uint64 `json:"requests_told,omitempty"`
	Endpoints int    `json:"endpoints_told,omitempty"`
	// GroupReturned is the Order of the last alerting.Return that it has heard of.
	GroupReturned time.Time `json:"group_returned,omitzero"`
	// Closed is set if the message was the end.
	Closed bool `json:"closed,omitempty"`
	// DedupKey is the name under which PagerDuty knows the conversation.
	DedupKey string `json:"dedup_key,omitempty"`
	// PageMarks has the marks of the further alerts that restored managers have opened in an inherited conversation.
	PageMarks map[int]string `json:"page_marks,omitempty"`
	// Page is the one that a webhook has for the conversation. It is set before the first message.
	Page page `json:"page,omitzero"`
	// Thread is the one that a mailbox has for the conversation.
	Thread thread `json:"thread,omitzero"`
	// Shared is set once the message has been seen in the control state.
	Shared bool `json:"shared,omitempty"`
}

// open reports whether the receiver is owed an end.
func (t told) open() bool { return !t.Sent.IsZero() && !t.Closed }

func (e entry) resolved() bool { return !e.Ended.IsZero() }

// isHeld reports whether an alert only fires because the last run or another manager has had it.
func (e entry) isHeld() bool { return !e.heldUntil.IsZero() }

// hasMissedEnd reports whether the receiver has failed to take the end of an alert. If that alert fires again, it is
// news, which the open conversation must not swallow. The history decides that for an incident: see isReplaced.
func (e entry) hasMissedEnd() bool {
	isOtherHarm := alerting.IncidentOf(e.Alert) == "" || e.Next != nil
	return e.resolved() && e.open() && !e.Failed.IsZero() && isOtherHarm
}

// over reports whether the incident has ended. Its alert fires for as long as it can be reopened.
func (e entry) over() bool { return !e.Incident.Until.IsZero() }

func (e entry) isAllClear(now time.Time) bool { return !e.allClear.IsZero() && !now.Before(e.allClear) }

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

// returnPages reports whether an outage has returned after its all-clear, and should wake somebody now. The person
// may have acknowledged it only in PagerDuty, so this does not ask for an acknowledgement.
func (e entry) returnPages(now time.Time) bool {
	// A cause that flaps pages once in pageEvery, unless one of its returns lasts.
	const pageEvery, lasting = 30 * time.Minute, 5 * time.Minute

	relapsed := e.Incident.Relapsed
	// Causes that return together page once.
	isUntold := relapsed.After(e.Relapsed.Add(sameNewsWithin)) && relapsed.Sub(e.ReturnPaged) > alerting.SettlesWithin
	lasts := !e.over() && e.outage.Until.IsZero()
	isDue := now.Sub(e.ReturnPaged) >= pageEvery || now.Sub(relapsed) >= lasting || e.isFirstRelapse
	return e.Worst == api.Critical && isUntold && lasts && isDue
}

// hasNewsFor is hasNews for the receivers of a format. PagerDuty hears of no warning that follows an outage: the
// event would repeat the outage, and page again if the person has resolved its alert. It hears of a return only as a page.
func (e entry) hasNewsFor(format string) bool {
	followsOutage := e.Worst == api.Critical && (!e.outage.Until.IsZero() || e.outage.Marked.Lowered)
	isWarning := e.Incident.News().Severity != api.Critical
	isSpared := (followsOutage && isWarning) || isRelapse(e.Incident.News())
	return e.hasNews() && !(format == formatPagerDuty && isSpared)
}

// newsPages reports whether the news of an incident needs a further alert in PagerDuty, which wakes nobody for one
// that it has paged for already. A cause that has begun with that of the last page is the same fault, if it shows soon.
func (e entry) newsPages() bool {
	news := e.Incident.News()
	isOfLastPage := !news.Joined.IsZero() && news.Announced.Sub(e.Paged) <= alerting.SettlesWithin
	return news.Severity == api.Critical && (e.Worst == api.Critical || e.Acknowledged) && !isOfLastPage
}

// A step is a kind of message. Its value is its name in a timeline.
type step string

const (
	stepStart       step = "the start"
	stepEscalation  step = "the escalation"
	stepEpisode     step = "a new problem"
	stepOrigin      step = "the root cause"
	stepPage        step = "a new page"
	stepRecovery    step = "the recovery"
	stepReturn      step = "the return"
	stepGroupEnd    step = "the end of a part"
	stepAcknowledge step = "the acknowledgement"
	stepRepeat      step = "a repeat"
	stepEnd         step = "the end"
)

// A notice is a copy of an entry, with the step that is due.
type notice struct {
	entry
	step step
}

// next returns the message that a receiver of some format is owed, or "". An alert that ended before
// the receiver could be reached has only an end.
func (e entry) next(format string, repeat time.Duration, now time.Time) step {
	if !e.open() {
		switch {
		case e.muted, e.Closed && (e.resolved() || e.over() || e.isHeld()):
			return ""
		case e.Redundant && forPeople(format) && (e.resolved() || e.over() || e.isHeld()):
			return "" // It is news only while its harm is known to last.
		case e.resolved():
			return stepEnd
		case isChat(format) && e.Closed && e.Incident.Returns > 0 && !e.hasNews() && !alerting.Worse(e.Severity(), e.Worst):
			return stepReturn
		}
		return stepStart
	}
	acknowledged := e.Incident.Acknowledged != nil
	switch {
	case isChat(format) && len(e.untoldReturns(now)) > 0:
		return stepGroupEnd
	case isChat(format) && e.over() && e.isAllClear(now):
		return stepEnd
	case forPeople(format) && e.isHeld() && e.over() && !e.isRetold && now.Sub(e.Incident.Until) < alerting.ReopenWithin:
		return "" // a restart has ended its alert early
	case e.resolved():
		return stepEnd
	case format == formatAlertmanager: // it takes a pause for the end
		repeat = alertmanagerRepeat
	case isChat(format) && !e.Recovered && e.Worst == api.Critical && !e.over() && e.isAllClear(now):
		return stepRecovery
	case isChat(format) && e.Recovered && e.outage.Severity != "" && e.outage.Until.IsZero() && !e.muted && !e.hasNews():
		return stepReturn
	// A program would take a warning for a page, because the labels of the alert stay critical.
	case !e.muted && e.hasNewsFor(format) && (forPeople(format) || e.Incident.News().Severity == e.Severity()):
		if format == formatPagerDuty && e.newsPages() {
			return stepPage
		}
		return stepEpisode
	case !e.muted && alerting.Worse(e.Severity(), e.Worst):
		return stepEscalation
	case format == formatPagerDuty && !e.muted && e.returnPages(now):
		return stepReturn
	case format == formatPagerDuty && acknowledged && !e.Acknowledged:
		return stepAcknowledge
	// Only a chat is sure to wake nobody who has acknowledged.
	case !e.muted && e.untold() != nil && (isChat(format) || !acknowledged):
		return stepOrigin
	case e.muted, acknowledged, e.over(), e.isAdvice(), isChat(format) && alerting.ReceiverOf(e.Alert) != "":
		return ""
	}
	if repeat > 0 && now.Sub(e.Sent) >= repeat {
		return stepRepeat
	}
	return ""
}

// taken returns what a receiver knows once it has taken the notice.
func (n notice) taken(now time.Time) told {
	if !now.After(n.Sent) {
		now = n.Sent.Add(1)
	}
	if n.step == stepGroupEnd {
		t := n.told
		t.Sent = now
		t.Shared = false
		t.GroupReturned = n.returnedGroups[len(n.returnedGroups)-1].Order
		return t
	}
	t := told{Sent: now, Worst: n.Worst, Acknowledged: n.step == stepAcknowledge, Closed: n.step == stepEnd, DedupKey: n.dedupKey()}
	t.News, t.Pages, t.Origins = n.Incident.News().Announced, n.page(), n.originsTold()
	t.PageMarks = n.pageMarks()
	if !t.Closed {
		t.Page = n.Page
	}
	t.Episodes = n.announced
	t.Requests, t.Endpoints = n.Incident.Requests, n.endpointCount
	t.Relapsed, t.ReturnPaged = n.Relapsed, n.ReturnPaged
	if n.step == stepStart || n.page() > n.Pages {
		t.Relapsed = n.Incident.Relapsed
	}
	if n.step == stepReturn {
		t.ReturnPaged = now
	}
	t.GroupReturned = n.GroupReturned
	if n.step == stepStart { // It has not heard of the groups that were back by then.
		t.GroupReturned = now
	}
	t.Listed, t.ListedAt = n.Listed, n.ListedAt
	if n.step == stepStart && !n.isNews() {
		t.Listed, t.ListedAt = 0, now
		if n.Severity() == api.Critical {
			t.Listed = n.episodes
		}
	}
	severity, _ := n.says()
	t.Paged = n.Paged
	if severity == api.Critical && (n.step == stepStart || n.page() > n.Pages) {
		t.Paged = now
	}
	if n.step == stepStart || n.step == stepEscalation {
		t.Worst = n.Severity()
	} else if n.isNews() && alerting.Worse(severity, t.Worst) {
		t.Worst = severity
	}
	hadAllClear := n.Recovered || n.Closed
	t.Recovered = n.step == stepRecovery || hadAllClear && !n.outage.Until.IsZero()
	if n.step == stepRecovery {
		t.News, t.Episodes = n.News, n.told.Episodes
	}
	if t.Closed && t.Pages > 0 { // each page needs its end
		t.Closed, t.Pages = false, t.Pages-1
	}
	if t.Acknowledged { // each page needs its acknowledgement
		t.Pages = n.Pages
		if n.page() > 0 {
			t.Acknowledged = false
			t.PagesAcknowledged = n.PagesAcknowledged + 1
		}
	}
	return t
}

func (n notice) isNews() bool {
	return n.step == stepEpisode || n.step == stepPage || n.step == stepStart && n.Closed && n.hasNews()
}

// page returns the number of the alert in PagerDuty that a notice is about, from 0.
func (n notice) page() int {
	switch {
	case n.step == stepStart:
		return 0
	case n.step == stepPage, n.hasPages && (n.step == stepReturn || n.becomesCritical()):
		return n.Pages + 1
	case n.step == stepAcknowledge:
		return n.Pages - n.PagesAcknowledged
	}
	return n.Pages
}

// becomesCritical reports whether a notice is the first critical one after a warning.
func (n notice) becomesCritical() bool {
	if n.step != stepEscalation && n.step != stepEpisode {
		return false
	}
	severity, _ := n.says()
	return severity == api.Critical && n.Worst != api.Critical
}

// dedupKey is the cluster, the id of the incident and the manager's mark. It stays the same while the conversation is open.
func (e entry) dedupKey() string {
	if e.open() && e.DedupKey != "" {
		return e.DedupKey
	}
	return withMark(clip(e.Labels["cluster"], maxDedupKey/2)+"/"+cmp.Or(e.Incident.ID, keyOf(e.Alert, formatPagerDuty)), e.mark)
}
