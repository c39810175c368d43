package tally

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/route"
)

// Labels that only the gateways' own series have.
const (
	labelErrorType = "error_type"
	// labelOldMethod and labelOldStatus are those of older conventions.
	labelOldMethod = "http_method"
	labelOldStatus = "http_status_code"
	// labelStockRoute is the endpoint of a stock KrakenD's call, whose http_route is the
	// backend's path.
	labelStockRoute = "krakend_endpoint_route"
)

// The stored names of the duration histograms, in the conventions.
const (
	ServerDuration = "http_server_request_duration_seconds"
	ClientDuration = "http_client_request_duration_seconds"
)

// durations returns the duration histograms of requests or calls, in the conventions' names
// and in krakend-otel's.
func durations(calls bool) (ours, stock string) {
	if calls {
		return ClientDuration, "http_client_duration"
	}
	return ServerDuration, "http_server_duration"
}

// OfGateways are matchers that leave out instrumented backends and our other programs. Series of
// nodes and of KrakenD have no scope, and those of our gateway outside a cluster have its own.
const OfGateways = `otel_scope_name=~"|` + binnacle.ScopeGateway + `",job!="` + binnacle.ServiceManager + `",job!="` + binnacle.ServiceAgent + `"`

// KeyOf reads labels as package meaning reads attributes, so that a gateway's series and
// its roll-ups have the same keys.
func KeyOf(l labels.Labels) Key {
	k := Key{
		Group: binnacle.Group(l.Get(binnacle.LabelGroup)), Revision: binnacle.Revision(numberOf(l.Get(binnacle.LabelRevision))),
		Node: binnacle.NodeID(l.Get(binnacle.LabelInstance)), Process: l.Get(binnacle.LabelProcess),
		Method:    Method(cmp.Or(l.Get(LabelMethod), l.Get(labelOldMethod))),
		Route:     route.Template(cmp.Or(l.Get(labelStockRoute), l.Get(LabelRoute))),
		Status:    numberOf(cmp.Or(l.Get(LabelStatus), l.Get(labelOldStatus))),
		ErrorType: l.Get(labelErrorType), Reason: reason.Reason(l.Get(reason.Label)),
		Derived: l.Has(LabelDerived), Empty: l.Has(LabelEmpty),
	}
	k.Outcome = binnacle.OutcomeOf(k.Status, k.ErrorType)
	if l.Has(LabelOverflow) { // The outcome is unknown, and so no failure.
		k.Outcome = binnacle.OK
	}
	outcome := l.Get(binnacle.LabelOutcome)
	for o := range binnacle.NumOutcomes {
		if o.String() == outcome {
			k.Outcome = o
		}
	}
	port := numberOf(l.Get(LabelPort))
	if port < 0 || port == 80 && l.Has(labelStockRoute) {
		port = 0 // krakend-otel reports 80 for every port
	}
	if address := l.Get(LabelAddress); address != "" {
		k.Backend = binnacle.MakeBackendID(address, port)
	}
	return k
}

// numberOf returns the number in a label, or 0 if there is none.
func numberOf(label string) int {
	if label == "" {
		return 0 // Atoi would allocate an error
	}
	n, _ := strconv.Atoi(label)
	return n
}

// Method maps unknown HTTP methods to _OTHER, because not all senders do.
func Method(s string) string {
	switch s {
	case "GET", "HEAD", "POST", "PUT", "DELETE", "CONNECT", "OPTIONS", "TRACE", "PATCH", "QUERY", "":
		return s
	}
	return "_OTHER"
}

// selector selects the series of a metric that can meet the query's conditions. Gateways spell
// methods and ports differently, so selectsSeries has the last word.
func (r *reading) selector(calls bool, metric string, matchers ...string) string {
	if r.Group.Only != nil {
		matchers = append(matchers, oneOf(binnacle.LabelGroup, r.Group.Only))
	} else if r.ofCluster() {
		matchers = append(matchers, dialect.NoProxies)
	}
	if !slices.Contains(withoutRevision, metric) {
		matchers = append(matchers, revisionMatchers(r.Revision)...)
	}
	if r.Node.Only != nil {
		matchers = append(matchers, oneOf(binnacle.LabelInstance, r.Node.Only))
	}
	if r.Route.Only != nil && !calls {
		matchers = append(matchers, routeMatcher(r.Route.Only))
	}
	if r.Backend.Only != nil {
		addresses := make([]string, len(r.Backend.Only))
		for i, b := range r.Backend.Only {
			addresses[i], _ = b.Split()
		}
		matchers = append(matchers, oneOf(LabelAddress, addresses))
	}
	return metric + "{" + strings.Join(matchers, ",") + "}"
}

