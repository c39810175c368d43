package rollout

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// The current revision of a group is the one that the next edit changes. It is the
// last one that was pushed or edited, so edits build on each other before any is
// rolled out. When the group goes back, the current revision goes back with it:
// the next edit must not ship again what was taken back.

// current returns the group's current revision, or 0 if it has none.
func (l *line) current() binnacle.Revision {
	return cmp.Or(l.group.Current, l.desired.Number, l.group.Last)
}

// Current returns the number of the current revision of group g, or 0.
func (s *Service) Current(g binnacle.Group) binnacle.Revision {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.lines[g]; l != nil {
		return l.current()
	}
	return 0
}

// moveCurrent updates the current revision when a rollout moves from the state was to
// the state of rec.
func (c *change) moveCurrent(was api.RolloutState, rec rolloutRecord) {
	if was == api.RolloutRollingBack || rec.Strategy == StrategyRestart {
		return
	}
	set := func(n binnacle.Revision) { c.editGroup(rec.Group, func(g *groupRecord) { g.Current = n }) }
	switch rec.State {
	case api.RolloutRunning:
		if was == api.RolloutRunning || was == api.RolloutPaused || !rec.GathersUntil.IsZero() {
			return
		}
		keeps := c.s.keepsEditsLocked(rec)
		if !keeps {
			set(rec.To)
		}
		c.endGathering(rec.Group, api.RolloutSuperseded, "superseded by "+rec.ID, func(to binnacle.Revision) bool { return !keeps || to <= rec.To })
	case api.RolloutRollingBack, api.RolloutFailed, api.RolloutAborted:
		// A rollout can fail on some nodes while its group keeps the revision. The group
		// may still go back later, when the rollout has failed already.
		if goesBack := c.desired != nil && c.desired.Number != rec.To; goesBack && was != api.RolloutQueued {
			set(cmp.Or(c.desired.Number, c.s.lastPushLocked(rec.Group)))
			reason := fmt.Sprintf("its edits were made on top of revision %d, which %s took back", rec.To, rec.ID)
			c.endGathering(rec.Group, api.RolloutAborted, reason, func(binnacle.Revision) bool { return true })
		}
	}
}

// keepsEditsLocked reports whether a rollout that begins leaves the current revision
// alone. It does if it repeats what the group runs or is on the way to the current
// revision, unless it takes a later revision away from nodes.
func (s *Service) keepsEditsLocked(rec rolloutRecord) bool {
	old := s.runningLocked(rec.Group)
	if rec.Rollback || old != nil && old.rec.State != api.RolloutRollingBack && old.rec.To > rec.To {
		return false
	}
	return rec.From == rec.To || rec.From < rec.To && rec.To < s.lineLocked(rec.Group).current()
}

// lastPushLocked returns the revision that was pushed last, or the oldest one if the
// history lacks it. Edits start from it again when the nodes go back to their own files.
func (s *Service) lastPushLocked(g binnacle.Group) binnacle.Revision {
	l := s.lineLocked(g)
	if s.revisionLocked(g, l.group.Pushed) == nil && len(l.revisions) > 0 {
		return l.revisions[0].Number
	}
	return l.group.Pushed
}

// editGroup changes the record of a group, at most once in a change.
func (c *change) editGroup(g binnacle.Group, edit func(*groupRecord)) {
	l := c.s.lineLocked(g)
	group := l.group
	if edit(&group); group != l.group {
		c.put(groupKey(g), l.version, group, func(version int64) { l.group, l.version = group, version })
	}
}

// Document is a revision with its content.
type Document struct {
	api.Revision
	// Config is what nodes get.
	Config []byte
	// Text is the YAML or TOML that was written. For all other revisions it is Config.
	Text []byte
	// Sources is nil unless the revision was rendered from templates.
	Sources *api.Sources

	source []byte // as stored
}

// Document returns revision n of group g, or the current one if n is 0.
func (s *Service) Document(ctx context.Context, g binnacle.Group, n binnacle.Revision) (Document, error) {
	if n = cmp.Or(n, s.Current(g)); n == 0 {
		return Document{}, cmp.Or(s.CheckGroup(g), error(notFound("group %s has no revision yet: its nodes run their own files; `binnacle config push` makes the first", g)))
	}
	r, err := s.revision(g, n)
	if err != nil {
		return Document{}, err
	}
	d := Document{Revision: r.Revision}
	d.Config, err = s.readBlob(ctx, r, r.Blob)
	if d.Text = d.Config; err != nil || r.Source == "" {
		return d, err
	}
	if d.source, err = s.readBlob(ctx, r, r.SourceBlob); err != nil {
		return d, err
	}
	if r.Source != api.SourceTemplate {
		d.Text = d.source
	} else if err := json.Unmarshal(d.source, &d.Sources); err != nil {
		return d, fmt.Errorf("decode the sources of revision %d of group %s: %w", n, g, err)
	}
	return d, nil
}
