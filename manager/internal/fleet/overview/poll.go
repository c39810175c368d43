package overview

import (
	"context"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// pollLease is how long a poll counts as a viewer. Those who poll then share the overviews, as streams do.
const pollLease = 2 * overviewInterval

// poll returns the latest overview, and waits for one if there is none.
func (h *hub) poll(ctx context.Context) (*edition, error) {
	leave := h.join()
	defer time.AfterFunc(pollLease, leave)
	for {
		latest, changed := h.next()
		if latest != nil {
			return latest, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (a API) getOverview(w http.ResponseWriter, r *http.Request) error {
	latest, err := a.hub.poll(r.Context())
	if err != nil {
		return err
	}
	body, err := latest.encode(feature.Caller(r.Context()))
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_, _ = w.Write(body) // A viewer who has left is no error.
	return nil
}
