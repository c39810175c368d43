package notify

import (
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// maxOrigins bounds the origins that a receiver is told of between two episodes.
const maxOrigins = 6

// doubtAfter is how long an episode has had to get an origin before a chat hears where its traces end.
const doubtAfter = 90 * time.Second

// hearsOriginsOf reports whether a receiver is told where the traces of an episode lead. One that keeps the state of
// the incident gets only the origins that its brief has.
func (e entry) hearsOriginsOf(p api.IncidentEpisode) bool {
	hasOrigin := len(api.CertainOrigins(p.Origins)) > 0
	if e.keepsState {
		return hasOrigin && mentions(e.brief, strings.TrimSuffix(api.OriginSentence(p.Origins), "."))
	}
	return hasOrigin || time.Since(p.Since) >= doubtAfter
}

// worthTelling returns the origins of an episode, or else the places behind the gateway at which its traces end.
func worthTelling(p api.IncidentEpisode) []api.IncidentOrigin {
	if certain := api.CertainOrigins(p.Origins); len(certain) > 0 {
		return certain
	}
	return slices.DeleteFunc(slices.Clone(p.Origins), func(o api.IncidentOrigin) bool { return o.Doubt != api.OriginIncomplete || o.EndsAtGateway() })
}

// noteOf returns the line of an origin in told.Origins. An origin is news also where the traces used to end.
func noteOf(o api.IncidentOrigin) string {
	if o.Doubt != "" {
		return o.Place() + " (" + o.Doubt + ")"
	}
	return o.Place()
}

// knows reports whether a receiver has heard of an origin, or of a version or an instance there.
func (t told) knows(o api.IncidentOrigin) bool {
	return strings.Contains(t.Origins, noteOf(o)+"\n") || strings.Contains(t.Origins, noteOf(o)+", only ") || strings.Count(t.Origins, "\n") >= maxOrigins
}

// untold returns an episode with an origin that the receiver has not heard of, or nil.
func (e entry) untold() *api.IncidentEpisode {
	for i, p := range e.located {
		for _, o := range worthTelling(p) {
			if !e.knows(o) {
				return &e.located[i]
			}
		}
	}
	return nil
}

// originsTold returns told.Origins after a notice. Any message has an origin if that was known in time.
func (n notice) originsTold() string {
	var t told
	renews := n.isNews() || n.step == stepStart
	if !renews {
		t.Origins = n.Origins
	}
	_, b := n.says()
	for i, p := range n.located {
		for _, o := range worthTelling(p) {
			said := n.step == stepOrigin && n.untold() == &n.located[i] || mentions(b, o.Where())
			if !t.knows(o) && (said || n.open() && n.knows(o)) {
				t.Origins += noteOf(o) + "\n"
			}
		}
	}
	return t.Origins
}
