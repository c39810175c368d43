package senders

import (
	"slices"
	"time"
)

// A renamed service keeps its objectives and its counts, so the manager remembers what it has become. If the
// gateways of one deployment go on as several, nothing tells whose those are, and none of them inherits.

const (
	// keepSuccessions is as long as counts are kept by default.
	keepSuccessions = 400 * 24 * time.Hour
	// partsWithin is how long after a rename the missing gateways of a service may return in another environment.
	partsWithin = 5 * time.Minute
)

// A succession says what has become of the gateways of a deployment.
type succession struct {
	// RenamedTo is set if all of them go on as one other deployment.
	RenamedTo *deployment `json:"renamed_to,omitempty"`
	// PartedInto has the environments that only some of them have gained.
	PartedInto []string `json:"parted_into,omitempty"`
	// Changed decides between what this manager has seen and what the leader has stored.
	Changed time.Time `json:"changed"`
}

func (g *derivedGroups) successionOf(d deployment) succession {
	latest := g.stored.All()[d.key()].Succession
	known := g.seen[d]
	if known == nil {
		return succession{}
	}
	if known.succession.Changed.After(latest.Changed) {
		latest = known.succession
	}
	if known.last.After(latest.Changed) { // It has reported since.
		latest.RenamedTo = nil
	}
	return latest
}

func (g *derivedGroups) setSuccession(d deployment, next succession) {
	if known := g.seen[d]; known != nil {
		next.Changed = time.Now().UTC()
		known.succession = next
	}
}

// part notes that some gateways of a deployment have gained environments. It takes back a rename.
func (g *derivedGroups) part(d deployment, environments ...string) {
	all := slices.Concat(g.successionOf(d).PartedInto, environments)
	slices.Sort(all)
	g.setSuccession(d, succession{PartedInto: slices.Compact(all)})
}

// passEmptyGroup gives the empty group to one deployment, if another has it.
func (g *derivedGroups) passEmptyGroup(from, to deployment) {
	if unnamed := g.unnamed(); unnamed != nil && unnamed.deployment == from {
		g.propose(storedDeployment{deployment: to})
	}
}

// succeed notes that the gateways of a deployment go on as others.
func (g *derivedGroups) succeed(old deployment, successors []*source) {
	heir := successors[0].deployment
	isOther := func(environment string) bool { return environment != heir.Environment }
	if len(successors) == 1 && !slices.ContainsFunc(g.successionOf(old).PartedInto, isOther) {
		g.setSuccession(old, succession{RenamedTo: &heir})
		g.passEmptyGroup(old, heir)
		return
	}
	for _, next := range successors {
		g.part(old, next.Environment)
	}
}

// heirOf returns the deployment that d has become after all its renames. That is d if it had none.
func (g *derivedGroups) heirOf(d deployment) deployment {
	for range maxDerivedGroups { // Managers that disagree could make a circle.
		next := g.successionOf(d).RenamedTo
		if next == nil {
			break
		}
		d = *next
	}
	return d
}

// newEnvironmentsLocked returns the environments in which a service without one has begun to report since a time.
func (s *Service) newEnvironmentsLocked(of deployment, since time.Time) (environments []string) {
	for _, src := range s.sources {
		isSibling := of.Environment == "" && src.Environment != "" && src.Service == of.Service
		if isSibling && src.Native && src.began.After(since) && !s.o.Grouping.isEphemeral(src.Environment) {
			environments = append(environments, src.Environment)
		}
	}
	return environments
}

// noteLeaverLocked is called for a gateway that has stopped while others of its source go on.
func (s *Service) noteLeaverLocked(src *source, leaver gateway) {
	if gained := s.newEnvironmentsLocked(src.deployment, leaver.heard.Add(-renameOverlap)); gained != nil && src.Native {
		s.groups.part(src.deployment, gained...)
	}
}

// reviewSuccessionsLocked takes back an inheritance if the gateways that the heir lacks return in another environment.
func (s *Service) reviewSuccessionsLocked() {
	for _, r := range s.renames {
		heir := s.sources[(&source{deployment: r.to}).key()]
		lacksGateways := heir != nil && len(heir.Gateways) < r.gateways
		if !lacksGateways || time.Since(r.Recognized) > partsWithin || s.groups.heirOf(r.from) != r.to {
			continue
		}
		if gained := s.newEnvironmentsLocked(r.from, r.Began.Add(-renameOverlap)); len(gained) > 1 {
			s.groups.part(r.from, gained...)
			s.groups.passEmptyGroup(r.to, r.from)
		}
	}
}
