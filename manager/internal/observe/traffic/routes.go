package traffic

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
	"github.com/binnacle-project/binnacle/manager/internal/observe/filters"
	"github.com/binnacle-project/binnacle/manager/internal/observe/senders"
)

// API serves the traffic tables.
type API struct {
	Reader  Reader
	Catalog *filters.Catalog
	// Services returns the senders that have roll-ups by node, but are no gateways.
	Services func() map[binnacle.NodeID]bool
	// Names has those of the backends. It may be nil.
	Names *backendnames.Store
	// Fleet returns the gateways. It may be nil.
	Fleet func() senders.Fleet
}

var selectingParams = append([]spec.Param{
	feature.SinceParam, feature.UntilParam,
	spec.Query("calls", spec.Boolean, "Counts the calls to backends, as any query with a backend does."),
	spec.Query("blame", spec.Boolean, "Needs a reason. A backend is then the one to blame for a request, and rows count requests instead of calls."),
}, filters.Params...)

var trafficParams = append([]spec.Param{
	spec.Query("by", spec.Text, "What tells rows apart: cluster (the default), or a list of service, group, node, revision, endpoint, backend, backend_name, status, reason and consumer, separated by commas. A renamed service has one row by service, and several by group. The hosts of a name have one row by backend_name."),
	spec.Query("step", spec.Text, "A duration such as 10s or 1d, which also tells rows apart by time."),
	spec.Query("brief", spec.Boolean, "Lets reasons leave out their nodes, which is much faster over a long range."),
	spec.Query("idle", spec.Boolean, "Adds the endpoints or consumers that had requests only before the range, with the time of the last one."),
	spec.Query("top", &spec.Schema{Type: "integer", Minimum: 1, Maximum: maxTop}, "Keeps so many of the largest keys of the whole range, and sums the others into rows with rest."),
	spec.Query("rank", spec.OneOf(rankRequests, rankFailures, rankLatency), "What top compares. The latency is the p95."),
}, selectingParams...)

var differencesParams = append([]spec.Param{
	spec.Query("results", spec.Boolean, "Compares client errors, which are the 4xx of backends that clients got, apart from failed requests."),
}, selectingParams...)

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "traffic", Routes: []feature.Route{{
		Pattern: "GET /v1/traffic", Role: access.Viewer,
		ID: "getTraffic", Tag: "traffic", Summary: "Get requests, latency, status codes and failure reasons for a time range", Command: "traffic",
		Details: "The default range is the last five minutes. Selecting or grouping by consumer needs the rights of GET /v1/consumers.",
		Params:  trafficParams,
		Handler: feature.OK(a.getTraffic),
	}, {
		Pattern: "GET /v1/traffic/differences", Role: access.Viewer,
		ID: "getTrafficDifferences", Tag: "traffic", Summary: "Explain how a time range differs from the time before it", Command: spec.NoCommand,
		Details: "Consumers are named only to callers with the rights of GET /v1/consumers.",
		Params:  differencesParams,
		Handler: feature.OK(a.getDifferences),
	}, {
		Pattern: "GET /v1/reasons", Role: access.Viewer,
		ID: "listReasons", Tag: "traffic", Summary: "List the reasons for which a request can fail", Command: "traffic reasons",
		Handler: feature.List(listReasons),
	}, a.peaksRoute()}}
}

const defaultRange = 5 * time.Minute

// parseQuery reads all parameters but the filters.
func parseQuery(r *http.Request) (q api.TrafficQuery, err error) {
	get := r.URL.Query().Get
	q = api.TrafficQuery{By: api.ActivityBy(get("by")), Rank: get("rank")}
	q.Since, q.Until, err = feature.Range(r, defaultRange)
	if get("until") == "" {
		q.Until = time.Time{} // reads that end now share their queries
		q.Last, _ = timerange.Duration(cmp.Or(get("since"), defaultRange.String()))
	}
	if text := get("step"); text != "" {
		var ok bool
		if q.Step, ok = timerange.Duration(text); !ok || q.Step <= 0 {
			return q, httpkit.Fail(http.StatusBadRequest, "step=%q: want a duration such as 10s, 5m or 1d", text)
		}
	}
	for name, to := range map[string]*bool{"calls": &q.Calls, "blame": &q.Blame, "brief": &q.Brief, "idle": &q.Idle, "results": &q.Results} {
		var invalid error
		if *to, invalid = strconv.ParseBool(cmp.Or(get(name), "false")); invalid != nil {
			return q, httpkit.Fail(http.StatusBadRequest, "%s=%q: want true or false", name, get(name))
		}
	}
	if err == nil {
		q.Top, err = httpkit.QueryInt(r, "top", 0, 1, maxTop)
	}
	return q, err
}

