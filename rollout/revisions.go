package rollout

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/events"
	"github.com/binnacle-project/binnacle/rollout/blob"
	"github.com/binnacle-project/binnacle/state"
)

// CreateRevision validates a configuration and makes it the current revision of group g.
// The same bytes again give the revision that they are already. No node is
// touched.
//
// A configuration with faults gives an *api.Problem that lists all of them. A
// dry run stores nothing and answers with revision number 0, or with the
// revision that these bytes are already.
func (s *Service) CreateRevision(ctx context.Context, g binnacle.Group, r api.NewRevision) (api.CreatedRevision, error) {
	if err := binnacle.CheckName("group", string(g)); err != nil {
		return api.CreatedRevision{}, invalid("%v", err)
	}
	if err := s.checkNewGroup(g, r); err != nil {
		return api.CreatedRevision{}, err
	}
	d, err := s.newDraft(g, r)
	if err != nil {
		return api.CreatedRevision{}, err
	}
	old := s.findRevision(g, d.SHA256)
	if old != nil {
		d.Warnings, d.warnings = old.Warnings, old.Warnings
	} else if err := s.validate(ctx, d, r.DryRun); err != nil {
		return api.CreatedRevision{}, err
	}
	created := api.CreatedRevision{Revision: d.Revision}
	if !r.DryRun {
		created, err = s.push(ctx, d)
	} else if old != nil {
		created = api.CreatedRevision{Revision: old.Revision, Existing: true}
	}
	created.Warnings = d.warnings
	return created, err
}

// push makes d the current revision: a new one, or the one that has its bytes.
func (s *Service) push(ctx context.Context, d *draft) (api.CreatedRevision, error) {
	s.changes.Lock()
	defer s.changes.Unlock()
	if old := s.findRevision(d.Group, d.SHA256); old != nil {
		rev, err := s.pushAgain(ctx, old, d)
		return api.CreatedRevision{Revision: rev, Existing: true}, err
	}
	rev, err := s.storeRevision(ctx, d, nil)
	return api.CreatedRevision{Revision: rev}, err
}

// pushAgain makes old the current revision again. It takes the source of d, whose
// comments or templates may have changed without changing the configuration. It
// keeps its commit unless they did. A push without a source removes nothing.
// The caller holds s.changes.
func (s *Service) pushAgain(ctx context.Context, old *revisionData, d *draft) (api.Revision, error) {
	g, record := d.Group, old.revisionRecord
	source, err := s.putSource(ctx, d)
	if err != nil {
		return api.Revision{}, err
	}
	if d.source != nil && source != record.SourceBlob {
		record.Source, record.SourceBlob, record.Commit, record.CommitURL = d.Source, source, d.Commit, d.CommitURL
	} else if source == record.SourceBlob && record.Commit == "" {
		record.Commit, record.CommitURL = d.Commit, d.CommitURL
	}
	err = s.commit(ctx, "group "+string(g), func(c *change) error {
		c.editGroup(g, func(group *groupRecord) { group.Current, group.Pushed = old.Number, old.Number })
		if record.SourceBlob != old.SourceBlob || record.Commit != old.Commit {
			c.put(revisionKey(g, old.Number), old.version, record, func(version int64) {
				l := s.lineLocked(g)
				if i := slices.Index(l.revisions, old); i >= 0 {
					l.revisions[i] = &revisionData{record, version}
				}
			})
		}
		return nil
	})
	if err == nil {
		s.dropBlobs(ctx, old)
	}
	return record.Revision, err
}

// refusal is the problem of a configuration with faults.
func refusal(faults []api.Fault) *api.Problem {
	first := faults[0].Message
	if faults[0].Line > 0 {
		first = fmt.Sprintf("line %d, column %d: %s", faults[0].Line, faults[0].Column, first)
	}
	detail := "the configuration has a fault: " + first
	if len(faults) > 1 {
		detail = fmt.Sprintf("the configuration has %s, the first: %s", count(len(faults), "fault"), first)
	}
	return &api.Problem{Title: "Configuration refused", Status: http.StatusUnprocessableEntity, Detail: detail, Faults: faults}
}

