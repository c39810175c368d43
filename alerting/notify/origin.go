package notify

import (
	"strings"

	"github.com/binnacle-project/binnacle/api"
)

// maxOrigins bounds the origins that a receiver is told of between two episodes.
const maxOrigins = 6

// knows reports whether a receiver has heard of an origin, or of a version or an instance there.
func (t told) knows(o api.IncidentOrigin) bool {
	return strings.Contains(t.Origins, o.Place()+"\n") || strings.Contains(t.Origins, o.Place()+", only ") || strings.Count(t.Origins, "\n") >= maxOrigins
}

// untold returns an episode with an origin that the receiver has not heard of, or nil.
func (e entry) untold() *api.IncidentEpisode {
	for i, p := range e.located {
		for _, o := range api.CertainOrigins(p.Origins) {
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
	_, sentence := n.says()
	for i, p := range n.located {
		for _, o := range api.CertainOrigins(p.Origins) {
			said := n.step == stepOrigin && n.untold() == &n.located[i] || strings.Contains(short(sentence), o.Place())
			if !t.knows(o) && (said || n.open() && n.knows(o)) {
				t.Origins += o.Place() + "\n"
			}
		}
	}
	return t.Origins
}
