package consumers

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// API serves the usage of consumers.
type API struct {
	Consumers *Store
	Store     *state.Store // has the erasures
	Log       *slog.Logger
	// Resolve interprets filters as the route of traffic does.
	Resolve func(ctx context.Context, typed api.Filters, since, until time.Time) (api.Filters, []api.QueryNotice)

	exports chan struct{} // holds a token for each running export
}

var usageParams = feature.Selecting(
	spec.Query("by", spec.Text, "What tells rows apart: total, or a list of consumer (the default), group, endpoint, node and revision, separated by commas."),
	spec.Query("step", spec.Text, "A duration such as 5m or 1d, which also tells rows apart by time."),
	spec.Query("consumer", spec.Text, "The name of a consumer."), feature.SinceParam, feature.UntilParam, feature.NodeParam, feature.MethodParam, feature.RouteParam,
)

// Feature declares the routes and the loop.
func (a API) Feature() feature.Feature {
	a.exports = make(chan struct{}, maxExports)
	loop := func(ctx context.Context) error { return a.Consumers.Run(ctx, a.Store) }
	return feature.Feature{Name: "consumers", Run: loop, Routes: []feature.Route{{
		Pattern: "GET /v1/consumers", Role: access.Operator, Right: access.RightConsumersRead, Scope: feature.AnyGroup,
		ID: "listConsumers", Tag: "traffic", Summary: "Get the usage of consumers for a time range", Command: "consumers",
		Details: "The default range is the last 24 hours.",
		Params: slices.Concat(usageParams, []spec.Param{
			spec.Query("show", spec.OneOf("all", "failing", "new", "quiet"), "Selects the rows with failures, of new consumers, or with requests only in the seven days before."),
			spec.Query("search", spec.Text, "Selects the consumers whose name contains this."), spec.Limit(100, 30000),
		}),
		Handler: feature.OK(a.listConsumers),
	}, {
		Pattern: "GET /v1/consumers/export", Role: access.Operator, Right: access.RightConsumersRead, Scope: feature.AnyGroup,
		ID: "exportConsumers", Tag: "traffic", Summary: "Download all usage of consumers for a time range", Command: "consumers --export csv",
		Params: slices.Concat(usageParams, []spec.Param{
			spec.Query("format", spec.OneOf("json", "csv"), "The default is json."),
			spec.Query("bom", spec.Boolean, "Begins a CSV file with a byte order mark, by which spreadsheets know its encoding."),
		}),
		Handler: feature.Handler{Serve: a.exportConsumers, Responses: []spec.Response{{Status: 200, Text: "Success.", Content: spec.Content{"application/json": api.ConsumerExport{}, "text/csv": spec.Text}}}},
	}, {
		Pattern: "POST /v1/consumers/erase", Role: access.Admin,
		ID: "eraseConsumer", Tag: "traffic", Summary: "Erase the name of a consumer", Command: "consumers NAME --erase",
		Details: "Its requests so far then count as others.",
		Handler: feature.DoneWith(a.eraseConsumer),
	}}}
}

const (
	// maxExports bounds the exports of usage that run at once, and exportTimeout one of them.
	maxExports    = 2
	exportTimeout = 15 * time.Minute
)

// consumerQueryOf returns a query, and the selected groups that the caller may see.
func consumerQueryOf(r *http.Request) (q api.ConsumerQuery, groups filter.Groups, err error) {
	get, p := r.URL.Query().Get, feature.Caller(r.Context())
	q = api.ConsumerQuery{
		By: get("by"), Consumer: get("consumer"), Node: binnacle.NodeID(get("node")),
		Method: strings.ToUpper(get("method")), Route: get("route"),
	}
	groups = feature.Selected(r).Groups
	if !feature.SeesConsumers(p) {
		if i := slices.IndexFunc(groups.Only, func(g binnacle.Group) bool { return !p.Operates(g) }); i >= 0 {
			return q, groups, feature.ConsumersForbidden(p, binnacle.Group(filter.GroupText(groups.Only[i])))
		}
		if groups.Only == nil {
			groups.Only = p.Groups() // not empty, or the route would have refused the call
		}
	}
	if step := get("step"); step != "" {
		var ok bool
		if q.Step, ok = timerange.Duration(step); !ok || q.Step <= 0 {
			return q, groups, httpkit.Fail(http.StatusBadRequest, "step=%q: want a duration such as 5m, 1h or 1d", step)
		}
	}
	now := time.Now()
	if q.Since, q.Until, err = feature.Range(r, 24*time.Hour); !q.Until.Before(now) {
		q.Until = time.Time{}
	}
	return q, groups, err
}

