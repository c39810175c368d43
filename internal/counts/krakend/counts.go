package krakend

import (
	"net/http"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// The histograms of the stages, by their names in OTLP and in the store.
const (
	MetricProxy   = "krakend.proxy.duration"
	MetricBackend = "krakend.backend.duration"
	SeriesProxy   = "krakend_proxy_duration"
	seriesBackend = "krakend_backend_duration"
)

// The labels with which a backend's series name their endpoint.
const (
	labelEndpointRoute  = "krakend_endpoint_route"
	labelEndpointMethod = "krakend_endpoint_method"
)

// StatusClientLeft is the status under which a node counts a request whose client has left.
const StatusClientLeft = 499

// IsStage reports whether a metric in OTLP is that of a stage.
func IsStage(name string) bool { return name == MetricProxy || name == MetricBackend }

type endpoint struct{ method, route string }

// A target is one backend of an endpoint.
type target struct{ route, pattern string }

// A Stage is what one series of a stage's histogram counts.
type Stage struct {
	isProxy, isComplete, isCanceled bool

	endpoint endpoint // of a proxy
	target   target   // of a backend
	route    string   // of a backend's endpoint
}

// StageOf returns the Stage of a stored series, or nil if it has none.
func StageOf(series labels.Labels) *Stage {
	name := series.Get("__name__")
	if (name != SeriesProxy && name != seriesBackend) || series.Has(tally.LabelOverflow) {
		return nil
	}
	return &Stage{
		isProxy:    name == SeriesProxy,
		isComplete: series.Get("complete") == "true",
		isCanceled: series.Get("canceled") == "true",
		endpoint:   endpoint{tally.Method(series.Get(tally.LabelMethod)), route.Template(series.Get(tally.LabelRoute))},
		target:     targetOf(series),
		route:      route.Template(series.Get(labelEndpointRoute)),
	}
}

func targetOf(series labels.Labels) target {
	return target{series.Get(labelEndpointRoute), series.Get(tally.LabelRoute)}
}

// An Increase is what one series has counted in an export.
type Increase struct {
	Signal tally.Signal
	Key    *tally.Key
	Series labels.Labels
	Stage  *Stage // may be nil
	N      uint64
}

// endpointCounts has the requests of one endpoint, as the server and the proxy have seen them.
type endpointCounts struct {
	responses, successes, internalErrors uint64
	complete, lacking, canceled          uint64
	// movedErrors and movedSuccesses have been given to clients that left.
	movedErrors, movedSuccesses uint64
}

// partial returns the successful responses that the proxy has not completed.
func (c *endpointCounts) partial() uint64 { return minus(c.successes, c.complete) }

// canceledErrors and canceledSuccesses divide the requests whose clients left. Those of a merge get status 200
// if a part had arrived.
func (c *endpointCounts) canceledErrors() uint64 { return min(c.canceled, c.internalErrors) }

func (c *endpointCounts) canceledSuccesses() uint64 {
	return min(c.canceled-c.canceledErrors(), c.partial())
}

func minus(a, b uint64) uint64 { return a - min(a, b) }

type call struct {
	target
	backend binnacle.BackendID
}

// Counts compares the layers of one export. Give it all increases with Add, and then ask Translate of each.
// Its zero value needs a Reset.
type Counts struct {
	endpoints map[endpoint]endpointCounts
	// canceledCalls comes from a counter, which the conventions of version 1.27 leave out. canceledBackends
	// then stands in.
	canceledCalls    map[call]uint64
	canceledBackends map[target]uint64
	// unavailable has the calls with status 503 by route.
	unavailable map[string]uint64
	backends    map[string]backendCounts // by route
}

// Reset makes c ready for an export.
func (c *Counts) Reset() {
	if c.endpoints == nil {
		*c = Counts{map[endpoint]endpointCounts{}, map[call]uint64{}, map[target]uint64{}, map[string]uint64{}, map[string]backendCounts{}}
	}
	clear(c.endpoints)
	clear(c.canceledCalls)
	clear(c.canceledBackends)
	clear(c.unavailable)
	clear(c.backends)
}

// NeedsTranslation reports whether an increase can make an export differ from that of a node. Most exports have none.
func NeedsTranslation(signal tally.Signal, status int, stage *Stage) bool {
	mayBeLimited := signal == tally.Responses && status == http.StatusServiceUnavailable
	return mayBeLimited || signal == tally.StockCanceled || (stage != nil && !stage.isComplete)
}

// Add notes an increase.
func (c *Counts) Add(inc Increase) {
	c.addToBackends(inc)
	switch stage := inc.Stage; {
	case inc.Signal == tally.Responses:
		at := endpoint{inc.Key.Method, inc.Key.Route}
		e := c.endpoints[at]
		e.responses += inc.N
		if inc.Key.Outcome == binnacle.OK {
			e.successes += inc.N
		} else if inc.Key.Status == http.StatusInternalServerError {
			e.internalErrors += inc.N
		}
		c.endpoints[at] = e
	case inc.Signal == tally.Calls && inc.Key.Status == http.StatusServiceUnavailable:
		c.unavailable[inc.Key.Route] += inc.N
	case inc.Signal == tally.StockCanceled:
		c.canceledCalls[call{targetOf(inc.Series), inc.Key.Backend}] += inc.N
	case stage == nil:
	case stage.isProxy:
		e := c.endpoints[stage.endpoint]
		switch {
		case stage.isComplete:
			e.complete += inc.N
		case stage.isCanceled:
			e.canceled += inc.N
		default:
			e.lacking += inc.N
		}
		c.endpoints[stage.endpoint] = e
	case stage.isCanceled:
		c.canceledBackends[stage.target] += inc.N
	}
}

// Translate returns the part of an increase that a node would count in another way. n is 0 if there is none.
// hasProxyStage says that the gateway reports that layer.
func (c *Counts) Translate(inc Increase, hasProxyStage bool) (signal tally.Signal, key tally.Key, n uint64) {
	key = *inc.Key
	switch {
	case inc.Signal == tally.StockCanceled: // The calls have them now.
		return tally.NoSignal, tally.Key{}, inc.N
	case inc.Signal == tally.Calls && key.Status == 0:
		return tally.Canceled, key, c.takeCanceledCalls(inc)
	case inc.Signal != tally.Responses:
		return inc.Signal, key, 0
	}

	at := endpoint{key.Method, key.Route}
	e := c.endpoints[at]
	switch {
	case key.Status == http.StatusServiceUnavailable && hasProxyStage:
		// Only the limit max_rate responds with this status before the proxy.
		unproxied := minus(e.responses, e.complete+e.lacking+e.canceled)
		key.Reason = reason.RateLimit
		return inc.Signal, key, min(unproxied, minus(inc.N, c.unavailable[key.Route]))
	case key.Status == http.StatusInternalServerError:
		n = min(inc.N, e.canceledErrors()-e.movedErrors)
		e.movedErrors += n
	case key.Outcome == binnacle.OK:
		n = min(inc.N, e.canceledSuccesses()-e.movedSuccesses)
		e.movedSuccesses += n
	}
	c.endpoints[at] = e
	key.Status = StatusClientLeft
	key.Outcome = binnacle.ClientError
	return inc.Signal, key, n
}

func (c *Counts) takeCanceledCalls(inc Increase) (n uint64) {
	to := call{targetOf(inc.Series), inc.Key.Backend}
	if len(c.canceledCalls) > 0 {
		n = min(inc.N, c.canceledCalls[to])
		c.canceledCalls[to] -= n
		return n
	}
	n = min(inc.N, c.canceledBackends[to.target])
	c.canceledBackends[to.target] -= n
	return n
}
