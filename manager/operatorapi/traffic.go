package operatorapi

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/observe/traffic"
)

const (
	// maxReads bounds the searches of traffic and of requests that run at once. Others wait.
	maxReads = 4
	// readTimeout bounds one of them, its wait included.
	readTimeout = 25 * time.Second
)

// read runs a search of the telemetry stores within maxReads and readTimeout.
func read[T any](a *API, r *http.Request, search func(context.Context) (T, error)) (result T, err error) {
	ctx, cancel := context.WithTimeout(r.Context(), readTimeout)
	defer cancel()
	select {
	case a.reads <- struct{}{}:
		defer func() { <-a.reads }()
		result, err = search(ctx)
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil && ctx.Err() != nil {
		err = httpkit.Fail(http.StatusServiceUnavailable, "the search timed out after %v: use a shorter range, or try again", readTimeout)
	}
	return result, err
}

func (a *API) handleTraffic(w http.ResponseWriter, r *http.Request) error {
	since, until, err := rangeOf(r, 5*time.Minute)
	if err != nil {
		return err
	}
	q := r.URL.Query()
	if q.Get("until") == "" {
		until = time.Time{} // reads that end now share their queries
	}
	list, err := read(a, r, func(ctx context.Context) (api.TrafficList, error) {
		return traffic.Reader{Metrics: a.Telemetry, Recent: &a.recent}.Read(ctx, api.TrafficQuery{
			By: api.ActivityBy(q.Get("by")), Since: since, Until: until,
			Group: binnacle.Group(q.Get("group")), Node: binnacle.NodeID(q.Get("node")), Backend: binnacle.BackendID(q.Get("backend")),
			Method: strings.ToUpper(q.Get("method")), Route: q.Get("route"),
		})
	})
	if err != nil {
		return searchProblem(err, traffic.ErrQuery)
	}
	return httpkit.WriteJSON(w, list)
}

// searchProblem turns the error of a search into a response. invalid is the error that blames the
// query. Other errors come from a store or a remote engine, whose own API shows them to the same callers.
func searchProblem(err, invalid error) error {
	if p, ok := errors.AsType[*api.Problem](err); ok {
		return p
	}
	if errors.Is(err, invalid) {
		return httpkit.Fail(http.StatusBadRequest, "%v", err)
	}
	return httpkit.Fail(http.StatusServiceUnavailable, "%v", err)
}

func handleReasons(w http.ResponseWriter, _ *http.Request) error {
	list := make([]api.Reason, len(reason.All))
	for i, d := range reason.All {
		list[i] = traffic.Describe(d.Reason)
	}
	return httpkit.WriteList(w, list)
}