func revisionMatchers(set filter.Set[binnacle.Revision]) (matchers []string) {
	var only []string
	for _, revision := range set.Only {
		only = append(only, revision.String())
	}
	if only != nil {
		matchers = append(matchers, oneOf(binnacle.LabelRevision, only))
	}
	for _, revision := range set.Not {
		matchers = append(matchers, fmt.Sprintf(`%s!="%d"`, binnacle.LabelRevision, revision))
	}
	return matchers
}

// routeMatcher matches at least the routes of some endpoints, however a gateway spells their parameters.
func routeMatcher(endpoints []filter.Endpoint) string {
	var patterns []string
	for _, e := range endpoints {
		if e.IsPrefix {
			literal, _, _ := strings.Cut(e.Route, "{")
			patterns = append(patterns, regexp.QuoteMeta(literal)+".*")
			continue
		}
		for _, form := range route.Forms(e.Route) {
			patterns = append(patterns, regexp.QuoteMeta(form))
		}
	}
	return fmt.Sprintf("%s=~%+q", LabelRoute, strings.Join(patterns, "|"))
}

// withoutRevision are the roll-ups that continue across revisions, because they are wide.
var withoutRevision = []string{binnacle.RollupFailedRequests, binnacle.RollupFailedCalls, binnacle.RollupErrorStatuses}

// selectsSeries reports whether k meets the conditions that selector leaves open.
func (r *reading) selectsSeries(calls bool, k Key) bool {
	isExcluded := slices.Contains(r.Group.Not, k.Group) || slices.Contains(r.Node.Not, k.Node)
	return !isExcluded && r.selects(calls, k)
}

// selects reports whether k meets the conditions that are not about its sender. Calls without a
// route pass, because the counter of failed calls has none.
func (r *reading) selects(calls bool, k Key) bool {
	if calls == r.Calls && !r.Status.Has(k.Status) {
		return false
	}
	if !calls {
		return r.HasEndpoint(k.Method, k.Route)
	}
	routes := r.Route
	if !r.Calls {
		routes.Not = nil // These calls explain requests, which may have another method than the excluded one.
	}
	return k.Backend != "" && r.Backend.Has(k.Backend) && (k.Route == "" || routes.HasRoute(k.Route))
}

// counts returns the increase of each series of a counter that the query selects, also where
// it is zero.
func (r *reading) counts(ctx context.Context, calls bool, metric string, matchers ...string) ([]Count, error) {
	if !r.Since.Before(r.Until) {
		return nil, nil
	}
	all, err := r.increases(ctx, r.selector(calls, metric, matchers...))
	counts := make([]Count, 0, len(all))
	for _, c := range all {
		if k := KeyOf(c.Labels); r.selectsSeries(calls, k) {
			counts = append(counts, Count{k, c.By})
		}
	}
	return counts, err
}

// responses counts requests or calls in the gateways' own series.
func (r *reading) responses(ctx context.Context, calls bool, matchers ...string) ([]Count, error) {
	matchers = slices.Clip(append(matchers, OfGateways))
	ours, stock := durations(calls)
	all, err := r.counts(ctx, calls, ours+"_count", matchers...)
	if err != nil {
		return nil, err
	}
	more, err := r.counts(ctx, calls, stock+"_count", matchers...)
	return append(all, more...), err
}

func oneOf[S ~string](label string, values []S) string {
	if len(values) == 1 {
		return fmt.Sprintf("%s=%+q", label, values[0])
	}
	quoted := make([]string, len(values))
	for i, v := range values {
		quoted[i] = regexp.QuoteMeta(string(v))
	}
	slices.Sort(quoted)
	return fmt.Sprintf("%s=~%+q", label, strings.Join(slices.Compact(quoted), "|"))
}
