package rollout

import (
	"context"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/etag"
)

// Groups returns all groups by name, the default one always among them, without
// Activity and Nodes.
func (s *Service) Groups(ctx context.Context) ([]api.Group, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	names := s.fleet.groupNames()
	s.db.mu.Lock()
	defer s.db.mu.Unlock()
	out := make([]api.Group, 0, len(names))
	for _, g := range names {
		grp := s.db.groupLocked(g)
		var waiting binnacle.Revision
		if rev := s.db.waitingLocked(g); rev != nil {
			waiting = rev.Number
		}
		out = append(out, api.Group{
			Name:             g,
			Format:           grp.rec.Format,
			Desired:          grp.desired.Number,
			Current:          grp.current(),
			Target:           new(s.db.acceptedLocked(g)),
			Git:              grp.rec.Git,
			SettingsVersion:  grp.rec.settingsVersion(),
			RequirePreview:   grp.rec.RequirePreview,
			PreviewLiveCalls: grp.rec.PreviewLiveCalls,
			SetAside:         waiting,
			RollbackTo:       s.db.rollbackToLocked(g),
			Revisions:        len(grp.revisions),
		})
	}
	return out, nil
}

// Troubles returns the lines of the status about restores, drafts, and revisions that are set aside or left out.
func (s *Service) Troubles() (lines []api.Trouble) {
	s.db.mu.Lock()
	defer s.db.mu.Unlock()
	for _, g := range sortedKeys(s.db.groups) {
		grp := s.db.groups[g]
		if grp.diverged() {
			lines = append(lines, s.db.divergenceTroubleLocked(g))
		}
		if grp.rec.RequirementLost {
			lines = append(lines, lostRequirementTrouble(g))
		}
		if rev := s.db.waitingLocked(g); rev != nil {
			lines = append(lines, asideTrouble(rev))
		}
		if line, found := s.db.draftsTroubleLocked(g); found {
			lines = append(lines, line)
		}
		if line, found := s.db.leftOutTroubleLocked(g); found {
			lines = append(lines, line)
		}
	}
	return lines
}

// CheckGroup returns an *api.Problem if there is no group g. The error lists the
// existing groups.
func (s *Service) CheckGroup(g binnacle.Group) error {
	return s.fleet.checkGroup(g)
}

// GroupRevision returns the revision that a new node of group g would get. During a
// rollout in steps, that is the old revision. The number is 0 if there is none.
func (s *Service) GroupRevision(g binnacle.Group) api.RevisionRef {
	s.db.mu.Lock()
	defer s.db.mu.Unlock()
	return s.db.groupLocked(g).desired.RevisionRef
}

// HasPrivateProxies returns api.PlanRevision.PrivateProxies for revision n of group g.
func (s *Service) HasPrivateProxies(g binnacle.Group, n binnacle.Revision) bool {
	s.db.mu.Lock()
	defer s.db.mu.Unlock()
	return s.db.hasPrivateProxiesLocked(g, n)
}

func (m *memory) hasPrivateProxiesLocked(g binnacle.Group, n binnacle.Revision) bool {
	rev := m.revisionLocked(g, n)
	return rev != nil && rev.PrivateProxies
}

// SetGit marks group g as managed in git at a web address: it then accepts pushes and
// refuses edits. An empty address removes the mark. It returns the previous address.
func (s *Service) SetGit(ctx context.Context, g binnacle.Group, address string) (before string, err error) {
	if err := s.fleet.checkGroup(g); err != nil {
		return "", err
	}
	if err := checkLink(address); err != nil {
		return "", err
	}
	s.db.writeMu.Lock()
	defer s.db.writeMu.Unlock()
	err = s.db.commit(ctx, "group "+string(g), func(c *change) error {
		c.editGroup(g, func(group *groupRecord) { before, group.Git = group.Git, address })
		return nil
	})
	return before, err
}

// SettingsVersion returns that of an api.Group.
func (s *Service) SettingsVersion(g binnacle.Group) string {
	s.db.mu.Lock()
	defer s.db.mu.Unlock()
	if group := s.db.groups[g]; group != nil {
		return group.rec.settingsVersion()
	}
	return ""
}

// settingsVersion returns "" while nothing is set.
func (group *groupRecord) settingsVersion() string {
	if group.Git == "" && !group.RequirePreview {
		return ""
	}
	return etag.Of(group.Git, group.RequirePreview, group.PreviewLiveCalls)
}
