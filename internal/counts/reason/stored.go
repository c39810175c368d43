package reason

// Names in the metrics store, and so in PromQL.
const (
	// Label is the stored form of Attribute.
	Label = "binnacle_reason"
	// SeriesRequests is the stored form of MetricRequests.
	SeriesRequests = "binnacle_gateway_request_failures_total"
	// SeriesCalls is the stored form of MetricCalls.
	SeriesCalls = "binnacle_gateway_backend_failures_total"
	// These are the stored forms of the metrics about failing hosts.
	SeriesEjected   = "binnacle_gateway_backend_ejected"
	SeriesEjections = "binnacle_gateway_backend_ejections_total"
	SeriesFailovers = "binnacle_gateway_backend_failovers_total"
	SeriesRetries   = "binnacle_gateway_backend_retries_total"
)
