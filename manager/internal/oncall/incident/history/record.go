package history

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/observe/harmfilter"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/importance"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

// A Record is an incident as the history keeps it. Its other fields let a manager that starts
// continue the incident. It holds no consumer's name.
type Record struct {
	api.Incident
	// Group is the first of its groups. It has others only if it is about silent gateways, or from a version up to 0.7.
	Group    binnacle.Group `json:"group,omitempty"`
	Wording  wording.Parts  `json:"wording,omitzero"`
	Size     harm.Size      `json:"size,omitzero"`
	WorstHit []harm.Victim  `json:"worst_hit,omitempty"`
	Causes   []harm.Cause   `json:"causes,omitempty"`
	// AtEndpoints counts the harmed requests at each of Endpoints. It is nil unless the store has counted them.
	AtEndpoints []uint64 `json:"at_endpoints,omitempty"`
	// Slow counts the harmed requests that were only slow. Flooder is the digest of CausedBy.
	Slow    uint64 `json:"slow,omitempty"`
	Flooder string `json:"flooder,omitempty"`
	// Scopes select its requests, and Counted is when they were read from the store.
	Scopes  []Scope   `json:"scopes,omitempty"`
	Counted time.Time `json:"counted,omitzero"`
	// Selections find the counted requests among the traces. They are nil unless the store has counted them.
	Selections []harmfilter.Selection `json:"selections,omitempty"`
	// Exposures has what an episode has done at some of its ExposureCount endpoints, as far as marks ask about that.
	Exposures     []importance.Exposure `json:"exposures,omitempty"`
	ExposureCount int                   `json:"exposure_count,omitempty"`
	// FormerOrigins has the origins from before its cause returned, until traces show the present ones.
	FormerOrigins []api.IncidentOrigin `json:"former_origins,omitempty"`
	// Parts has its episodes, if there are several. Announced is set only in those.
	Parts     []Record  `json:"parts,omitempty"`
	Announced time.Time `json:"announced,omitzero"`
	// Strand and Joined are set in the parts of an incident with several causes that began together; see strands.go.
	Strand string    `json:"strand,omitempty"`
	Joined time.Time `json:"joined,omitzero"`
	// UsualParts has the declarations that are about single episodes.
	UsualParts []UsualPart `json:"usual_parts,omitempty"`
	// SilentGroups has a record for each group, if it is about silent gateways. Only those have Gateways.
	SilentGroups []Record          `json:"silent_groups,omitempty"`
	Gateways     []binnacle.NodeID `json:"gateways,omitempty"`
	// Refused is the time from which they are silent only because the manager refuses their exports; see RefusedSince.
	Refused time.Time `json:"refused,omitzero"`
	// Returned is when its cause last came back, or zero.
	Returned time.Time `json:"returned,omitzero"`
	// Changed is the time of the change that an episode names, if that lies within its first export; see Start.
	Changed time.Time `json:"changed,omitzero"`
	// Pauses has the time before each return. Its share leaves them out.
	Pauses []Pause `json:"pauses,omitempty"`

	// Selector finds its requests at any endpoint. It is zero if a user agent cannot be its cause.
	Selector api.RequestQuery `json:"-"`
}

// RefusedSince returns the time from which the silence of a group is no outage, because the manager refuses its
// exports. It is zero if the cause is unknown. Versions up to 0.9 have stored only the words.
func (r *Record) RefusedSince() time.Time {
	if r.Refused.IsZero() && r.Wording.Where != "" {
		return r.Since
	}
	return r.Refused
}

// OfTraffic reports whether r is neither an alert nor another line of the summary.
func (r *Record) OfTraffic() bool { return strings.HasPrefix(r.Key, KeyPrefix) }

// Continues reports whether r is the same incident as an earlier record with its key. Only incidents
// of the traffic are reopened.
func (r *Record) Continues(old *Record) bool {
	isOfOtherGroup := r.OfTraffic() && !r.IsUnreported() && r.Group != old.Group
	if isOfOtherGroup || (!r.Until.IsZero() && r.Until.Before(old.Since)) {
		return false
	}
	return old.Until.IsZero() || (r.OfTraffic() && r.Since.Before(old.Until))
}

