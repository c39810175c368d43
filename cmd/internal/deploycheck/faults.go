package deploycheck

import (
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/condition"
	"github.com/binnacle-project/binnacle/internal/schema/effective/changes"
	"github.com/binnacle-project/binnacle/internal/schema/mistakes"
)

// This file reports the mistakes of the new file, whatever the traffic is.

const (
	// kindBroken is the kind of what cannot work. Hardly anybody means that, so the output rarely advises a flag for it.
	kindBroken = "broken"
	// kindPitfall is the kind of the other mistakes, which are notes.
	kindPitfall = "pitfall"
)

// faults returns the mistakes. A fault that the running file has too is a note, because the deploy does not bring it.
// Such a pitfall is left out.
func (c *check) faults() (found []Finding) {
	existed := map[string]mistakes.Grade{}
	if c.old != nil {
		for _, m := range mistakes.Find(mistakes.Subject{File: c.old, IsMarked: c.Old.isMarked, Compile: condition.Check}) {
			existed[m.Identity()] = m.Grade
		}
	}
	isSaid := map[string]bool{}
	for _, m := range mistakes.Find(mistakes.Subject{File: c.now, Running: c.old, IsMarked: c.New.isMarked, Compile: condition.Check}) {
		level, kind, p := Harm, kindBroken, m.Phrase
		if m.Placeholder != "" {
			p.After += ": found {" + m.Placeholder + "}"
		}
		grade, isOld := existed[m.Identity()]
		switch {
		case m.Grade != mistakes.Broken && (isOld || m.IsHabit && c.old == nil):
			continue
		case m.Grade != mistakes.Broken:
			level, kind = Note, kindPitfall
		case isOld && grade == mistakes.Broken:
			level = Note
			p.After += "; the running file has that fault too"
		}
		finding := Finding{Level: level, Kind: kind, Subject: changes.Service, Text: p.For(nil)}
		if m.Endpoint != nil {
			finding = about(m.Endpoint.Name, level, kind, p)
		}
		finding.isSlip, finding.mayBeMeant = m.Grade == mistakes.Suspect, m.MayBeMeant
		if !isSaid[finding.Text] {
			isSaid[finding.Text] = true
			found = append(found, finding)
		}
	}
	return found
}

// withoutEchoes drops the notes that take a new fault for an intended change, such as a stricter check. Their advice
// would let its rejections pass the deploy.
func withoutEchoes(all []Finding) []Finding {
	isBroken := map[string]bool{}
	for _, f := range all {
		if f.Kind == kindBroken && f.Level == Harm && len(f.Endpoints) > 0 {
			isBroken[f.Subject] = true
		}
	}
	echoes := []string{api.ImpactEndpointRestricted, changes.Changed, changes.NotJudged}
	return slices.DeleteFunc(all, func(f Finding) bool { return isBroken[f.Subject] && slices.Contains(echoes, f.Kind) })
}
