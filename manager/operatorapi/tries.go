package operatorapi

import (
	"bytes"
	"encoding/json"
	"net/http"
	"strconv"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// handleTry audits who tried which endpoint, and nothing of the request or its result.
func (a *API) handleTry(w http.ResponseWriter, r *http.Request) error {
	g, err := pathGroup(r)
	if err != nil {
		return err
	}
	body, err := readJSONText(w, r, maxRenderedBytes)
	if err != nil {
		return err
	}
	var t api.NewTry
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&t); err != nil {
		return httpkit.Fail(http.StatusBadRequest, `a try has the form {"method": "GET", "path": "/users/42", "headers": {NAME: [VALUE]}, "body": TEXT, "config": TEXT}: %v`, err)
	}
	ctx := r.Context()
	result, err := a.Rollout.Try(ctx, g, t, func(node binnacle.NodeID, sha string) {
		changed(ctx, "node", "", string(node))
		changed(ctx, "candidate", "", sha)
		changed(ctx, "send_writes", "", strconv.FormatBool(t.SendWrites))
	})
	if err != nil {
		return err
	}
	if result.Endpoint != nil {
		changed(ctx, "endpoint", "", result.Endpoint.Name)
	}
	w.Header().Set("Cache-Control", "no-store")
	return httpkit.WriteJSON(w, result)
}
