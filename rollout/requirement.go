package rollout

import (
	"context"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// This file keeps what each group requires of its rollouts, and required.go enforces it.

// Requirement is what a group demands of its rollouts.
type Requirement struct {
	Preview bool
	// LiveCalls lets the required preview repeat reads against backends.
	LiveCalls bool
}

// SetRequirement sets the requirement of group g, and returns the previous one.
func (s *Service) SetRequirement(ctx context.Context, g binnacle.Group, r Requirement) (before Requirement, err error) {
	if err := s.fleet.checkGroup(g); err != nil {
		return before, err
	}
	s.db.writeMu.Lock()
	defer s.db.writeMu.Unlock()
	err = s.db.commit(ctx, "group "+string(g), func(c *change) error {
		grp := c.groupLocked(g)
		before = Requirement{grp.rec.RequirePreview, grp.rec.PreviewLiveCalls}
		c.editGroup(g, func(group *groupRecord) {
			group.RequirePreview, group.PreviewLiveCalls = r.Preview, r.Preview && r.LiveCalls
			group.RequirementSet, group.RequirementLost = now(), false
		})
		if grp.desiredVersion != 0 { // Plans carry the requirement, so they need a new serial.
			c.setGroup(g, grp.desired, grp.steps)
		}
		return nil
	})
	return before, err
}

// requiredSince returns what plans say of the requirement.
func (group *groupRecord) requiredSince() time.Time {
	if !group.RequirePreview {
		return time.Time{}
	}
	return group.RequirementSet
}

// noteRequirement records that a restore has lost the requirement that a node knows of, if it has.
// No signature covers that claim, so it only leads to a warning.
func (c *change) noteRequirement(g binnacle.Group, since time.Time) {
	c.editGroup(g, func(group *groupRecord) {
		if !group.RequirePreview && since.After(group.RequirementSet) {
			group.RequirementLost = true
		}
	})
}

func lostRequirementTrouble(g binnacle.Group) api.Trouble {
	return api.Trouble{
		Key: "lost-requirement/" + string(g), Severity: api.Warning, Group: g, Link: "/config", Subject: "Group " + string(g),
		Text: fmt.Sprintf("required previews before the restore, but the backup lacks that setting; run `binnacle config require-preview --group %s`, with --off to do without it", g),
	}
}
