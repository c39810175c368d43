package senders

import (
	"maps"
	"net/url"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/addresses"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// This file follows which gateways report for each group. Package incident decides what their silence means.

// maxSources bounds the sources, and maxFollowed the gateways of each. Further gateways report for their source, but have no name there.
const maxSources, maxFollowed = 1000, 50

// minSilence is the shortest time after which a gateway is silent.
const minSilence = time.Minute

// silentAfter returns how long a gateway may go without an export. An interval of 0 is unknown.
func silentAfter(interval time.Duration, managed bool) time.Duration {
	return max(tally.LateAfter(interval, managed), minSilence)
}

// A source is the nodes of one group, or the unmanaged gateways of one deployment. Their group can
// change with a declaration. The control state has the exported fields; see expected.go.
type source struct {
	Group binnacle.Group `json:"group,omitempty"`
	deployment
	// Native is set if the service is a gateway without a declaration.
	Native bool `json:"native,omitempty"`
	// Gateways has those that reported last. One that has left before the others is dropped.
	Gateways map[binnacle.NodeID]gateway `json:"gateways,omitempty"`
	// Retired is when an operator said that it is not expected to report again.
	Retired time.Time `json:"retired,omitzero"`

	// began is the first export, or zero if that was before the start. heard is the last.
	began, heard time.Time
	// routes has the hashes of some of its routes.
	routes map[uint64]bool
	// predatesGroups says that an older version has stored it, which did not tell environments apart.
	predatesGroups bool
}

type gateway struct {
	// Address is set only in the control state.
	Address     string        `json:"address,omitempty"`
	SilentAfter time.Duration `json:"silent_after"`
	// Environment is that of a node. Other gateways have that of their source.
	Environment string `json:"environment,omitempty"`

	// heard is the arrival of its last export. Until the first after a restart, it is the time of that restart.
	heard      time.Time
	addressKey addresses.Key
}

func (src *source) isManaged() bool { return src.Group != "" }

func (src *source) key() string {
	if src.isManaged() {
		return "nodes/" + string(src.Group)
	}
	if src.Environment != "" {
		return "services/" + src.deployment.key()
	}
	return "services/" + url.PathEscape(src.Service)
}

// Reporting says when the gateways of a group last exported metrics.
type Reporting struct {
	Group   binnacle.Group
	Managed bool
	// Gateways lists those that reported last, in order.
	Gateways []binnacle.NodeID
	// Heard is the arrival of the last export. If none has arrived since the manager started, it is the time of that start.
	Heard time.Time
	// SilentAfter is how long after Heard the group is silent. Interval is the longest between two exports, or 0.
	SilentAfter, Interval time.Duration
	// Cause says why no export has arrived since Heard.
	Cause Cause
	// Refusal is the latest export of metrics that the manager has refused since Heard, or nil. It can be
	// that of any sender, unless Cause is CauseRefusal.
	Refusal *api.RefusedSender
}

// sourceLocked finds or adds the source of a gateway.
func (s *Service) sourceLocked(id senderID, one *sender) *source {
	src := s.sources[one.sourceKey]
	if src != nil && src.Group == one.origin.Group && src.Environment == one.environment { // this spares each export the making of a key
		return src
	}
	wanted := &source{deployment: deployment{id.service, one.environment}, began: one.last, Group: one.origin.Group, Gateways: map[binnacle.NodeID]gateway{}}
	one.sourceKey = wanted.key()
	if s.sources[one.sourceKey] == nil {
		if len(s.sources) >= maxSources {
			dropOldest(s.sources, func(src *source) time.Time { return src.heard })
		}
		s.sources[one.sourceKey] = wanted
	}
	return s.sources[one.sourceKey]
}

// reportedLocked notes an export of metrics by a gateway.
func (s *Service) reportedLocked(id senderID, one *sender) {
	src := s.sourceLocked(id, one)
	src.heard = one.last
	src.predatesGroups = false
	src.Native = src.Native || one.isNative(id)
	g, isKnown := src.Gateways[id.instance]
	switch {
	case !isKnown && len(src.Gateways) >= maxFollowed:
		return
	case !isKnown:
		g.SilentAfter = silentAfter(0, src.isManaged())
		s.succeedLocked(src, id.instance, one.addressKey)
	}
	g.addressKey = one.addressKey
	g.heard = one.last
	g.Environment = one.nodeEnvironment
	src.Gateways[id.instance] = g
}

// succeedLocked drops a gateway that is new in one source from the others. It is a node that has changed its group,
// or it has joined the cluster and reports as a node from its former address.
func (s *Service) succeedLocked(next *source, id binnacle.NodeID, at addresses.Key) {
	for key, src := range s.sources {
		if src == next {
			continue
		}
		mayHaveJoined := next.isManaged() && src.Native
		maps.DeleteFunc(src.Gateways, func(other binnacle.NodeID, g gateway) bool {
			if mayHaveJoined && s.o.Addresses.AreTogether(g.addressKey, at) {
				return true
			}
			if src.predatesGroups && src.Service == next.Service {
				return true
			}
			return other == id && src.isManaged() && next.isManaged()
		})
		if len(src.Gateways) == 0 {
			delete(s.sources, key)
		}
	}
}

// groupOfLocked returns the group of a source. It reports false for a service that is no longer a gateway.
func (s *Service) groupOfLocked(src *source) (binnacle.Group, bool) {
	if src.isManaged() {
		return src.Group, true
	}
	g := s.declaredGroupLocked(src.deployment)
	if g == "" && src.Native {
		return s.derivedGroupLocked(src.deployment), true
	}
	return g, g != ""
}

// Reporting returns the groups whose gateways are expected to report, in order.
func (s *Service) Reporting() []Reporting {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropRetiredLocked()
	s.followRenamesLocked()
	byGroup := map[binnacle.Group][]*source{}
	for key, src := range s.sources {
		g, isGateway := s.groupOfLocked(src)
		if !isGateway || s.o.Grouping.isEphemeral(src.Environment) {
			delete(s.sources, key)
			continue
		}
		byGroup[g] = append(byGroup[g], src)
	}
	var list []Reporting
	for _, g := range slices.Sorted(maps.Keys(byGroup)) {
		list = append(list, s.reportingLocked(g, byGroup[g]))
	}
	return list
}

// reportingLocked sums up the sources of a group, and drops the gateways that have left while others went on.
func (s *Service) reportingLocked(group binnacle.Group, sources []*source) Reporting {
	newest := slices.MaxFunc(sources, func(a, b *source) int { return a.heard.Compare(b.heard) })
	r := Reporting{Group: group, Managed: newest.isManaged(), Heard: newest.heard, SilentAfter: minSilence}
	var gateways []gateway
	for _, src := range sources {
		for id, g := range src.Gateways {
			if interval := s.o.Interval(id); interval != 0 { // Otherwise the stored time holds.
				g.SilentAfter = silentAfter(interval, src.isManaged())
				src.Gateways[id] = g
				r.Interval = max(r.Interval, interval)
			}
		}
		for id, g := range src.Gateways {
			if r.Heard.Sub(g.heard) > g.SilentAfter {
				s.noteLeaverLocked(src, g)
				delete(src.Gateways, id)
			}
		}
		if len(src.Gateways) == 0 && src != newest {
			delete(s.sources, src.key())
		}
		for id, g := range src.Gateways {
			r.Gateways = append(r.Gateways, id)
			r.SilentAfter = max(r.SilentAfter, g.SilentAfter)
			gateways = append(gateways, g)
		}
	}
	slices.Sort(r.Gateways)
	r.Cause, r.Refusal = s.causeLocked(r, gateways)
	return r
}

// refusesMetrics reports whether a refusal can have been that of a whole export of metrics.
func refusesMetrics(r *refusal) bool {
	isOfAllSignals := r.Signal == "" && r.Reason != api.ReasonHoldsUp
	return (isOfAllSignals || r.Signal == metrics) && r.Reason != "partial" && r.Reason != "identity_conflict"
}

// SilentAfter returns how long an unmanaged gateway may go without an export. s may be nil.
func (s *Service) SilentAfter(id binnacle.NodeID) time.Duration {
	if s == nil {
		return silentAfter(0, false)
	}
	return silentAfter(s.o.Interval(id), false)
}
