package api

import "time"

// IncidentState says whether an incident lasts, and how it has ended.
type IncidentState string

// The states of incidents.
const (
	IncidentOngoing IncidentState = "ongoing"
	IncidentEnded   IncidentState = "ended"
	// IncidentClosed means that it is over, although nothing shows a recovery.
	IncidentClosed IncidentState = "closed"
)

// IncidentCard is what every view shows of an incident, beside its title and its times.
type IncidentCard struct {
	State IncidentState `json:"state"`
	// Worst is the highest severity that it has had. That of the incident is the present one while it lasts.
	Worst Severity `json:"worst"`
	// Earlier is a sentence about a critical episode that is over, if only lesser ones last.
	Earlier string `json:"earlier,omitempty"`
	// Start is the one that people are shown. It is later than Since if the incident names a change within the export
	// interval in which it began.
	Start time.Time `json:"start,omitzero"`
	// Times is the certainty of its start, its end and its duration. Those of the traffic are known only to an export interval.
	Times Certainty `json:"times,omitempty"`
	// Paused is the time without harm before its returns, and Returned is the last of those.
	Paused   float64   `json:"paused_seconds,omitempty"`
	Returned time.Time `json:"returned,omitzero"`
	// Cause is that of the incident, after the nodes or the revision to which it is confined.
	Cause string `json:"cause,omitempty"`
	// Findings has the further sentences of Summary: about the root cause, other episodes, and what to do.
	Findings []Phrase `json:"findings,omitempty"`
	// Harm is that of all its episodes.
	Harm IncidentHarm `json:"harm,omitzero"`
	// Programs is set for an incident of the traffic whose requests can be traced.
	Programs *ProgramCheck `json:"programs,omitempty"`
}

// ProgramCheck is the way to see how client programs fare at the endpoints of an incident: since its end, or in
// the last minutes while it lasts.
type ProgramCheck struct {
	// Question is what it answers, such as "Is Shop (Android) well again?".
	Question string `json:"question"`
	// Link is the path on the page, and Command the same for a shell.
	Link    string `json:"link"`
	Command string `json:"command"`
}

// IncidentHarm says what an incident has done to requests and clients.
type IncidentHarm struct {
	// Counts has each kind of harm.
	Counts []HarmCount `json:"counts,omitempty"`
	// All sums up those of Counts that have a link.
	All *HarmCount `json:"all,omitempty"`
	// Requests has Counts as a text, such as "140 failed requests and 234 slow requests".
	Requests string `json:"requests,omitempty"`
	// Who names the consumers that were hit worst, as far as the caller may see them, and counts the others.
	Who string `json:"who,omitempty"`
	// Sentence counts requests, users and consumers.
	Sentence string `json:"sentence,omitempty"`
}

// HarmCount is a number of harmed requests, with its doubt and the way to them.
type HarmCount struct {
	// Kind is empty for a sum of several kinds.
	Kind HarmKind `json:"kind,omitempty"`
	// Name is a label such as "Failed requests".
	Name     string `json:"name"`
	Requests uint64 `json:"requests"`
	// Certainty is set unless Requests is exact.
	Certainty Certainty `json:"certainty,omitempty"`
	// Link is the path on the page that lists these requests. Its query is that of GET /v1/requests. Missing requests
	// and empty responses have none, and neither has an incident without an id.
	Link string `json:"link,omitempty"`
}
