package keyrotation

import (
	"context"
	"fmt"
	"net/http"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// API serves the cluster key.
type API struct {
	// ClusterKey is usually a Rotator. Nil leaves the routes out.
	ClusterKey interface {
		Status() api.ClusterKey
		Rotated() bool
		Rotate(ctx context.Context, actor string, force bool) error
		EndOld(ctx context.Context, actor string, force bool) error
	}
}

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	if a.ClusterKey == nil {
		return feature.Feature{Name: "keyrotation"}
	}
	return feature.Feature{Name: "keyrotation", Attention: a.keyTroubles, Routes: []feature.Route{{
		Pattern: "GET /v1/cluster-key", Role: access.Admin,
		ID: "getClusterKey", Tag: "managers", Summary: "Get the cluster key's fingerprint, and who has not moved to it", Command: "cluster-key",
		Handler: feature.OK(a.getClusterKey),
	}, {
		Pattern: "POST /v1/cluster-key/rotate", Role: access.Admin,
		ID: "rotateClusterKey", Tag: "managers", Summary: "Add a new cluster key, which is valid beside the old one", Command: "cluster-key rotate",
		Handler: feature.OKWith(a.changeClusterKey(a.ClusterKey.Rotate)), Errors: []int{409},
	}, {
		Pattern: "POST /v1/cluster-key/end-old", Role: access.Admin,
		ID: "endOldClusterKey", Tag: "managers", Summary: "End the old cluster key", Command: "cluster-key end-old",
		Details: "It is refused while some managers or nodes have not moved, unless force is set.",
		Handler: feature.OKWith(a.changeClusterKey(a.ClusterKey.EndOld)), Errors: []int{409},
	}}}
}

func (a API) getClusterKey(*http.Request) (api.ClusterKey, error) {
	return a.ClusterKey.Status(), nil
}

func (a API) changeClusterKey(change func(context.Context, string, bool) error) func(*http.Request, feature.Body[api.KeyChange]) (api.ClusterKey, error) {
	return func(r *http.Request, body feature.Body[api.KeyChange]) (api.ClusterKey, error) {
		q, err := body.ReadOptional()
		if err != nil {
			return api.ClusterKey{}, err
		}
		before := a.ClusterKey.Status()
		// A caller that hangs up must not leave the change half done.
		if err := change(context.WithoutCancel(r.Context()), feature.Caller(r.Context()).Name, q.Force); err != nil {
			return api.ClusterKey{}, err
		}
		after := a.ClusterKey.Status()
		feature.Changed(r.Context(), "valid keys", validKeys(before), validKeys(after))
		if q.Force {
			feature.Changed(r.Context(), "forced", "", "true")
		}
		return after, nil
	}
}

func validKeys(k api.ClusterKey) string {
	if k.Old == "" {
		return fmt.Sprintf("%.12s", k.Fingerprint)
	}
	return fmt.Sprintf("%.12s, %.12s", k.Old, k.Fingerprint)
}

// keyTroubles reports an open rotation, or those that the last one left behind.
func (a API) keyTroubles([]api.Node) []api.Trouble {
	if !a.ClusterKey.Rotated() {
		return nil
	}
	k := a.ClusterKey.Status()
	t := api.Trouble{Key: "cluster-key", Severity: api.Warning, Subject: "The cluster key", Link: "/managers"}
	missing := words.Plural(len(k.Nodes.NotMoved), "node")
	if n := len(k.Managers.NotMoved); n > 0 {
		missing = words.Plural(n, "manager") + " and " + missing
	}
	switch {
	case k.Old != "" && k.AllMoved():
		t.Text = "is being rotated, and all have moved: run `binnacle cluster-key end-old`"
	case k.Old != "":
		t.Text = "is being rotated, with " + missing + " still to move: see `binnacle cluster-key`"
	case !k.AllMoved():
		t.Text = "was rotated, with " + missing + " left behind: see `binnacle cluster-key`"
	default:
		return nil
	}
	return []api.Trouble{t}
}
