package rollout

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/rollout/blob"
)

// create implements [Service.CreateRevision].
func (rs *revisionStore) create(ctx context.Context, g binnacle.Group, r api.NewRevision) (api.CreatedRevision, error) {
	if err := binnacle.CheckName("group", string(g)); err != nil {
		return api.CreatedRevision{}, invalid("%v", err)
	}
	groupWarnings, err := rs.fleet.checkNewGroup(g, r)
	if err != nil {
		return api.CreatedRevision{}, err
	}
	format, err := rs.formatFor(g, r.Format)
	if err != nil {
		return api.CreatedRevision{}, err
	}
	d, err := newDraft(g, format, r)
	if err != nil {
		return api.CreatedRevision{}, err
	}
	if named := groupIn(d.config); named != "" && named != g {
		message := fmt.Sprintf("the file's %s block names the group %s, but it is pushed to the group %s; check --group", binnacle.ConfigBlock, named, g)
		groupWarnings = append(groupWarnings, api.Fault{Stage: krakendfile.StageSchema, Message: message})
	}
	if err := rs.checkIfMatch(ctx, d); err != nil {
		return api.CreatedRevision{}, err
	}
	old := rs.byHash(g, d.SHA256)
	if old != nil {
		// A stored revision stays valid under stricter rules, but it gets today's warnings.
		if err := rs.validate(ctx, d, true); err != nil {
			d.Warnings, d.warnings = old.Warnings, old.Warnings
		}
	} else if err := rs.validate(ctx, d, r.DryRun); err != nil {
		return api.CreatedRevision{}, err
	}
	d.includes = rs.includedIn(ctx, g, d.config)
	var created api.CreatedRevision
	if r.DryRun {
		created = rs.planPush(d, old)
	} else {
		created, err = rs.push(ctx, d)
	}
	created.Warnings = append(groupWarnings, d.warnings...)
	if err == nil && (r.DryRun || !r.ForRollout) {
		created.Undoes = rs.undoneBy(ctx, g, created.Number, d.config, r.Author)
	}
	if err == nil && created.Existing && !r.DryRun {
		created.Warnings = append(created.Warnings, rs.asideWarnings(d, created.Number)...)
	}
	return created, err
}

// formatFor returns the format of a new revision of group g. A group's first revision
// fixes its format, and asked must then be empty or match it.
func (rs *revisionStore) formatFor(g binnacle.Group, asked string) (string, error) {
	switch asked {
	case "", formatKrakenD, formatOpaque:
	default:
		return "", invalid("unknown format %.40q: use %s, or %s for supervised programs", asked, formatKrakenD, formatOpaque)
	}
	rs.db.mu.Lock()
	defer rs.db.mu.Unlock()
	grp := rs.db.groups[g]
	switch {
	case grp == nil || grp.rec.Last == 0:
		if asked == "" {
			return formatKrakenD, nil
		}
		return asked, nil
	case asked != "" && asked != grp.rec.Format:
		return "", conflict("group %s has the format %s, which cannot be changed to %s: use another group", g, grp.rec.Format, asked)
	}
	return grp.rec.Format, nil
}

// render turns templates into a configuration. Faults in them are an *api.Problem.
func (rs *revisionStore) render(ctx context.Context, sources api.Sources) ([]byte, error) {
	if err := checkSources(sources); err != nil {
		return nil, err
	}
	text, faults, err := rs.validator.Render(ctx, encode(sources))
	if err != nil {
		return nil, fmt.Errorf("render the sources: %w", err)
	}
	if len(faults) > 0 {
		return nil, faultsProblem(faults)
	}
	return text, nil
}

// validate sets the warnings of d, or returns an *api.Problem with all its faults. A dry
// run is neither counted nor recorded as a refusal: the editor makes one whenever its
// user pauses.
func (rs *revisionStore) validate(ctx context.Context, d *draft, dryRun bool) (err error) {
	start := time.Now()
	var faults []api.Fault
	if d.format == formatOpaque {
		faults, d.warnings = checkOpaque(d.config)
	} else {
		faults, d.warnings, err = rs.validator.Check(ctx, d.text)
	}
	rs.validation.UpdateDuration(start)
	if err != nil {
		return fmt.Errorf("validate the configuration: %w", err)
	}
	if d.Source == api.SourceTemplate { // lines of the rendered text would mislead
		for _, list := range [][]api.Fault{faults, d.warnings} {
			for i := range list {
				list[i].Line, list[i].Column = 0, 0
			}
		}
	}
	d.Warnings = krakendfile.Public(d.warnings) // every role can read revisions
	if len(faults) == 0 {
		return nil
	}
	p := faultsProblem(faults)
	p.Warnings = d.warnings
	if !dryRun {
		rs.refused.Inc()
		rs.db.recordEvent(ctx, api.Event{Kind: events.RevisionRefused, Group: d.Group, Actor: d.Author, Message: p.Detail, Data: encode(krakendfile.Public(faults[:min(len(faults), 20)]))})
	}
	return p
}

