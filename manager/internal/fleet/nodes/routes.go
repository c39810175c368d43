// Package nodes shows the nodes to operators, and takes their orders to drain, restart, forget or
// revoke one. Package membership decides the state of a node.
package nodes

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/membership"
)

// API serves the nodes.
type API struct {
	View
	// Drop has all features forget a node that the registry no longer has.
	Drop func(context.Context, binnacle.NodeID) error
}

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	node := feature.Node
	node.Name = func(_ context.Context, id string) string {
		if rec, ok := a.Registry.Record(binnacle.NodeID(id)); ok {
			return rec.Name
		}
		return id
	}
	return feature.Feature{Name: "nodes", Routes: []feature.Route{{
		Pattern: "GET /v1/nodes", Role: access.Viewer,
		ID: "listNodes", Tag: "nodes", Summary: "List the nodes", Command: "nodes",
		Params:  feature.Selecting(feature.WindowParam),
		Handler: feature.List(a.listNodes),
	}, {
		Pattern: "GET /v1/nodes/{id}", Role: access.Viewer, Target: node,
		ID: "getNode", Tag: "nodes", Summary: "Get a node", Command: "nodes show NODE",
		Params:  []spec.Param{feature.WindowParam},
		Handler: feature.OK(a.getNode),
	}, {
		Pattern: "POST /v1/nodes/{id}/drain", Role: access.Operator, Scope: feature.OfNode(a.Registry), Target: node,
		ID: "drainNode", Tag: "nodes", Summary: "Mark a node as not ready, so that its traffic moves to the others", Command: "drain NODE",
		Handler: feature.Done(a.drain(true)),
	}, {
		Pattern: "POST /v1/nodes/{id}/undrain", Role: access.Operator, Scope: feature.OfNode(a.Registry), Target: node,
		ID: "undrainNode", Tag: "nodes", Summary: "Send traffic to a drained node again", Command: "undrain NODE",
		Handler: feature.Done(a.drain(false)),
	}, {
		Pattern: "POST /v1/nodes/{id}/restart", Role: access.Operator, Scope: feature.OfNode(a.Registry), Target: node,
		ID: "restartNode", Tag: "nodes", Summary: "Restart a node's worker gracefully", Command: "restart NODE",
		Handler: feature.JSON(http.StatusAccepted, "The restart was requested.", a.restartNode),
	}, {
		Pattern: "DELETE /v1/nodes/{id}", Role: access.Admin, Target: node,
		ID: "forgetNode", Tag: "nodes", Summary: "Forget a node; it can enroll again with a valid token", Command: "nodes forget NODE",
		Handler: feature.Done(a.forgetNode),
	}, {
		Pattern: "POST /v1/nodes/{id}/revoke", Role: access.Admin, Target: node, Urgent: true,
		ID: "revokeNode", Tag: "nodes", Summary: "Permanently revoke a node's identity and its join token", Command: "nodes revoke NODE",
		Params:  []spec.Param{spec.Query("keep_token", spec.Boolean, "Keeps the join token valid.")},
		Handler: feature.OK(a.revokeNode),
	}}}
}

func (a API) listNodes(r *http.Request) ([]api.Node, error) {
	window, err := feature.Window(r)
	if err != nil {
		return nil, err
	}
	return feature.KeepSelected(r, a.All(time.Now(), window), func(n api.Node) binnacle.Group { return n.Group }), nil
}

func (a API) getNode(r *http.Request) (api.Node, error) {
	window, err := feature.Window(r)
	if err != nil {
		return api.Node{}, err
	}
	id := binnacle.NodeID(r.PathValue("id"))
	n, ok := a.Get(id, time.Now(), window)
	if !ok {
		return api.Node{}, httpkit.Fail(http.StatusNotFound, "there is no node %s", id)
	}
	return n, nil
}

func (a API) drain(on bool) func(*http.Request) error {
	return func(r *http.Request) error {
		n, err := feature.PathNode(r, a.Registry)
		if err != nil {
			return err
		}
		was := a.Rollout.Draining(n.ID)
		if err := a.Rollout.Drain(r.Context(), n.ID, on, feature.Caller(r.Context()).Name); err != nil {
			return err
		}
		feature.Changed(r.Context(), "drained", strconv.FormatBool(was), strconv.FormatBool(on))
		return nil
	}
}

func (a API) restartNode(r *http.Request) (api.RestartOrder, error) {
	n, err := feature.PathNode(r, a.Registry)
	if err != nil {
		return api.RestartOrder{}, err
	}
	order, err := a.Rollout.Restart(r.Context(), n.ID, feature.Caller(r.Context()).Name)
	if err != nil {
		return api.RestartOrder{}, err
	}
	return api.RestartOrder{ID: order}, nil
}

func (a API) forgetNode(r *http.Request) error {
	id := binnacle.NodeID(r.PathValue("id"))
	if isRevoked, err := a.Registry.DismissRevoked(r.Context(), id); isRevoked {
		return err
	}
	if slices.ContainsFunc(a.unmanaged(time.Now(), nil), func(n api.Node) bool { return n.ID == id && n.State == api.Down }) {
		a.Activity.Forget(id)
		a.Senders.Forget(id)
		return a.Senders.RetireGateway(r.Context(), id)
	}
	n, err := feature.PathNode(r, a.Registry)
	if err != nil {
		return err
	}
	if err := a.Registry.Forget(r.Context(), n.ID, feature.Caller(r.Context()).Name); err != nil {
		return err
	}
	return a.retire(r.Context(), n.ID)
}

// retire drops a node that an operator has removed, and stops expecting its exports.
func (a API) retire(ctx context.Context, id binnacle.NodeID) error {
	return errors.Join(a.Drop(ctx, id), a.Senders.RetireGateway(ctx, id))
}

func (a API) revokeNode(r *http.Request) (api.RevokedNode, error) {
	n, err := feature.PathNode(r, a.Registry)
	if err != nil {
		return api.RevokedNode{}, err
	}
	keep, err := keepToken(r)
	if err != nil {
		return api.RevokedNode{}, err
	}
	done, err := a.Registry.RevokeWith(r.Context(), n.ID, membership.RevokeOptions{Actor: feature.Caller(r.Context()).Name, KeepToken: keep})
	if err != nil {
		return api.RevokedNode{}, err
	}
	if err := a.retire(r.Context(), n.ID); err != nil {
		return api.RevokedNode{}, err
	}
	return done, nil
}

// keepToken reads ?keep_token= of a revocation.
func keepToken(r *http.Request) (bool, error) {
	s := r.URL.Query().Get("keep_token")
	if s == "" {
		return false, nil
	}
	keep, err := strconv.ParseBool(s)
	if err != nil {
		return false, httpkit.Fail(http.StatusBadRequest, "keep_token=%q: want true or false", s)
	}
	return keep, nil
}
