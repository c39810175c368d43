package requests

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/filters"
	"github.com/binnacle-project/binnacle/manager/internal/observe/grouptraces"
	"github.com/binnacle-project/binnacle/manager/internal/observe/harmfilter"
	"github.com/binnacle-project/binnacle/manager/internal/observe/senders"
	"github.com/binnacle-project/binnacle/manager/internal/observe/useragent"
)

// API serves the search for requests.
type API struct {
	TraceStore   jaegerapi.Store
	Declarations func() []api.Declaration
	Catalog      *filters.Catalog
	// UserHeader is the header that names the users of stock gateways, or "".
	UserHeader string
	// Fleet returns the gateways. It may be nil.
	Fleet func() senders.Fleet
	// Retention is how long the trace store keeps spans, or 0 if that is not known.
	Retention time.Duration
	// Traffic reads the counts. It and Incidents may be nil.
	Traffic   func(context.Context, api.TrafficQuery) (api.TrafficList, error)
	Incidents Incidents
}

var params = append([]spec.Param{
	spec.Query("trace_id", spec.Text, "A trace id, or a whole traceparent header."),
	spec.Query("request_id", spec.Text, "The value of the header X-Request-Id."),
	spec.Query("client", spec.Text, "The client's IP address."),
	spec.Query("program", spec.Text, "The client's program by its User-Agent header, such as Parcel, Parcel/5.1, Android or Parcel/5.1 (Android)."),
	spec.Query("path", spec.Text, "The request's path, without its query."),
	spec.Query("failed", spec.Boolean, "Selects requests that were not served in full."),
	spec.Query("kind", spec.Text, "One of served, rejected, failed and abandoned. Client errors count as failed."),
	spec.Query("result", spec.Text, "What the client got: a list of served, client_error, rejected, failed and abandoned, separated by commas."),
	spec.Query("call_result", spec.Text, "Such a list for a call to a backend, which is judged by its own status."),
	spec.Query("min", spec.Text, "The shortest duration, such as 250ms."),
	spec.Query("max", spec.Text, "The longest duration."),
	spec.Query("slow", spec.Boolean, "Selects unusually slow requests."),
	spec.Query("incident", spec.Text, "Selects the requests that the incident with this id has counted. The default range is then its own."),
	spec.Query("harm", spec.Text, "One kind of an incident's requests: failed, incomplete, unanswered, rejected, client_error, redirected or slow."),
	spec.Query("episode", spec.Number, "One episode of an incident. The first is 1."),
	feature.SinceParam, feature.UntilParam, spec.Limit(DefaultLimit, MaxLimit),
}, filters.Params...)

var programParams = append([]spec.Param{
	spec.Query("by", spec.Text, "What the rows tell apart: version (the default), program or platform."),
}, params...)

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "requests", Routes: []feature.Route{{
		Pattern: "GET /v1/requests", Role: access.Operator, Right: access.RightTracesRead, Scope: feature.AnyGroup,
		ID: "listRequests", Tag: "traffic", Summary: "Search the requests in the trace store", Command: "requests",
		Details: "The default range is the last hour, or unlimited with trace_id or request_id.",
		Params:  params,
		Handler: feature.OK(a.listRequests),
	}, {
		Pattern: "GET /v1/requests/summary", Role: access.Operator, Right: access.RightTracesRead, Scope: feature.AnyGroup,
		ID: "summarizeRequests", Tag: "traffic", Summary: "Get the clients, consumers and durations of the requests in the trace store", Command: "requests --summary",
		Details: "It reads the newest 10,000 requests that GET /v1/requests would find, and compares their number with the counts. The limit bounds each list of callers.",
		Params:  params,
		Handler: feature.OK(a.summarizeRequests),
	}, {
		Pattern: "GET /v1/requests/programs", Role: access.Operator, Right: access.RightTracesRead, Scope: feature.AnyGroup,
		ID: "listPrograms", Tag: "traffic", Summary: "Group the requests in the trace store by the programs of their clients", Command: "requests --by version",
		Details: "It reads the newest 10,000 requests that GET /v1/requests would find without program, and corrects their shares by the counts. The limit bounds the rows.",
		Params:  programParams,
		Handler: feature.OK(a.listPrograms),
	}}}
}

