package operatorapi

import (
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// boundsOf reads ?since= and ?until=. One that is absent gives the zero time. Times without a
// zone are in UTC.
func boundsOf(r *http.Request) (since, until time.Time, err error) {
	q := r.URL.Query()
	if since, until, err = timerange.Parse(q.Get("since"), q.Get("until"), time.Now().UTC()); err != nil {
		err = httpkit.Fail(http.StatusBadRequest, "%v", err)
	}
	return since, until, err
}

// rangeOf is boundsOf with defaults: until is now, and since is length before until.
func rangeOf(r *http.Request, length time.Duration) (since, until time.Time, err error) {
	if since, until, err = boundsOf(r); err != nil {
		return since, until, err
	}
	if now := time.Now().UTC(); until.IsZero() || until.After(now) {
		until = now
	}
	if since.IsZero() {
		since = until.Add(-length)
	}
	if !since.Before(until) {
		err = httpkit.Fail(http.StatusBadRequest, "since %q is not in the past", r.URL.Query().Get("since"))
	}
	return since, until, err
}