// storeRevision gives d its number and makes it the current revision. The bytes
// are stored first, so that no revision is ever without them. with, unless nil,
// adds to the same transaction. The caller holds s.changes.
func (s *Service) storeRevision(ctx context.Context, d *draft, with func(*change, binnacle.Revision)) (api.Revision, error) {
	g, rev := d.Group, d.Revision
	ref, err := s.blobs.Put(ctx, d.config)
	if err != nil {
		return api.Revision{}, err
	}
	source, err := s.putSource(ctx, d)
	if err != nil {
		return api.Revision{}, err
	}
	var old []*revisionData
	err = s.commit(ctx, "group "+string(g), func(c *change) error {
		l := s.lineLocked(g)
		group := l.group
		if group.Last > 0 && group.Format != d.format {
			return conflict("group %s got its first revision at the same time, of format %s: push again", g, group.Format)
		}
		group.Format = d.format
		group.Last++
		group.Current = group.Last
		if d.Parent == 0 { // only an edit comes with a parent
			group.Pushed = group.Last
		}
		rev.Number, rev.Parent = group.Last, cmp.Or(rev.Parent, l.desired.Number)
		if rev.Parent == 0 && len(l.revisions) > 0 {
			rev.Parent = l.revisions[len(l.revisions)-1].Number
		}
		old = s.beyondHistoryLocked(g, l)
		for _, r := range old {
			c.ops = append(c.ops, state.OpDelete(revisionKey(g, r.Number)))
		}
		record := revisionRecord{Revision: rev, Signature: api.SignRevision(s.o.Key, s.o.Cluster, g, rev.RevisionRef), Blob: ref, SourceBlob: source}
		c.put(groupKey(g), l.version, group, func(version int64) { l.group, l.version = group, version })
		c.put(revisionKey(g, rev.Number), 0, record, func(version int64) {
			l.revisions = slices.DeleteFunc(l.revisions, func(r *revisionData) bool { return slices.Contains(old, r) })
			l.revisions = append(l.revisions, &revisionData{record, version})
		})
		c.events = append(c.events, api.Event{
			Kind: events.RevisionCreated, Group: g, Actor: rev.Author,
			Message: fmt.Sprintf("revision %d (%.12s), %d bytes", rev.Number, rev.SHA256, rev.Bytes),
			Data:    encode(rev.RevisionRef),
		})
		if with != nil {
			with(c, rev.Number)
		}
		return nil
	})
	if err != nil {
		return api.Revision{}, err
	}
	s.dropBlobs(ctx, old...)
	s.m.created.Inc()
	return rev, nil
}

// beyondHistoryLocked returns the revisions that the history has no room for
// once one more is in it: the oldest that nothing refers to.
func (s *Service) beyondHistoryLocked(g binnacle.Group, l *line) []*revisionData {
	excess := len(l.revisions) + 1 - s.o.KeepRevisions
	if excess <= 0 {
		return nil
	}
	inUse := map[binnacle.Revision]bool{l.desired.Number: true}
	for _, r := range s.rollouts {
		if r.rec.Group == g {
			inUse[r.rec.From], inUse[r.rec.To] = true, true
		}
	}
	var old []*revisionData
	for _, r := range l.revisions {
		if len(old) < min(excess, 100) && !inUse[r.Number] {
			old = append(old, r)
		}
	}
	return old
}

// dropBlobs removes the bytes of dropped revisions, unless another revision has
// the same. What fails stays behind and harms nobody.
func (s *Service) dropBlobs(ctx context.Context, old ...*revisionData) {
	for _, r := range old {
		for _, ref := range []blob.Ref{r.Blob, r.SourceBlob} {
			if ref.Chunks == 0 || s.blobInUse(ref) {
				continue
			}
			if err := s.blobs.Delete(context.WithoutCancel(ctx), ref); err != nil {
				s.log.Warn("the bytes of a dropped revision stay behind", "group", r.Group, "revision", r.Number, "err", err)
			}
		}
	}
}

func (s *Service) blobInUse(ref blob.Ref) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.lines {
		if slices.ContainsFunc(l.revisions, func(r *revisionData) bool { return r.Blob == ref || r.SourceBlob == ref }) {
			return true
		}
	}
	return false
}

