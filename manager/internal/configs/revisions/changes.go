package revisions

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/lru"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/rollout/configdiff"
)

// maxChangesRevisions and maxChangesBytes bound the revisions that one call compares with their parents.
const maxChangesRevisions, maxChangesBytes = 100, 32 << 20

// listEndpointChanges lists the revisions that changed one endpoint, newest first.
func (a API) listEndpointChanges(r *http.Request) (api.EndpointChanges, error) {
	ctx, group, q := r.Context(), binnacle.Group(r.PathValue("group")), r.URL.Query()
	if !strings.HasPrefix(q.Get("route"), "/") {
		return api.EndpointChanges{}, httpkit.Fail(http.StatusBadRequest, "route=%q: want the path of an endpoint, such as /users/{id}", q.Get("route"))
	}
	endpoint := strings.ToUpper(cmp.Or(q.Get("method"), http.MethodGet)) + " " + q.Get("route")
	revs, err := a.Rollout.Revisions(ctx, group)
	if err != nil {
		return api.EndpointChanges{}, err
	}
	out := api.EndpointChanges{Items: []api.EndpointChange{}}
	size := 0
	slices.Reverse(revs)
	for i, rev := range revs {
		if i == maxChangesRevisions || size > maxChangesBytes {
			out.Oldest = revs[i-1].Number
			break
		}
		diffs, read, err := a.diffWithParent(ctx, group, rev)
		if err != nil {
			return api.EndpointChanges{}, err
		}
		size += read
		if at := slices.IndexFunc(diffs, func(d api.EndpointDiff) bool { return d.Endpoint == endpoint }); at >= 0 {
			out.Items = append(out.Items, api.EndpointChange{
				Revision: rev.Number, Created: rev.Created, Author: rev.Author, Message: rev.Message, Change: diffs[at].Change, Fields: diffs[at].Fields,
			})
		}
	}
	return out, nil
}

// maxKeptDiffs bounds the bytes of parentDiffs.
const maxKeptDiffs = 8 << 20

// parentDiffs keeps how revisions differ from their parents, because comparing two wide files takes a
// tenth of a second. The zero value is empty.
type parentDiffs struct {
	mu   sync.Mutex // guards kept
	kept lru.Cache[parentDiffKey, []api.EndpointDiff]
}

type parentDiffKey struct {
	group  binnacle.Group
	parent binnacle.Revision
	sha256 string
}

// diffWithParent returns the endpoints that rev changes, and how many of its bytes it had to read.
func (a API) diffWithParent(ctx context.Context, group binnacle.Group, rev api.Revision) (_ []api.EndpointDiff, read int, _ error) {
	d, key := a.diffs, parentDiffKey{group, rev.Parent, rev.SHA256}
	d.mu.Lock()
	diffs, ok := d.kept.Get(key)
	d.mu.Unlock()
	if ok {
		return diffs, 0, nil
	}
	_, after, err := a.Rollout.Revision(ctx, group, rev.Number)
	before := []byte("{}")
	if err == nil && rev.Parent > 0 {
		_, before, err = a.Rollout.Revision(ctx, group, rev.Parent)
	}
	if err != nil {
		return nil, 0, err
	}
	diffs, _, _ = configdiff.Of(before, after).JSON() // An opaque configuration that is not JSON has no endpoints to compare.
	const overhead = 128
	size := overhead
	for _, e := range diffs {
		size += overhead + len(e.Endpoint)
		for _, f := range e.Fields {
			size += overhead + len(f.Path) + len(f.Before) + len(f.After)
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.kept.Put(key, diffs, int64(size))
	d.kept.Trim(maxKeptDiffs)
	return diffs, len(after), nil
}