// planPush says what a push of d would do now. old is the revision that has its bytes, or nil.
func (rs *revisionStore) planPush(d *draft, old *storedRevision) api.CreatedRevision {
	plan := api.CreatedRevision{Revision: d.Revision}
	if old != nil {
		plan = api.CreatedRevision{Revision: old.Revision, Existing: true}
	}
	rs.db.mu.Lock()
	defer rs.db.mu.Unlock()
	if grp := rs.db.groups[d.Group]; grp != nil && !d.keepCurrent {
		lost := rs.db.lostByLocked(d.Group, plan.Number, rs.db.pushMoveLocked(d, plan.Number))
		plan.Replaces = grp.current()
		plan.LeftOut = rs.db.nameLocked(d.Group, lost, d.Author)
	}
	return plan
}

// push makes d the current revision, unless it is set aside: a new one, or the one that has its bytes.
func (rs *revisionStore) push(ctx context.Context, d *draft) (created api.CreatedRevision, err error) {
	rs.db.writeMu.Lock()
	defer rs.db.writeMu.Unlock()
	if err := rs.checkIfMatch(ctx, d); err != nil { // The validation has taken time.
		return created, err
	}
	old := rs.byHash(d.Group, d.SHA256)
	created = rs.planPush(d, old)
	switch {
	case old == nil:
		created.Revision, err = rs.add(ctx, d, nil)
	case !d.keepCurrent:
		created.Revision, err = rs.pushAgain(ctx, old, d)
	}
	return created, err
}

// pushAgain makes old the current revision again. It adopts the source and commit of d
// if the source differs, as when only comments have changed. A push without a source
// keeps the stored one. The caller holds db.writeMu.
func (rs *revisionStore) pushAgain(ctx context.Context, old *storedRevision, d *draft) (api.Revision, error) {
	g, record := d.Group, old.revisionRecord
	source, err := rs.putSource(ctx, d)
	if err != nil {
		return api.Revision{}, err
	}
	if d.source != nil && source != record.SourceBlob {
		record.Source, record.SourceBlob, record.Commit, record.CommitURL = d.Source, source, d.Commit, d.CommitURL
	} else if source == record.SourceBlob && record.Commit == "" {
		record.Commit, record.CommitURL = d.Commit, d.CommitURL
	}
	err = rs.db.commit(ctx, "group "+string(g), func(c *change) error {
		record.Aside = c.asideForPush(d, old.Number, old)
		c.editGroup(g, func(group *groupRecord) { c.notePush(group, d, old.Number, record.Aside) })
		for _, ref := range d.includes {
			if ref.Revision != old.Number && record.IsPush && !slices.Contains(record.Includes, ref) {
				record.Includes = append(slices.Clip(record.Includes), ref)
			}
		}
		includesMore := len(record.Includes) > len(old.Includes)
		if record.SourceBlob != old.SourceBlob || record.Commit != old.Commit || record.Aside != old.Aside || includesMore {
			c.editRevision(old, func(r *revisionRecord) { *r = record })
		}
		return nil
	})
	if err == nil {
		rs.dropBlobs(ctx, old)
	}
	return record.Revision, err
}

