package operatorapi

import (
	"context"
	"fmt"
	"net/http"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// ClusterKey rotates the cluster key. Changes run at the leader.
type ClusterKey interface {
	Status() api.ClusterKey
	// Rotated reports whether a rotation was ever started.
	Rotated() bool
	Rotate(ctx context.Context, actor string, force bool) error
	EndOld(ctx context.Context, actor string, force bool) error
}

func (a *API) clusterKeyRoutes() []Route {
	return []Route{
		{"GET /v1/cluster-key", access.Admin, "", wholeCluster, a.handleClusterKey},
		{"POST /v1/cluster-key/rotate", access.Admin, "", wholeCluster, a.changeClusterKey(a.ClusterKey.Rotate)},
		{"POST /v1/cluster-key/end-old", access.Admin, "", wholeCluster, a.changeClusterKey(a.ClusterKey.EndOld)},
	}
}

func (a *API) handleClusterKey(w http.ResponseWriter, _ *http.Request) error {
	return httpkit.WriteJSON(w, a.ClusterKey.Status())
}

func (a *API) changeClusterKey(change func(context.Context, string, bool) error) httpkit.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		q, err := httpkit.ReadJSON[api.KeyChange](w, r)
		if err != nil && r.ContentLength != 0 { // the body is optional
			return err
		}
		before := a.ClusterKey.Status()
		// A caller that hangs up must not leave the change half done.
		if err := change(context.WithoutCancel(r.Context()), principal(r.Context()).Name, q.Force); err != nil {
			return err
		}
		after := a.ClusterKey.Status()
		changed(r.Context(), "valid keys", validKeys(before), validKeys(after))
		if q.Force {
			changed(r.Context(), "forced", "", "true")
		}
		return httpkit.WriteJSON(w, after)
	}
}

func validKeys(k api.ClusterKey) string {
	if k.Old == "" {
		return fmt.Sprintf("%.12s", k.Fingerprint)
	}
	return fmt.Sprintf("%.12s, %.12s", k.Old, k.Fingerprint)
}

// keyTroubles reports an open rotation, or those that the last one left behind.
func (a *API) keyTroubles() []api.Trouble {
	if a.ClusterKey == nil || !a.ClusterKey.Rotated() {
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
