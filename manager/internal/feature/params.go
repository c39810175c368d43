package feature

import (
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// Parameters that several features have.
var (
	SinceParam   = spec.Query("since", spec.Text, "The start of the time range: "+timerange.Forms+". Durations count back from now, and the default time zone is UTC.")
	UntilParam   = spec.Query("until", spec.Text, "The end of the time range, in the same forms as since.")
	WindowParam  = spec.Query("window", &spec.Schema{Type: "integer", Enum: []any{30, 60, 300, 3600}, Default: 60}, "The period that the activity covers, in seconds.")
	BackendParam = spec.Query("backend", spec.Text, "Selects one backend by its host and port.")
	MethodParam  = spec.Query("method", spec.Text, "Selects an HTTP method.")
	RouteParam   = spec.Query("route", spec.Text, "Selects an endpoint by its path, such as /users/{id}.")
	// NodeParam reaches the handler of a route that declares it as an id, also if the caller gave a name.
	NodeParam = spec.Query("node", spec.Text, "Selects one node by its id or name. A name that several nodes have gets 400, and a forgotten node has only its id.")
)

// ShortWindow is the window of the activity that stands beside things in lists.
const ShortWindow = time.Minute

// Window reads WindowParam, in seconds or as a duration.
func Window(r *http.Request) (time.Duration, error) {
	s := r.URL.Query().Get("window")
	if s == "" {
		return ShortWindow, nil
	}
	d, err := timerange.ParseDuration(s)
	if n, notSeconds := strconv.Atoi(s); notSeconds == nil {
		d, err = time.Duration(n)*time.Second, nil
	}
	if err == nil && d%time.Second == 0 && slices.Contains(WindowParam.Schema.Enum, any(int(d/time.Second))) {
		return d, nil
	}
	return 0, httpkit.Fail(http.StatusBadRequest, "window=%q: want 30, 60, 300 or 3600 seconds (30s, 1m, 5m or 1h); use PromQL for longer windows", s)
}

// Bounds reads ?since= and ?until=. One that is absent gives the zero time. Times without a
// zone are in UTC.
func Bounds(r *http.Request) (since, until time.Time, err error) {
	q := r.URL.Query()
	if since, until, err = timerange.Parse(q.Get("since"), q.Get("until"), time.Now().UTC()); err != nil {
		err = httpkit.Fail(http.StatusBadRequest, "%v", err)
	}
	return since, until, err
}

// Range is Bounds with defaults: until is now, and since is length before until.
func Range(r *http.Request, length time.Duration) (since, until time.Time, err error) {
	if since, until, err = Bounds(r); err != nil {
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
