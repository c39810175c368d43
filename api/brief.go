package api

// Brief says what is wrong in a headline and at most five labelled lines. Messages, the page and the command show it,
// and Summary is the same as one text.
type Brief struct {
	// Service is set if the headline needs it: in a cluster with several, and if it names no endpoint.
	Service string `json:"service,omitempty"`
	// Headline says what is broken and how badly, such as "all requests to POST /orders fail".
	Headline string `json:"headline"`
	// Recovery is the headline for its end, such as "POST /orders works again". It may be empty.
	Recovery string `json:"recovery,omitempty"`
	// Lines are in the order of the labels. A line without a fact is left out.
	Lines []BriefLine `json:"lines,omitempty"`
}

// BriefLine is one line of a Brief. Its text has no final period.
type BriefLine struct {
	Label BriefLabel `json:"label"`
	Text  []Phrase   `json:"text"`
}

// BriefLabel stands before a line of a Brief.
type BriefLabel string

// The labels, in their order.
const (
	// BriefImpact counts requests, users and consumers, and names the endpoints that the headline does not.
	BriefImpact BriefLabel = "Impact"
	// BriefCause has what the gateways report, and the root cause that traces show.
	BriefCause BriefLabel = "Cause"
	// BriefChange names the rollout or the deploy before it.
	BriefChange BriefLabel = "Change"
	// BriefSince has the start of what lasts. BriefTime takes its place after the end.
	BriefSince BriefLabel = "Since"
	BriefTime  BriefLabel = "Time"
	// BriefNote has all else, such as the reason for its severity, further problems, and what to do.
	BriefNote BriefLabel = "Note"
)