// search answers a request with a Reader that has the caller's rights. params are those of its route.
func search[T any](a API, r *http.Request, params []spec.Param, read func(Reader, context.Context, api.TrafficQuery) (T, error)) (result T, notices []api.QueryNotice, err error) {
	q, err := parseQuery(r)
	if err != nil {
		return result, nil, err
	}
	typed, err := filters.Read(r, params)
	if err != nil {
		return result, nil, err
	}
	reader := a.callersReader()
	if p := feature.Caller(r.Context()); !feature.SeesConsumers(p) {
		var foreign binnacle.Group
		for _, g := range typed.Group.Only {
			if !p.Operates(g) {
				foreign = binnacle.Group(filter.GroupText(g))
			}
		}
		reader.ConsumerGroups = p.Groups()
		reader.hidesConsumers = !p.OperatesSome() || foreign != ""
		asksForConsumers := typed.Consumer.Narrows() || slices.Contains(strings.Split(string(q.By), ","), "consumer")
		if reader.hidesConsumers && asksForConsumers {
			return result, nil, feature.ConsumersForbidden(p, foreign)
		}
	}
	result, err = feature.Search(r, func(ctx context.Context) (T, error) {
		q.Filters, notices = a.Catalog.ResolveForCounts(ctx, typed, q.Since, q.Until)
		notices = reader.withTracedNotices(notices, q)
		return read(reader, ctx, q)
	})
	if err != nil {
		err = feature.SearchProblem(err, ErrQuery)
	}
	return result, notices, err
}

// callersReader returns a Reader that aligns ranges as the API does.
func (a API) callersReader() Reader {
	reader := a.Reader
	reader.services = a.Services()
	reader.forCaller = true
	reader.names = a.Names.Directory()
	reader.directory = a.Catalog.Services
	if a.Fleet != nil {
		reader.fleet = a.Fleet()
	}
	return reader
}

// Read returns what GET /v1/traffic answers to a query whose filters are resolved.
func (a API) Read(ctx context.Context, q api.TrafficQuery) (api.TrafficList, error) {
	return a.callersReader().Read(ctx, q)
}

// AwaitsCounts reports whether a group has never had any up to some time, as far as the store can tell.
func (a API) AwaitsCounts(g binnacle.Group, until time.Time) bool {
	reader := tally.Reader{Metrics: a.Reader.Metrics}
	if !reader.StoreHas(until.Add(-time.Minute), until) {
		return false
	}
	first := reader.Store().FirstExport(func(own binnacle.Group, _ binnacle.NodeID) bool { return own == g })
	return first.IsZero() || first.After(until)
}

// LastMinute returns what GET /v1/traffic?since=1m answers to a query without a range.
func (a API) LastMinute(ctx context.Context, q api.TrafficQuery) (api.TrafficList, error) {
	q.Since = time.Now().Add(-time.Minute)
	q.Last = time.Minute
	q.Brief = true
	list, err := a.callersReader().Read(ctx, q)
	// Other ranges tolerate a start shortly before the first export, but that would be much of this one.
	all := func(binnacle.Group, binnacle.NodeID) bool { return true }
	if first := (tally.Reader{Metrics: a.Reader.Metrics}).FirstExport(all); err == nil && first.After(list.Since) {
		list.DataSince = first.UTC()
	}
	return list, err
}

func (a API) getTraffic(r *http.Request) (api.TrafficList, error) {
	list, notices, err := search(a, r, trafficParams, Reader.Read)
	list.Notices = notices
	nameOf := feature.Namer(r)
	hasGroups := namesGroups(list.By)
	for i := range list.Rows {
		row := &list.Rows[i]
		if hasGroups && !row.Rest {
			row.DisplayName = nameOf(row.Group)
		}
	}
	return list, err
}

func (a API) getDifferences(r *http.Request) (api.TrafficDifferences, error) {
	differences, notices, err := search(a, r, differencesParams, Reader.Differences)
	differences.Notices = notices
	return differences, err
}

func listReasons(*http.Request) ([]api.Reason, error) {
	list := make([]api.Reason, len(reason.All))
	for i, d := range reason.All {
		list[i] = Describe(d.Reason)
	}
	return list, nil
}