// resolve returns the endpoints that the route of q stands for, and the notices of its filters.
func (a API) resolve(ctx context.Context, q api.ConsumerQuery) ([]filter.Endpoint, []api.QueryNotice) {
	if feature.Caller(ctx).Role < access.Viewer { // The right to read usage does not include the names in the traffic.
		return nil, nil
	}
	typed := services.Encode(feature.CallOf(ctx).Selection.Groups).With(filter.Node, string(q.Node)).With(filter.Method, q.Method).With(filter.Route, q.Route)
	resolved, notices := a.Resolve(ctx, typed, q.Since, q.Until)
	params, _ := url.ParseQuery(string(resolved)) // With has encoded it.
	f, err := filter.Parse(params)
	if err != nil {
		return nil, notices
	}
	return f.Route.Only, notices
}

func (a API) listConsumers(r *http.Request) (api.ConsumerList, error) {
	q, groups, err := consumerQueryOf(r)
	if err != nil {
		return api.ConsumerList{}, err
	}
	q.Show, q.Search = r.URL.Query().Get("show"), r.URL.Query().Get("search")
	if q.Limit, err = httpkit.QueryInt(r, "limit", DefaultLimit, 1, MaxLimit); err != nil {
		return api.ConsumerList{}, err
	}
	list, err := feature.Search(r, func(ctx context.Context) (api.ConsumerList, error) {
		endpoints, notices := a.resolve(ctx, q)
		list, err := a.Consumers.List(ctx, q, groups, endpoints...)
		list.Notices = append(notices, feature.Selected(r).Notices...)
		return list, err
	})
	if err != nil {
		return api.ConsumerList{}, feature.SearchProblem(err, tally.ErrUsageQuery)
	}
	return list, nil
}

// exportConsumers sends all rows of a query while it reads them.
func (a API) exportConsumers(w http.ResponseWriter, r *http.Request) error {
	q, groups, err := consumerQueryOf(r)
	if err != nil {
		return err
	}
	// A file has no place for notices, and an empty one would look like a month without usage.
	if unknown := feature.Services(r).Unknown(feature.Selected(r).Choice); unknown != nil && feature.Selected(r).Notices != nil {
		return httpkit.Fail(http.StatusBadRequest, "%s", strings.Join(unknown, " "))
	}
	endpoints, _ := a.resolve(r.Context(), q)
	export, err := a.Consumers.Export(q, groups, endpoints...)
	if err != nil {
		return feature.SearchProblem(err, tally.ErrUsageQuery)
	}
	write, mediaType, format := export.WriteJSON, "application/json", cmp.Or(r.URL.Query().Get("format"), "json")
	if format == "csv" {
		write, mediaType = export.WriteCSV, "text/csv; charset=utf-8"
	} else if format != "json" {
		return httpkit.Fail(http.StatusBadRequest, "format=%q: want json or csv", format)
	}
	select {
	case a.exports <- struct{}{}:
		defer func() { <-a.exports }()
	default:
		return httpkit.Fail(http.StatusServiceUnavailable, "%d exports are running: try again later", maxExports)
	}
	period, err := json.Marshal(export.Period)
	if err != nil {
		return err
	}
	h := w.Header()
	h.Set(api.HeaderPeriod, string(period))
	h.Set("Content-Type", mediaType)
	h.Set("Content-Disposition", `attachment; filename="binnacle-consumers.`+format+`"`)
	h.Set("Cache-Control", "no-store")
	if !export.IncompleteSince.IsZero() {
		h.Set(api.HeaderIncompleteSince, export.IncompleteSince.Format(time.RFC3339))
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(exportTimeout)) // Without it, the export may only take longer.
	if format == "csv" && r.URL.Query().Get("bom") == "true" {
		_, _ = io.WriteString(w, "\ufeff") // The next write fails too.
	}
	if err := write(r.Context(), w); err != nil {
		a.Log.Warn("an export of usage ended early", "err", err)
		panic(http.ErrAbortHandler) // Half an export must not look whole.
	}
	return nil
}

// eraseConsumer takes the name from the body, which no log records.
func (a API) eraseConsumer(r *http.Request, body feature.Body[api.ConsumerErasure]) error {
	e, err := body.Read()
	if err != nil {
		return err
	}
	if e.Consumer == "" {
		return httpkit.Fail(http.StatusBadRequest, "consumer is empty: name the consumer to erase")
	}
	return a.Consumers.Erase(r.Context(), a.Store, e.Consumer)
}
