package rollout

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// Edit is a change of a group's current revision.
type Edit struct {
	// Change returns the new text, or else new sources to render. It is called again
	// if a push or a rollback replaces the current revision meanwhile.
	Change          func(current Document) (text []byte, sources *api.Sources, err error)
	Author, Message string
	// DryRun validates and stores nothing.
	DryRun bool
	// Diff compares the result with what the group should run.
	Diff bool
	// Rollout says how the result gets to the nodes. nil touches none.
	Rollout *api.NewRollout
}

var errOvertaken = errors.New("the current revision changed during the edit")

// Edit validates a change of the current revision of group g, and makes the result
// a new revision, also if an older one has the same bytes. Edits take effect one
// after the other, each on the result of the one before. The revision and its
// rollout are stored together.
func (s *Service) Edit(ctx context.Context, g binnacle.Group, e Edit) (api.Edited, error) {
	var asked *rolloutRecord
	if e.Rollout != nil {
		rec, err := s.checkRollout(g, *e.Rollout, e.Author)
		if err != nil {
			return api.Edited{}, err
		}
		asked = &rec
	}
	if !e.DryRun {
		s.edits.Lock()
		defer s.edits.Unlock()
	}
	for ctx.Err() == nil {
		if out, err := s.tryEdit(ctx, g, e, asked); !errors.Is(err, errOvertaken) {
			return out, err
		}
	}
	return api.Edited{}, ctx.Err()
}

func (s *Service) tryEdit(ctx context.Context, g binnacle.Group, e Edit, asked *rolloutRecord) (out api.Edited, err error) {
	current, err := s.Document(ctx, g, 0)
	if err == nil {
		err = s.checkEditable(current)
	}
	if err != nil {
		return out, err
	}
	d, err := s.editedDraft(ctx, current, e)
	if err != nil {
		return out, err
	}
	if out.Unchanged = d.SHA256 == current.SHA256 && bytes.Equal(d.source, current.source); out.Unchanged {
		d.Revision, d.warnings = current.Revision, current.Warnings
	} else if err := s.validate(ctx, d, e.DryRun); err != nil {
		return out, err
	}
	if e.Diff {
		diff, err := s.DiffConfig(ctx, g, d.config)
		if err != nil {
			return out, err
		}
		out.Diff = &diff
	}
	if out.Revision = d.Revision; !e.DryRun {
		err = s.storeEdit(ctx, current, d, asked, &out)
	}
	out.Warnings = d.warnings
	return out, err
}

// editedDraft applies e to current.
func (s *Service) editedDraft(ctx context.Context, current Document, e Edit) (*draft, error) {
	text, sources, err := e.Change(current)
	if err != nil {
		return nil, err
	}
	if sources != nil {
		if err := checkSources(*sources); err != nil {
			return nil, err
		}
		var faults []api.Fault
		if text, faults, err = s.validator.Render(ctx, encode(sources)); err != nil {
			return nil, fmt.Errorf("render the sources: %w", err)
		} else if len(faults) > 0 {
			return nil, refusal(faults)
		}
	}
	d, err := s.newDraft(current.Group, api.NewRevision{Config: text, Sources: sources, Author: e.Author, Message: e.Message})
	if err == nil {
		d.Parent = current.Number
	}
	return d, err
}

// storeEdit stores d and the rollout that was asked for, and notes both in out.
func (s *Service) storeEdit(ctx context.Context, current Document, d *draft, asked *rolloutRecord, out *api.Edited) (err error) {
	s.changes.Lock()
	defer s.changes.Unlock()
	if err := s.checkEditable(current); err != nil {
		return err
	}
	rollOut := func(c *change, n binnacle.Revision) {
		if asked != nil {
			out.Rollout = c.gather(*asked, n)
		}
	}
	if out.Unchanged {
		return s.commit(ctx, "group "+string(d.Group), func(c *change) error {
			rollOut(c, current.Number)
			return nil
		})
	}
	out.Revision, err = s.storeRevision(ctx, d, rollOut)
	return err
}

// checkEditable says why no edit can build on d now.
func (s *Service) checkEditable(d Document) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch l := s.lineLocked(d.Group); {
	case l.group.Git != "":
		return conflict("group %s is managed in git: change it at %s and push it, or remove the mark with `binnacle config git --off --group %[1]s`", d.Group, l.group.Git)
	case l.current() != d.Number:
		return errOvertaken
	}
	return nil
}