// findRevision returns a revision of the group with this hash, or nil. Edits that
// undo others make several: it is the desired one then, else the newest.
func (s *Service) findRevision(g binnacle.Group, sha string) *revisionData {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.lines[g]
	if l == nil {
		return nil
	}
	if l.desired.SHA256 == sha {
		return s.revisionLocked(g, l.desired.Number)
	}
	for _, r := range slices.Backward(l.revisions) {
		if r.SHA256 == sha {
			return r
		}
	}
	return nil
}

// Revisions returns the history of a group, newest last.
func (s *Service) Revisions(ctx context.Context, g binnacle.Group) ([]api.Revision, error) {
	if err := cmp.Or(ctx.Err(), s.CheckGroup(g)); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	out := []api.Revision{}
	if l := s.lines[g]; l != nil {
		for _, r := range l.revisions {
			out = append(out, r.Revision)
		}
	}
	return out, nil
}

// Revision returns one revision with its configuration, byte for byte as it was
// pushed. One that does not exist is an *api.Problem.
func (s *Service) Revision(ctx context.Context, g binnacle.Group, n binnacle.Revision) (api.Revision, []byte, error) {
	r, err := s.revision(g, n)
	if err != nil {
		return api.Revision{}, nil, err
	}
	config, err := s.readBlob(ctx, r, r.Blob)
	return r.Revision, config, err
}

func (s *Service) revision(g binnacle.Group, n binnacle.Revision) (*revisionData, error) {
	s.mu.Lock()
	r, missing := s.revisionLocked(g, n), error(nil)
	if r == nil {
		missing = s.noRevisionLocked(g, n)
	}
	s.mu.Unlock()
	if missing != nil {
		return nil, cmp.Or(s.CheckGroup(g), missing)
	}
	return r, nil
}

// readBlob returns the configuration or the source of r.
func (s *Service) readBlob(ctx context.Context, r *revisionData, ref blob.Ref) ([]byte, error) {
	data, err := s.blobs.Get(ctx, ref)
	if err != nil {
		return nil, fmt.Errorf("revision %d of group %s: %w", r.Number, r.Group, err)
	}
	return data, nil
}

// noRevisionLocked is the error for a revision that does not exist. It names those
// that do.
func (s *Service) noRevisionLocked(g binnacle.Group, n binnacle.Revision) *api.Problem {
	l := s.lineLocked(g)
	switch have := len(l.revisions); {
	case n == 0:
		return notFound("revision 0 of group %s is each node's own file, which the manager does not know", g)
	case have == 0:
		return notFound("group %s has no revision %d, nor any other: `binnacle config push` makes the first", g, n)
	case have == 1:
		return notFound("group %s has no revision %d: it has %d alone", g, n, l.revisions[0].Number)
	default:
		return notFound("group %s has no revision %d: it has %d to %d", g, n, l.revisions[0].Number, l.revisions[have-1].Number)
	}
}

// revisionLocked returns a revision of a group, or nil. It is never changed.
func (s *Service) revisionLocked(g binnacle.Group, n binnacle.Revision) *revisionData {
	l := s.lines[g]
	if l == nil {
		return nil
	}
	i, ok := slices.BinarySearchFunc(l.revisions, n, func(r *revisionData, n binnacle.Revision) int { return int(int64(r.Number) - int64(n)) })
	if !ok {
		return nil
	}
	return l.revisions[i]
}

// Config returns the gzip-compressed bytes of a configuration by its hash, and
// the groups that it is a revision of: a node of another group must not get it.
// The bytes are shared: nobody may change them. An unknown hash is an
// *api.Problem.
func (s *Service) Config(ctx context.Context, sha string) (gzipped []byte, groups []binnacle.Group, err error) {
	var found *revisionData
	s.mu.Lock()
	for _, g := range sortedKeys(s.lines) {
		for _, r := range s.lines[g].revisions {
			if r.SHA256 == sha {
				found = r
				groups = append(groups, g)
				break
			}
		}
	}
	s.mu.Unlock()
	if found == nil {
		return nil, nil, notFound("no revision has the hash %.80q", sha)
	}
	gzipped, err = s.blobs.Gzipped(ctx, found.Blob)
	if err != nil {
		return nil, nil, fmt.Errorf("configuration %.12s: %w", sha, err)
	}
	return gzipped, groups, nil
}
