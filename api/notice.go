package api

// QueryNotice says that a query may not select what its author meant.
type QueryNotice struct {
	// Kind is interpreted, unknown_value, unknown_parameter, traced_only, shared_group or merged_ports.
	Kind string `json:"kind"`
	// Parameter is the name of the parameter, such as not_route.
	Parameter string `json:"parameter"`
	Value     string `json:"value"`
	// Text is a sentence for people.
	Text string `json:"text"`
	// Matches is what an interpreted value was read as.
	Matches []string `json:"matches,omitempty"`
	// Nearest is the known value or parameter that is most like an unknown one, if any is near.
	Nearest string `json:"nearest,omitempty"`
}

// The kinds of a QueryNotice.
const (
	// NoticeInterpreted means that a value stands for others, as /orders/7 does for /orders/{id}.
	NoticeInterpreted = "interpreted"
	// NoticeUnknownValue means that a value is neither configured nor in the stored traffic.
	NoticeUnknownValue = "unknown_value"
	// NoticeUnknownParameter means that a parameter was ignored.
	NoticeUnknownParameter = "unknown_parameter"
	// NoticeTracedOnly means that the counts of a stock KrakenD lack a value, which GET /v1/requests finds in its spans.
	NoticeTracedOnly = "traced_only"
	// NoticeSharedGroup means that a service or an environment cannot be counted apart from another one in its group.
	NoticeSharedGroup = "shared_group"
	// NoticeMergedPorts means that a stock KrakenD counts a selected port of a host together with its other ports.
	NoticeMergedPorts = "merged_ports"
)