// succeed makes r the next record of its key after last. It returns last if both are one incident,
// and nil otherwise.
func (r *Record) succeed(last *Record) *Record {
	if !r.Continues(last) {
		if r.Group == last.Group {
			r.Since = timerange.Later(r.Since, last.Until) // a line can come back with the start that it had
		}
		return nil
	}
	r.ID = last.ID
	r.takeOver(last)
	return last
}

// takeOver adds what only an earlier record of an incident has: what people have declared, and what another manager
// has seen.
func (r *Record) takeOver(old *Record) {
	if r.Counted.IsZero() || r.Since.Sub(old.Since) > failures.FirstLook { // Only the count can correct the start.
		r.Since = old.Since
	}
	if r.Counted.IsZero() && old.Requests > r.Requests {
		r.Requests, r.Slow, r.Counts = old.Requests, old.Slow, old.Counts
		r.Selections = old.Selections
		r.WorstHit, r.ConsumerCount = old.WorstHit, max(r.ConsumerCount, old.ConsumerCount)
	}
	if old.ReportedUsers > r.ReportedUsers {
		r.ReportedUsers, r.UserLinks = old.ReportedUsers, old.UserLinks
	}
	if old.Until.IsZero() {
		r.UsualSince = cmp.Or(r.UsualSince, old.UsualSince)
	}
	if r.OfTraffic() && alerting.Worse(old.Severity, r.Severity) {
		r.Severity = old.Severity
	}
	r.Declared = cmp.Or(old.Declared, r.Declared)
	if len(old.UsualParts) > len(r.UsualParts) {
		r.UsualParts = old.UsualParts
	}
	r.Objectives = harm.Union(old.Objectives, r.Objectives)
	r.Returns = max(r.Returns, old.Returns)
	r.AllClear = timerange.Later(r.AllClear, old.AllClear)
	r.Relapsed = timerange.Later(r.Relapsed, old.Relapsed)
}

// DescribeAs takes from another record what is wrong and where.
func (r *Record) DescribeAs(o *Record) {
	r.Kind = o.Kind
	r.Severity = o.Severity
	r.Marked = o.Marked
	r.Cause = o.Cause
	r.Reason = o.Reason
	r.Link = o.Link
	r.Examples = o.Examples
	r.Groups = o.Groups
	r.Backends = o.Backends
	r.BackendNames = o.BackendNames
	r.BackendAddress = o.BackendAddress
	r.Nodes = o.Nodes
	r.Revision = o.Revision
	r.UserAgent = o.UserAgent
	r.Program = o.Program
	r.Endpoints = o.Endpoints
	r.EndpointCount = o.EndpointCount
	r.AtEndpoints = o.AtEndpoints
	r.Wording = o.Wording
	r.Size = o.Size
	r.Causes = o.Causes
	r.Selector = o.Selector
	r.Summarize()
}

// SetHarm sets the counts.
func (r *Record) SetHarm(h harm.Sum) {
	victims := h.Victims()
	r.Counts = h.Counts()
	r.Requests = r.Counts.Total()
	r.Slow = r.Counts[api.HarmSlow]
	r.ConsumerCount = len(victims)
	r.WorstHit = slices.Clone(victims[:min(len(victims), maxWorstHit)])
}

// CountsByKind returns Counts. Versions up to 0.9 have stored only how many of all requests were slow.
func (r *Record) CountsByKind() (counts api.HarmCounts) {
	if r.Counts != nil {
		return r.Counts
	}
	for i := range r.Parts {
		counts = counts.Plus(r.Parts[i].CountsByKind())
	}
	if len(r.Parts) > 0 {
		return counts
	}
	slow := min(r.Slow, r.Requests)
	return api.HarmCounts{api.HarmSlow: slow}.Plus(api.HarmCounts{r.Wording.HarmKind(r.Kind): r.Requests - slow})
}

