package operatorapi

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/rollout/configdiff"
)

// maxChangesRevisions and maxChangesBytes bound the revisions that one call compares with their parents.
const maxChangesRevisions, maxChangesBytes = 100, 32 << 20

// handleChanges lists the revisions that changed one endpoint, newest first.
func (a *API) handleChanges(w http.ResponseWriter, r *http.Request) error {
	ctx, group, q := r.Context(), binnacle.Group(r.PathValue("group")), r.URL.Query()
	if !strings.HasPrefix(q.Get("route"), "/") {
		return httpkit.Fail(http.StatusBadRequest, "route=%q: want the path of an endpoint, such as /users/{id}", q.Get("route"))
	}
	endpoint := strings.ToUpper(cmp.Or(q.Get("method"), http.MethodGet)) + " " + q.Get("route")
	revisions, err := a.Rollout.Revisions(ctx, group)
	if err != nil {
		return err
	}
	out := api.EndpointChanges{Items: []api.EndpointChange{}}
	size := 0
	slices.Reverse(revisions)
	for i, rev := range revisions {
		if i == maxChangesRevisions || size > maxChangesBytes {
			out.Oldest = revisions[i-1].Number
			break
		}
		_, after, err := a.Rollout.Revision(ctx, group, rev.Number)
		before := []byte("{}")
		if err == nil && rev.Parent > 0 {
			_, before, err = a.Rollout.Revision(ctx, group, rev.Parent)
		}
		if err != nil {
			return err
		}
		size += len(after)
		diffs, _, err := configdiff.JSON(before, after)
		if err != nil {
			continue // an opaque configuration that is not JSON has no endpoints to compare
		}
		if at := slices.IndexFunc(diffs, func(d api.EndpointDiff) bool { return d.Endpoint == endpoint }); at >= 0 {
			out.Items = append(out.Items, api.EndpointChange{
				Revision: rev.Number, Created: rev.Created, Author: rev.Author, Message: rev.Message, Change: diffs[at].Change, Fields: diffs[at].Fields,
			})
		}
	}
	return httpkit.WriteJSON(w, out)
}
