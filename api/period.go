package api

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
)

// Finality says whether the counts of a range are safe to bill.
type Finality struct {
	// Final says that the range is over and still kept, that no report of it is missing, and that it shares no
	// estimated gap with another range.
	Final bool `json:"final"`
	// Gaps lists the first 20 times that lack reports. MoreGaps counts the others.
	Gaps     []UsageGap `json:"gaps,omitempty"`
	MoreGaps int        `json:"more_gaps,omitempty"`
}

// UsageGap is a time whose requests may be uncounted.
type UsageGap struct {
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`
	Cause GapCause  `json:"cause"`
	// Group, Node and NodeName are empty if any node may be concerned.
	Group    binnacle.Group  `json:"group,omitempty"`
	Node     binnacle.NodeID `json:"node,omitempty"`
	NodeName string          `json:"node_name,omitempty"`
	// Stops is set if the gap stands for that many of the cause "stopped". The time between them is whole.
	Stops int `json:"stops,omitempty"`
	// Groups lists the groups of those stops. It is a pointer so that gaps stay comparable.
	Groups *[]binnacle.Group `json:"groups,omitempty"`
}

// Concerns reports whether the gap can lack requests of a group. The first service has the empty group, which only
// the gap of one node names.
func (g UsageGap) Concerns(group binnacle.Group) bool {
	if g.Groups != nil {
		return slices.Contains(*g.Groups, group)
	}
	isOfAnyGateway := g.Group == "" && g.Node == ""
	return isOfAnyGateway || g.Group == group
}

// GapCause says why reports are missing.
type GapCause string

// The causes of a gap. The first four end if the reports arrive after all.
const (
	// GapLate means that a node has stopped reporting, and may still be serving.
	GapLate GapCause = "late"
	// GapUnclosed means that a worker is gone, and its last reports have not arrived.
	GapUnclosed GapCause = "unclosed"
	// GapMissing means that a worker has made reports which this manager lacks.
	GapMissing GapCause = "missing"
	// GapUnreplicated means that this manager is behind the others.
	GapUnreplicated GapCause = "unreplicated"
	// GapRestored is the time that the backup of a restore did not have.
	GapRestored GapCause = "restored"
	// GapDamaged is the time of which a damaged store has lost counts.
	GapDamaged GapCause = "damaged"
	// GapRefused means that the manager has refused exports, or some of their points.
	GapRefused GapCause = "refused"
	// GapUndated means that a gateway has reported requests of unknown times, which are not counted.
	GapUndated GapCause = "undated"
	// GapClock is the time in which the manager's clock was wrong. Its requests count at other times.
	GapClock GapCause = "clock"
	// GapEstimated means that the requests are counted, but spread evenly, because exports were lost.
	GapEstimated GapCause = "estimated"
	// GapStopped is the time after the last export of a stock KrakenD, which sends none when it stops.
	GapStopped GapCause = "stopped"
	// GapUnstored is the time in which the manager ran with a full disk. The requests that arrived later are counted, and
	// those that did not have a further gap.
	GapUnstored GapCause = "unstored"
)

// ErasesHistory reports whether the gap can have taken all that is known of a gateway in its time.
func (c GapCause) ErasesHistory() bool { return c == GapRestored || c == GapDamaged }

// Certainty says how a count can differ from the true one. That of an exact count is empty.
type Certainty string

// The certainties of counts that are not exact.
const (
	// AtLeast means that some requests may be uncounted.
	AtLeast Certainty = "at_least"
	// About means that the count may be too high or too low.
	About Certainty = "about"
)

// Period is the range that some counts cover.
type Period struct {
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`
	// IncompleteSince is the start of the first gap.
	IncompleteSince time.Time `json:"incomplete_since,omitzero"`
	// Certainty is set if a gap concerns the counts of a service. Those of consumers have only their finality.
	Certainty Certainty `json:"certainty,omitempty"`
	Finality
}

// HeaderPeriod has the Period of an export, as JSON.
const HeaderPeriod = "Binnacle-Period"
