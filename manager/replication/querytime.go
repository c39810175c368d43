package replication

import (
	"cmp"
	"math"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/binnacle-project/binnacle/internal/telemetry/querylimit"
)

const (
	// promLookback is how far an instant selector of PromQL looks back.
	promLookback = 5 * time.Minute
	// deliveryTime is allowed between the time of a point or span and its arrival at a
	// manager. Queries name the first, holes the second.
	deliveryTime = time.Minute
)

// timeOfQuery returns when the telemetry arrived that a query reads. In doubt that is
// all time. It is no time for calls that are about the manager itself.
func timeOfQuery(signal Signal, req *http.Request, body []byte, now time.Time) (from, to time.Time) {
	form, _ := url.ParseQuery(string(body) + "&" + req.URL.RawQuery) // the store tells what is wrong
	if signal == Metrics {
		from, to = timeOfPromQL(path.Base(req.URL.Path), form, now)
	} else {
		from, to = timeOfJaeger(path.Base(req.URL.Path), form, now)
	}
	if to.IsZero() {
		return to, to
	}
	return from, to.Add(deliveryTime)
}

func timeOfPromQL(call string, form url.Values, now time.Time) (from, to time.Time) {
	from, to = parseTime(form.Get("start"), time.Second, time.Unix(0, 0)), parseTime(form.Get("end"), time.Second, now)
	switch call {
	case "series", "labels", "values", "query_exemplars":
		return from, to
	case "query":
		to = parseTime(form.Get("time"), time.Second, now)
		from = to
	case "query_range":
	default:
		return time.Time{}, time.Time{}
	}
	expr, err := querylimit.NewParser().ParseExpr(form.Get("query"))
	if err != nil {
		return time.Time{}, time.Time{}
	}
	// An "@ start()" or "@ end()" lies within the range, so it needs no resolving.
	first, last := promql.FindMinMaxTime(&parser.EvalStmt{Expr: expr, Start: from, End: to, LookbackDelta: promLookback})
	return time.UnixMilli(first), time.UnixMilli(last)
}

func timeOfJaeger(call string, form url.Values, now time.Time) (from, to time.Time) {
	from, to = time.Unix(0, 0), now
	if call != "traces" && call != "trace-summaries" { // the time of a single trace is only a hint
		return from, to
	}
	start := cmp.Or(form.Get("start"), form.Get("query.startTimeMin"), form.Get("query.start_time_min"))
	end := cmp.Or(form.Get("end"), form.Get("query.startTimeMax"), form.Get("query.start_time_max"))
	return parseTime(start, time.Microsecond, from), parseTime(end, time.Microsecond, to)
}

// parseTime reads RFC 3339 or a number of units since 1970.
func parseTime(text string, unit time.Duration, otherwise time.Time) time.Time {
	if t, err := time.Parse(time.RFC3339Nano, text); err == nil {
		return t
	}
	if n, err := strconv.ParseFloat(text, 64); err == nil && n > 0 && n*float64(unit) < math.MaxInt64 {
		return time.Unix(0, int64(n*float64(unit)))
	}
	return otherwise
}
