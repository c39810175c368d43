package api

import (
	"slices"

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

// HarmCounts counts harmed requests by their kind. It has no zeros.
type HarmCounts map[HarmKind]uint64

// Total adds up all kinds.
func (c HarmCounts) Total() (n uint64) {
	for _, count := range c {
		n += count
	}
	return n
}

// String returns a text such as "140 failed requests and 234 slow requests".
func (c HarmCounts) String() string {
	nouns := map[HarmKind]string{HarmClientError: "client error", HarmEmpty: "empty response", HarmIncomplete: "incomplete response"}
	var parts []string
	for _, kind := range slices.DeleteFunc(slices.Clone(harmKinds), func(k HarmKind) bool { return c[k] == 0 }) {
		noun, isSpecial := nouns[kind]
		if !isSpecial {
			noun = string(kind) + " request"
		}
		parts = append(parts, words.Count(c[kind], noun))
	}
	return words.And(parts)
}
