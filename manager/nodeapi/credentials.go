package nodeapi

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/membership"
)

const (
	routeReturns = "POST /v1/nodes/{id}/credentials"
	// forwardedReturns is where the leader takes that route from other managers.
	forwardedReturns = "/peer/v1/credentials"
)

// handleReturns takes the revocations that a node has and a restored manager lacks.
func (a *API) handleReturns(w http.ResponseWriter, r *http.Request, n membership.Record) error {
	in, err := httpkit.ReadJSONLenient[api.ReturnedCredentials](w, r)
	if err != nil {
		return err
	}
	if len(in.Items) > credentials.PageSize {
		return httpkit.Fail(http.StatusBadRequest, "items: want at most %d entries, found %d", credentials.PageSize, len(in.Items))
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), time.Minute) // a node that gives up must not cost the event
	defer cancel()
	at, err := a.takeBack(ctx, n, in.Items)
	if err != nil {
		return err
	}
	return httpkit.WriteJSON(w, at)
}

// handleCredentials gives a node the changes of its group's credential list that it lacks.
func (a *API) handleCredentials(w http.ResponseWriter, r *http.Request, n membership.Record) error {
	after, err := strconv.ParseUint(r.URL.Query().Get("after"), 10, 64)
	if err != nil {
		return httpkit.Fail(http.StatusBadRequest, "after: want the serial that the node has, or 0")
	}
	return httpkit.WriteJSON(w, a.credentials(n.Group, after))
}