// A question is what a call asks, as far as its caller may know.
type question struct {
	api.RequestQuery
	typed   filters.Typed
	notices []api.QueryNotice
	find    search
	// hasStock says that it selects stock gateways, whose spans the caller may read.
	hasStock bool
	// warnings say what the range lacks.
	warnings []string
	// selected is the count of an incident that it names, or nil.
	selected *harmfilter.Selected
	// hasEnd says that its range does not end now.
	hasEnd bool
}

// selectedIn returns the count of an incident that one of the searches for q names, or nil.
func (q *question) selectedIn(search api.RequestQuery) *harmfilter.Selected {
	if search.Incident == "" {
		return nil
	}
	return q.selected
}

// answer reads the question of a call, and gives it to respond. declared has the parameters of its route.
func answer[T any](a API, r *http.Request, declared []spec.Param, respond func(context.Context, question) (T, error)) (none T, _ error) {
	query, err := requestQueryOf(r)
	if err != nil {
		return none, err
	}
	typed, err := filters.Read(r, declared)
	if err != nil {
		return none, err
	}
	q := question{RequestQuery: query, typed: typed, notices: typed.Notices}
	q.Filters = typed.Encoded
	q.hasEnd = r.URL.Query().Get("until") != ""
	if q.selected, err = a.selectedBy(r, query); err != nil {
		return none, err
	}
	if q.selected != nil {
		q.Since = cmp.Or(q.Since, q.selected.Since)
		q.Until = cmp.Or(q.Until, q.selected.Until, time.Now())
	}
	result, err := feature.Search(r, func(ctx context.Context) (T, error) {
		p := feature.Caller(ctx)
		if p.Role >= access.Viewer { // The right to read traces does not include the names in the traffic.
			q.Filters, q.notices = a.Catalog.Resolve(ctx, typed, q.Since, q.Until)
		}
		if r.URL.Query().Get("since") != "" {
			q.warnings = a.explainRange(q.Since, &typed.Filter)
		}
		if !p.May(access.Operator, access.RightTracesRead) || typed.Consumer.Narrows() && !feature.SeesConsumers(p) && len(p.Groups()) > 0 {
			q.find = func(ctx context.Context, query api.RequestQuery) (api.RequestList, error) {
				return a.findInGroups(ctx, query, q.selectedIn(query), p.Groups(), typed.Group.Only)
			}
			return respond(ctx, q)
		}
		if !feature.SeesConsumers(p) {
			ctx = consumers.WithoutNames(ctx)
			if typed.Consumer.Narrows() {
				return none, httpkit.Fail(http.StatusForbidden, "%v", consumers.ErrHidden)
			}
		}
		q.hasStock = a.selectsStock(&typed.Filter)
		q.find = func(ctx context.Context, query api.RequestQuery) (api.RequestList, error) {
			return findSelected(ctx, a.TraceStore, query, q.selectedIn(query), a.Declarations())
		}
		return respond(ctx, q)
	})
	if err != nil {
		return none, feature.SearchProblem(err, ErrQuery)
	}
	return result, nil
}

// listRequests searches the traces that the caller may read.
func (a API) listRequests(r *http.Request) (api.RequestList, error) {
	return answer(a, r, params, func(ctx context.Context, q question) (api.RequestList, error) {
		list, err := q.find(ctx, q.RequestQuery)
		if err != nil {
			return list, err
		}
		lacks, err := a.explainLack(ctx, q, need{client: q.Client != "", user: q.typed.Consumer.Only != nil})
		list.Warnings = slices.Concat(list.Warnings, q.warnings, lacks)
		list.Notices = q.noticesBeside(list.Items)
		return list, err
	})
}

// summarizeRequests sums up the traces that the caller may read.
func (a API) summarizeRequests(r *http.Request) (api.RequestSummary, error) {
	return answer(a, r, params, func(ctx context.Context, q question) (api.RequestSummary, error) {
		s, err := summarize(ctx, q.find, q.RequestQuery)
		if err != nil {
			return s, err
		}
		var counted tallied
		if feature.Caller(ctx).Role >= access.Viewer {
			counted = a.tallyOf(ctx, &q)
			s.TrafficLink, s.TrafficIsSame = counted.link(), counted.isExact
		}
		if counted.count != nil {
			s.Counted = &counted.count.Requests
		}
		s.Difference = a.explainDifference(&q, &s, counted.count)
		lacks, err := a.explainLack(ctx, q, need{client: true, user: feature.SeesConsumers(feature.Caller(ctx))})
		s.Warnings = slices.Concat(s.Warnings, q.warnings, lacks)
		s.Notices = q.noticesBeside(nil)
		return s, err
	})
}

