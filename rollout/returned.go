package rollout

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
)

// returned finds the stored form of a revision that a node serves, or returns nil.
func (rs *revisionStore) returned(g binnacle.Group, ref api.RevisionRef) *storedRevision {
	rs.db.mu.Lock()
	rev := rs.db.revisionLocked(g, ref.Number)
	rs.db.mu.Unlock()
	if rev == nil || rev.SHA256 == ref.SHA256 {
		return rev
	}
	return rs.byHash(g, ref.SHA256)
}

// addReturned stores a revision that a restore has lost, with its number and its verified signature.
// If a push has taken that number meanwhile, it gets the next one. The caller holds db.writeMu.
func (rs *revisionStore) addReturned(ctx context.Context, from binnacle.NodeID, g binnacle.Group, served api.ServedRevision) (*storedRevision, error) {
	message := "returned by " + cmp.Or(rs.fleet.nodeName(from), string(from)) + " after a restore"
	// As an opaque draft, it keeps its bytes.
	d, err := newDraft(g, formatOpaque, api.NewRevision{Config: served.Config, Author: "manager", Message: message})
	if err != nil {
		return nil, err
	}
	if d.SHA256 != served.SHA256 {
		return nil, invalid("the configuration has the hash %s, which is not that of revision %d", d.SHA256, served.Number)
	}
	ref, err := rs.blobs.Put(ctx, d.config)
	if err != nil {
		return nil, err
	}
	format := formatOf(d.config)
	rev := &storedRevision{revisionRecord: revisionRecord{Revision: d.Revision, Signature: served.Signature, Blob: ref}}
	rev.Number = served.Number
	rev.PrivateProxies = served.PrivateProxies
	return rev, rs.db.commit(ctx, "group "+string(g), func(c *change) error {
		grp := c.groupLocked(g)
		if c.revisionLocked(g, rev.Number) != nil {
			rev.Number = grp.rec.Last + 1
			rev.Signature = api.SignRevision(rs.key, rs.cluster, g, rev.RevisionRef)
		}
		c.editGroup(g, func(group *groupRecord) {
			if group.Last == 0 {
				group.Format = format
			}
			group.Last = max(group.Last, rev.Number)
		})
		c.put(revisionKey(g, rev.Number), 0, rev.revisionRecord, func(version int64) {
			rev.version = version
			grp.revisions = append(grp.revisions, rev)
			slices.SortFunc(grp.revisions, func(a, b *storedRevision) int { return cmp.Compare(a.Number, b.Number) })
		})
		c.events = append(c.events, api.Event{
			Kind: events.RevisionCreated, Group: g, Actor: string(from), Data: encode(rev.RevisionRef),
			Message: fmt.Sprintf("revision %d (%.12s), %s", rev.Number, rev.SHA256, message),
		})
		return nil
	})
}

// formatOf infers the format of a group that is newer than the backup.
func formatOf(config []byte) string {
	var file struct{ Version int }
	if json.Unmarshal(config, &file) != nil || file.Version == 0 {
		return formatOpaque
	}
	return formatKrakenD
}