// Replaces reports whether the history should keep r instead of old: it is worse, or knows better
// what the cause is.
func (r *Record) Replaces(old *Record) bool {
	// More nodes with so much less reach are what is left of an incident, and no wider one.
	const recoveredReach = 0.7

	if r.IsUnreported() && r.hasOtherSilentGroups(old) {
		return true
	}
	if len(r.Parts)+len(old.Parts) > 0 {
		return r.tellsMore(old)
	}
	if r.Severity != old.Severity {
		return old.Severity == "" || r.Severity == api.Critical || old.Severity == api.Info
	}
	if r.Kind != old.Kind && old.Kind != api.IncidentBurn {
		return harm.RankOf(r.Kind) < harm.RankOf(old.Kind)
	}
	if (len(r.Nodes) > 0 && len(r.Nodes) < len(old.Nodes)) || (len(r.Nodes) > len(old.Nodes) && r.Size.Reach < recoveredReach*old.Size.Reach) { // some have recovered
		return false
	}
	milder := old.Size.Share > r.Size.Share+harm.ShareNoise || old.Size.Seconds > harm.DurationNoise*r.Size.Seconds
	moved := r.HasMoved(old)
	spread := len(old.Causes) > 0 && old.Causes[0].Place.Consumer != "" && r.ConsumerCount > 2*old.ConsumerCount
	return spread || (!milder && (r.Size.Exceeds(old.Size) || moved)) || (moved && r.Size.Endpoints > old.Size.Endpoints)
}

// HasMoved reports whether r names another cause or place than old.
func (r *Record) HasMoved(old *Record) bool {
	return r.Reason != old.Reason || r.Wording.Where != old.Wording.Where || (r.Wording.Named && !old.Wording.Named) ||
		r.BackendAddress != old.BackendAddress ||
		(r.Wording.Traced != "" && r.Wording.Traced != old.Wording.Traced) ||
		cmp.Or(r.Program, r.UserAgent) != cmp.Or(old.Program, old.UserAgent) || !slices.Equal(r.Backends, old.Backends) || !slices.Equal(r.Nodes, old.Nodes)
}

// differsFrom reports whether r would be stored otherwise than an earlier record of its incident, and not only for
// having been counted again.
func (r Record) differsFrom(old Record) bool {
	r.takeOver(&old)
	encode := func(r Record) []byte {
		r.ID, r.Title, r.Counted = "", "", time.Time{}
		r.Parts = slices.Clone(r.Parts)
		for i := range r.Parts {
			r.Parts[i].Counted = time.Time{}
		}
		encoded, _ := json.Marshal(r) // The write reports an error.
		return encoded
	}
	return !bytes.Equal(encode(r), encode(old))
}

// End sets the end of an incident.
func (r *Record) End(at time.Time) {
	r.Until = timerange.Later(at.UTC(), r.Since.Add(time.Second))
	if r.FormerOrigins != nil {
		r.Origins = r.FormerOrigins
		r.FormerOrigins = nil
	}
	r.Causes = nil
	r.CriticalBecause = ""
	if len(r.Parts) > 0 {
		r.Parts = slices.Clone(r.Parts)
		for i := range r.Parts {
			r.Parts[i].End(cmp.Or(r.Parts[i].Until, at))
		}
		all := Combine(r.Parts)
		r.DescribeAs(&all)
		r.Change = all.Change
		r.Rollout = all.Rollout
		r.BackendDeploy = all.BackendDeploy
		r.Origins = all.Origins
		return
	}
	if !r.hasParts() {
		return
	}
	wording.PinLinks(&r.Incident)
	r.Summarize()
}

// A Scope selects the stored requests of a cause.
type Scope struct {
	Place   harm.Subject `json:"place"`
	Symptom harm.Symptom `json:"symptom"`
	Usual   float64      `json:"usual,omitempty"`
	// Estimated says that they did not arrive, or that the count has them among those of strangers.
	Estimated bool `json:"estimated,omitempty"`
}

// MarkInexact says in the sentence that exports were lost or misdated.
func (r *Record) MarkInexact() {
	if r.hasParts() {
		r.Wording.Inexact = true
		r.Summarize()
	}
}

// IsUnreported reports whether r is about silent gateways.
func (r *Record) IsUnreported() bool { return strings.HasPrefix(r.Key, UnreportedPrefix) }

const (
	// KeyPrefix begins the keys of incidents in the traffic.
	KeyPrefix = "incident/"
	// MaxOpen bounds the incidents that last at one time in one group.
	MaxOpen = 50
	// maxWorstHit bounds the consumers that an incident names.
	maxWorstHit = 5
)

const (
	// UnreportedPrefix begins the keys of those incidents.
	UnreportedPrefix = KeyPrefix + "unreported/"
)

const (
	// KeptPerOpen is how many incidents are kept for each that may be open, because ended ones can reopen.
	KeptPerOpen = 4
)