// add gives d its number and makes it the current revision. The bytes
// are stored first, so that no revision is ever without them. with, unless nil,
// adds to the same transaction. The caller holds db.writeMu.
func (rs *revisionStore) add(ctx context.Context, d *draft, with func(*change, binnacle.Revision)) (api.Revision, error) {
	g, rev := d.Group, d.Revision
	ref, err := rs.blobs.Put(ctx, d.config)
	if err != nil {
		return api.Revision{}, err
	}
	source, err := rs.putSource(ctx, d)
	if err != nil {
		return api.Revision{}, err
	}
	var old []*storedRevision
	err = rs.db.commit(ctx, "group "+string(g), func(c *change) error {
		grp := c.groupLocked(g)
		group := grp.rec
		if group.Last > 0 && group.Format != d.format {
			return conflict("another push just created group %s with the format %s: push again", g, group.Format)
		}
		group.Format = d.format
		group.Last++
		var aside *asideRecord
		isPush := d.Parent == 0 // Only an edit comes with a parent.
		switch {
		case d.keepCurrent:
			group.Current = grp.current()
		case isPush:
			aside = c.asideForPush(d, group.Last, nil)
			c.notePush(&group, d, group.Last, aside)
		case d.skipsQueue:
			group.Current = d.Parent // It has all that the edit builds on.
			c.noteMove(g, &group, c.skipMoveLocked(d))
			fallthrough
		default:
			group.Current = group.Last
			group.unlist(numbersOf(d.includes)...)
		}
		rev.Number, rev.Parent = group.Last, cmp.Or(rev.Parent, grp.desired.Number)
		if rev.Parent == 0 && len(grp.revisions) > 0 {
			rev.Parent = grp.revisions[len(grp.revisions)-1].Number
		}
		old = rs.beyondHistoryLocked(g, grp, &group)
		for _, r := range old {
			c.ops = append(c.ops, state.OpDelete(revisionKey(g, r.Number)))
		}
		record := revisionRecord{Revision: rev, Signature: api.SignRevision(rs.key, rs.cluster, g, rev.RevisionRef), Blob: ref, SourceBlob: source, Aside: aside}
		record.PrivateProxies = true
		record.IsPush, record.Includes = isPush, d.includes
		c.put(groupKey(g), grp.version, group, func(version int64) { grp.rec, grp.version = group, version })
		c.put(revisionKey(g, rev.Number), 0, record, func(version int64) {
			grp.revisions = slices.DeleteFunc(grp.revisions, func(r *storedRevision) bool { return slices.Contains(old, r) })
			grp.revisions = append(grp.revisions, &storedRevision{record, version})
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
	rs.dropBlobs(ctx, old...)
	rs.created.Inc()
	return rev, nil
}

// putSource stores the source of d, if it has one.
func (rs *revisionStore) putSource(ctx context.Context, d *draft) (blob.Ref, error) {
	if d.source == nil {
		return blob.Ref{}, nil
	}
	return rs.blobs.Put(ctx, d.source)
}

// beyondHistoryLocked returns the oldest unreferenced revisions that must go to make
// room for a new one. group is the group's record with it.
func (rs *revisionStore) beyondHistoryLocked(g binnacle.Group, grp *groupState, group *groupRecord) []*storedRevision {
	excess := len(grp.revisions) + 1 - rs.keep
	if excess <= 0 {
		return nil
	}
	inUse := map[binnacle.Revision]bool{grp.desired.Number: true, group.Current: true, rs.db.rollbackToLocked(g): true}
	for _, record := range group.leftOut() {
		inUse[record.Revision], inUse[record.Base] = true, true
	}
	for _, r := range rs.db.rollouts {
		if r.rec.Group == g {
			inUse[r.rec.From], inUse[r.rec.To] = true, true
		}
	}
	var old []*storedRevision
	for _, r := range grp.revisions {
		if len(old) < min(excess, 100) && !inUse[r.Number] {
			old = append(old, r)
		}
	}
	return old
}

// dropBlobs removes the bytes of dropped revisions, unless another revision shares them.
// A failure only wastes space.
func (rs *revisionStore) dropBlobs(ctx context.Context, old ...*storedRevision) {
	for _, r := range old {
		for _, ref := range []blob.Ref{r.Blob, r.SourceBlob} {
			if ref.Chunks == 0 || rs.blobInUse(ref) {
				continue
			}
			if err := rs.blobs.Delete(context.WithoutCancel(ctx), ref); err != nil {
				rs.log.Warn("could not delete the content of an old revision", "group", r.Group, "revision", r.Number, "err", err)
			}
		}
	}
}

func (rs *revisionStore) blobInUse(ref blob.Ref) bool {
	rs.db.mu.Lock()
	defer rs.db.mu.Unlock()
	for _, grp := range rs.db.groups {
		if grp.preview.Blob == ref || slices.ContainsFunc(grp.revisions, func(r *storedRevision) bool { return r.Blob == ref || r.SourceBlob == ref }) {
			return true
		}
	}
	return false
}