// noticesBeside returns the notices that still hold after some requests were found.
func (q question) noticesBeside(found []api.KeptRequest) []api.QueryNotice {
	return slices.DeleteFunc(q.notices, func(n api.QueryNotice) bool {
		mayBeReported := q.hasStock && n.Parameter == filter.Consumer // No list has the users of stock gateways.
		return mayBeReported || isRefuted(n, q.typed, found)
	})
}

// findInGroups searches only the groups that the caller operates, and says so if the query has asked for more.
func (a API) findInGroups(ctx context.Context, q api.RequestQuery, selected *harmfilter.Selected, operated, asked []binnacle.Group) (api.RequestList, error) {
	list, err := findSelected(grouptraces.WithGroups(ctx, operated), grouptraces.Store{All: a.TraceStore}, q, selected, nil)
	isForeign := func(g binnacle.Group) bool { return !slices.Contains(operated, g) }
	if asked == nil || slices.ContainsFunc(asked, isForeign) {
		list.Warnings = append(list.Warnings, "Only the groups that you operate were searched.")
	}
	return list, err
}

// isRefuted reports whether some requests were found by a value that n calls unknown. Spans can arrive
// before the counts, and some gateways send only spans.
func isRefuted(n api.QueryNotice, typed filters.Typed, found []api.KeptRequest) bool {
	if n.Kind != api.NoticeUnknownValue || strings.HasPrefix(n.Parameter, filter.Not) {
		return false
	}
	f, err := filter.Parse(url.Values{n.Parameter: {n.Value}})
	return err == nil && slices.ContainsFunc(found, func(kept api.KeptRequest) bool {
		r := request{KeptRequest: kept, called: []binnacle.BackendID{typed.Backend.Single()}}
		return r.meets(&f)
	})
}

func requestQueryOf(r *http.Request) (q api.RequestQuery, err error) {
	get := r.URL.Query().Get
	q = api.RequestQuery{TraceID: get("trace_id"), RequestID: get("request_id"), Client: get("client"), Path: get("path"), Kind: get("kind")}
	q.Incident, q.Harm = get("incident"), api.HarmKind(get("harm"))
	if q.Episode, err = httpkit.QueryInt(r, "episode", 0, 1, math.MaxInt16); err != nil {
		return q, err
	}
	if text := get("program"); text != "" {
		if q.Program, err = useragent.NameOf(text); err != nil {
			return q, httpkit.Fail(http.StatusBadRequest, "%v", err)
		}
	}
	q.Result = strings.Join(r.URL.Query()["result"], ",")
	q.CallResult = strings.Join(r.URL.Query()["call_result"], ",")
	for name, to := range map[string]*bool{"failed": &q.Failed, "slow": &q.Slow} {
		if s := get(name); s != "" {
			if *to, err = strconv.ParseBool(s); err != nil {
				return q, httpkit.Fail(http.StatusBadRequest, "%s=%q: want true or false", name, s)
			}
		}
	}
	for name, to := range map[string]*time.Duration{"min": &q.MinDuration, "max": &q.MaxDuration} {
		if s := get(name); s != "" {
			if *to, err = timerange.ParseDuration(s); err != nil || *to < 0 {
				return q, httpkit.Fail(http.StatusBadRequest, "%s=%q: want a duration such as 250ms or 1.5s", name, s)
			}
		}
	}
	if q.Limit, err = httpkit.QueryInt(r, "limit", DefaultLimit, 1, MaxLimit); err != nil {
		return q, err
	}
	if q.TraceID != "" || q.RequestID != "" || q.Incident != "" {
		q.Since, q.Until, err = feature.Bounds(r)
	} else {
		q.Since, q.Until, err = feature.Range(r, time.Hour)
	}
	return q, err
}
