package feature

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/wait/membudget"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

const (
	// MaxSearches bounds the searches that run at once. Others wait.
	MaxSearches = 4
	// searchTimeout bounds one of them, its wait included.
	searchTimeout = 25 * time.Second
)

// Search runs a search of the telemetry stores within MaxSearches and searchTimeout.
func Search[T any](r *http.Request, search func(context.Context) (T, error)) (result T, err error) {
	ctx, cancel := context.WithTimeout(r.Context(), searchTimeout)
	defer cancel()
	running := CallOf(ctx).Searches
	select {
	case running <- struct{}{}:
		defer func() { <-running }()
		defer membudget.Keep(ctx)()
		result, err = search(ctx)
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil && ctx.Err() != nil {
		err = httpkit.Fail(http.StatusServiceUnavailable, "the search timed out after %v: use a shorter range, or try again", searchTimeout)
	}
	return result, err
}

// SearchProblem turns the error of a search into a response. invalid is the error that blames the
// query. Other errors come from a store or a remote engine, whose own API shows them to the same callers.
func SearchProblem(err, invalid error) error {
	if p, ok := errors.AsType[*api.Problem](err); ok {
		return p
	}
	if errors.Is(err, invalid) {
		return httpkit.Fail(http.StatusBadRequest, "%v", err)
	}
	return httpkit.Fail(http.StatusServiceUnavailable, "%v", err)
}
