package episodes

import (
	"cmp"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// This file gives each of the causes that have begun together a course of its own. Package history says what a strand is.

const (
	// maxEpisodes bounds the episodes of a strand. The last one takes all that follows.
	maxEpisodes = 12
	// An incident with maxJoined episodes leaves further causes to another, and one with maxInAll divides no more.
	maxJoined, maxInAll = 40, 60
)

// strand returns the episodes of one.
func (in *Incident) strand(name string) []*episode {
	return slices.DeleteFunc(slices.Clone(in.episodes), func(e *episode) bool { return e.Strand != name })
}

// isFull reports whether no further episode may follow from one.
func (in *Incident) isFull(e *episode) bool {
	return len(in.episodes) >= maxInAll || len(in.strand(e.Strand)) >= maxEpisodes
}

// isInOtherStrand reports whether another cause than that of an episode has the symptom of a finding at an endpoint.
func (m *maker) isInOtherStrand(e *episode, f *harm.Finding, at api.IncidentEndpoint) bool {
	return !e.Joined.IsZero() && m.hasEpisode(func(o *episode) bool {
		return !o.Joined.IsZero() && o.Strand != e.Strand && o.lasts() && o.endpoints.has(at) && o.hasSymptom(f)
	})
}

// noteJoined makes a strand of the episodes that an incident has had alone.
func (in *Incident) noteJoined() {
	for _, e := range in.strand("") {
		e.Joined = cmp.Or(e.Joined, in.episodes[0].detected.UTC())
	}
}

// join begins a strand for a finding. It is news, unless the first message is still to come.
func (m *maker) join(in *Incident, f *harm.Finding) *episode {
	in.noteJoined()
	e := m.begin(in, f)
	e.Strand, e.Joined = history.KeyPrefix+f.Name(), m.Now.UTC()
	e.isNews = !in.released.IsZero() && !in.released.Equal(m.Now)
	return e
}

// reopen continues an episode that has ended. People hear of a strand that returns after its own all-clear.
func (m *maker) reopen(in *Incident, e *episode, f *harm.Finding) {
	hadAllClear := !e.Joined.IsZero() && e.AllClear.After(e.Until)
	if !e.reopen(f) {
		return
	}
	if !in.closed.IsZero() {
		in.Returns++
	}
	if hadAllClear {
		e.Announced, e.Relapsed = m.Now.UTC(), m.Now.UTC()
	}
}

// clearStrands notes the all-clear of each strand for which that is due before the next tick.
func (m *maker) clearStrands(in *Incident) {
	for _, e := range in.episodes {
		if e.Joined.IsZero() || e.lasts() || e.AllClear.After(e.Until) {
			continue
		}
		own := in.strand(e.Strand)
		isTooRecent := func(o *episode) bool {
			return o.lasts() || !m.isBeforeNextTick(o.Until.Add(alerting.AllClearAfter(o.Returns)))
		}
		if !slices.ContainsFunc(own, isTooRecent) && !m.isHeld(in, own) {
			e.AllClear = m.Now.UTC()
		}
	}
}

// CalmSinceOf is CalmSince for one strand.
func (in *Incident) CalmSinceOf(strand string) time.Time { return calmSince(in.strand(strand)) }

// HarmedBy returns all endpoints and backends of some strands; see harmedBy. Silent gateways have none.
func (in *Incident) HarmedBy(strands ...string) ([]api.IncidentEndpoint, []binnacle.BackendID) {
	if in.IsUnreported() {
		return nil, nil
	}
	return harmedBy(slices.DeleteFunc(slices.Clone(in.episodes), func(e *episode) bool { return !slices.Contains(strands, e.Strand) }))
}
