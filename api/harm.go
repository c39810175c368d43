package api

import (
	"cmp"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// HarmKind says what has happened to a harmed request.
type HarmKind string

// The kinds of harm. Each request has one.
const (
	// HarmFailed is a 5xx, or a truncated response.
	HarmFailed HarmKind = "failed"
	// HarmIncomplete is a merged response that lacks a part.
	HarmIncomplete HarmKind = "incomplete"
	// HarmUnanswered is a request whose client gave up.
	HarmUnanswered HarmKind = "unanswered"
	// HarmRejected is a refusal by the gateway, and HarmClientError a backend's 4xx that reached the client.
	HarmRejected    HarmKind = "rejected"
	HarmClientError HarmKind = "client_error"
	HarmRedirected  HarmKind = "redirected"
	HarmEmpty       HarmKind = "empty"
	HarmSlow        HarmKind = "slow"
	// HarmMissing is a request that was expected, and did not arrive.
	HarmMissing HarmKind = "missing"
)

// harmKinds has the order in which they are told.
var harmKinds = []HarmKind{
	HarmFailed, HarmIncomplete, HarmUnanswered, HarmRejected, HarmClientError, HarmRedirected, HarmEmpty, HarmSlow, HarmMissing,
}

// IsKnown reports whether k is one of the kinds.
func (k HarmKind) IsKnown() bool { return slices.Contains(harmKinds, k) }

// noun returns what a request of a kind is called. The empty kind stands for any.
func (k HarmKind) noun() string {
	nouns := map[HarmKind]string{
		"": "affected request", HarmClientError: "refused request", HarmEmpty: "empty response", HarmIncomplete: "incomplete response",
	}
	return cmp.Or(nouns[k], string(k)+" request")
}

// NewHarmCount returns a count with its name. One of missing requests is always an estimate.
func NewHarmCount(kind HarmKind, n uint64, certainty Certainty) HarmCount {
	if kind == HarmMissing {
		certainty = About
	}
	noun := kind.noun()
	return HarmCount{Kind: kind, Name: strings.ToUpper(noun[:1]) + noun[1:] + "s", Requests: n, Certainty: certainty}
}

// CertaintyOf returns that of a count which can be an estimate, and can lack requests.
func CertaintyOf(estimated, atLeast bool) Certainty {
	switch {
	case estimated:
		return About
	case atLeast:
		return AtLeast
	}
	return ""
}

// Qualify returns the text of a figure with a certainty, such as "at least 140".
func (c Certainty) Qualify(figure string) string {
	return map[Certainty]string{About: "about ", AtLeast: "at least "}[c] + figure
}

// HarmCounts counts harmed requests by their kind. It has no zeros.
type HarmCounts map[HarmKind]uint64

// Total adds up all kinds.
func (c HarmCounts) Total() (n uint64) {
	for _, count := range c {
		n += count
	}
	return n
}

// Kinds returns those with requests, in the order in which they are told.
func (c HarmCounts) Kinds() []HarmKind {
	return slices.DeleteFunc(slices.Clone(harmKinds), func(kind HarmKind) bool { return c[kind] == 0 })
}

// Plus returns the sum of two counts. It is nil if both are empty.
func (c HarmCounts) Plus(other HarmCounts) (sum HarmCounts) {
	for _, kind := range harmKinds {
		if n := c[kind] + other[kind]; n > 0 {
			if sum == nil {
				sum = HarmCounts{}
			}
			sum[kind] = n
		}
	}
	return sum
}

// String returns a text such as "140 failed requests and 234 slow requests".
func (c HarmCounts) String() string { return words.And(c.phrases("")) }

// CertaintyOf returns the doubt that the other kinds cast on the count of one, or on their sum for "". Gateways do not
// time incomplete responses apart from others. Each is taken for a slow one, so slow requests beside it can be uncounted.
func (c HarmCounts) CertaintyOf(kind HarmKind) Certainty {
	hasBoth := c[HarmSlow] > 0 && c[HarmIncomplete] > 0
	return CertaintyOf(false, hasBoth && (kind == HarmSlow || kind == ""))
}

// phrases returns one for each kind.
func (c HarmCounts) phrases(certainty Certainty) (list []string) {
	for _, kind := range c.Kinds() {
		count := NewHarmCount(kind, c[kind], cmp.Or(certainty, c.CertaintyOf(kind)))
		list = append(list, count.Certainty.Qualify(words.Count(count.Requests, kind.noun())))
	}
	return list
}

// AllBackends returns those that any episode of an incident blames.
func (i *Incident) AllBackends() []binnacle.BackendID {
	all := slices.Clone(i.Backends)
	for _, e := range i.Episodes {
		all = append(all, e.Backends...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// affected counts the requests of an incident. It names their kinds, unless its one episode has said that already.
func (i *Incident) affected() []string {
	certainty := CertaintyOf(i.Estimated, i.AtLeast)
	switch {
	case len(i.Counts) > 1, len(i.Episodes) > 1 && len(i.Counts) > 0:
		return i.Counts.phrases(certainty)
	case i.Requests == 0:
		return nil
	case i.Kind == IncidentNoTraffic:
		return HarmCounts{HarmMissing: i.Requests}.phrases("")
	}
	return []string{certainty.Qualify(words.Count(i.Requests, "request"))}
}

// HarmedRequests returns a text such as "455 requests" or "at least 140 failed requests and at least 234 slow
// requests". It is empty if there are none.
func (i *Incident) HarmedRequests() string { return words.And(i.affected()) }

// HarmedRequests returns a text such as "at least 140 failed requests". It is empty if there are none.
func (e IncidentEpisode) HarmedRequests() string {
	return words.And(e.Counts.phrases(e.Certainty))
}

// Harm says in a sentence how many requests and consumers were affected. It may be empty.
func (i *Incident) Harm() string {
	counts := i.affected()
	if i.ReportedUsers > 0 {
		counts = append(counts, "at least "+words.Count(i.ReportedUsers, "user"))
	}
	if i.ConsumerCount > 0 {
		counts = append(counts, words.Count(i.ConsumerCount, "consumer"))
	}
	if len(counts) == 0 {
		return ""
	}
	return "Affected: " + words.And(counts) + "."
}
