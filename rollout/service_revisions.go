package rollout

import (
	"cmp"
	"context"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// CreateRevision validates a configuration and makes it the current revision of group g.
// Pushing the same bytes again returns the existing revision. No node changes.
//
// A configuration with faults gives an *api.Problem that lists all of them. A dry run
// stores nothing and returns revision number 0, or the existing revision with these
// bytes.
func (s *Service) CreateRevision(ctx context.Context, g binnacle.Group, r api.NewRevision) (api.CreatedRevision, error) {
	created, err := s.revisions.create(ctx, g, r)
	s.differ.noteLosses(ctx, g, created.LeftOut)
	if err != nil || r.DryRun {
		return created, err
	}
	if _, config, err := s.revisions.read(ctx, g, created.Number); err == nil { // it is stored, so the push has succeeded
		created.ImpactList = s.differ.impactsOnDesired(ctx, g, config)
	}
	return created, nil
}

// Edit validates a change of the current revision of group g, and makes the result a new
// revision, even if an older one has the same bytes. Edits take effect one after the
// other, each on the result of the one before. The revision and its rollout are stored
// together.
func (s *Service) Edit(ctx context.Context, g binnacle.Group, e Edit) (api.Edited, error) {
	if e.SkipQueue && e.Rollout == nil {
		return api.Edited{}, invalid("an edit that skips the queue needs a rollout")
	}
	if e.Preview != nil && !e.DryRun {
		return api.Edited{}, invalid("a preview can only be started by a dry run of an edit")
	}
	var asked *rolloutRecord
	if e.Rollout != nil {
		rec, err := s.checkRollout(ctx, g, *e.Rollout, e.Author)
		if err != nil {
			return api.Edited{}, err
		}
		asked = &rec
	}
	return s.editor.apply(ctx, g, e, asked)
}

// Revisions returns the history of a group with the state of each revision, newest last.
func (s *Service) Revisions(ctx context.Context, g binnacle.Group) ([]api.Revision, error) {
	if err := cmp.Or(ctx.Err(), s.fleet.checkGroup(g)); err != nil {
		return nil, err
	}
	s.db.mu.Lock()
	defer s.db.mu.Unlock()
	out := []api.Revision{}
	if grp := s.db.groups[g]; grp != nil {
		states := s.db.statesLocked(g)
		for _, r := range grp.revisions {
			listed := r.Revision
			listed.State = states[r.Number]
			if record, isListed := grp.rec.findLeftOut(r.Number); isListed {
				listed.LeftOutBy, listed.Base = record.By, record.Base
			}
			out = append(out, listed)
		}
	}
	return out, nil
}

// Revision returns one revision with its configuration, byte for byte as it was pushed.
// If it does not exist, the error is an *api.Problem.
func (s *Service) Revision(ctx context.Context, g binnacle.Group, n binnacle.Revision) (api.Revision, []byte, error) {
	return s.revisions.read(ctx, g, n)
}

// Current returns the number of the current revision of group g, or 0.
func (s *Service) Current(g binnacle.Group) binnacle.Revision {
	return s.revisions.currentNumber(g)
}

// Document returns revision n of group g, or the current one if n is 0.
func (s *Service) Document(ctx context.Context, g binnacle.Group, n binnacle.Revision) (Document, error) {
	return s.revisions.document(ctx, g, n)
}

// Config returns the gzip-compressed bytes of a configuration by its hash, and the
// groups that have it as a revision or preview it. Nodes of other groups must not get it.
// Callers must not modify the bytes. An unknown hash is an *api.Problem.
func (s *Service) Config(ctx context.Context, sha string) (gzipped []byte, groups []binnacle.Group, err error) {
	return s.revisions.gzipped(ctx, sha)
}

// Diff compares two revisions of a group, with the traffic of the endpoints that
// differ. A from of 0 means what the group should run, a to of 0 its newest
// revision.
func (s *Service) Diff(ctx context.Context, g binnacle.Group, from, to binnacle.Revision) (api.Diff, error) {
	return s.differ.between(ctx, g, from, to)
}

// DiffConfig compares what the group should run with a configuration, which does not
// have to be a revision.
func (s *Service) DiffConfig(ctx context.Context, g binnacle.Group, raw []byte) (api.Diff, error) {
	return s.differ.withDesired(ctx, g, raw)
}
