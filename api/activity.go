package api

import (
	"time"

	"github.com/binnacle-project/binnacle"
)

// Activity holds live request rates, errors and latency. A nil *Activity means
// that there is no data. With zero requests, its ratio and latency
// are null.
type Activity struct {
	// Window is the length of the sliding window in seconds.
	Window            float64 `json:"window"`
	Requests          uint64  `json:"requests"`
	RequestsPerSecond float64 `json:"requests_per_second"`
	// Errors counts 5xx answers, time-outs and transport failures.
	Errors       uint64   `json:"errors"`
	ErrorRatio   *float64 `json:"error_ratio"`
	ClientErrors uint64   `json:"client_errors"`
	Limited      uint64   `json:"limited"`
	// Incomplete counts the failures with a status below 400, such as a merge that lacks a part.
	Incomplete uint64   `json:"incomplete,omitempty"`
	Latency    *Latency `json:"latency"`
	// RequestsTotal counts since enrollment, over restarts.
	RequestsTotal uint64    `json:"requests_total"`
	LastSeen      time.Time `json:"last_seen,omitzero"`
}

// Latency holds quantiles in seconds.
type Latency struct {
	P50 float64 `json:"p50"`
	P95 float64 `json:"p95"`
	P99 float64 `json:"p99"`
	// A range is set if a stock KrakenD has counted the quantile in so wide a bucket that the figure is only a guess.
	P50Range DurationRange `json:"p50_range,omitzero"`
	P95Range DurationRange `json:"p95_range,omitzero"`
	P99Range DurationRange `json:"p99_range,omitzero"`
	// Certainty is about for a stock KrakenD, whose narrow buckets can put a quantile off by half.
	Certainty Certainty `json:"certainty,omitempty"`
}

// DurationRange is a range of seconds. A bound of zero is none.
type DurationRange struct {
	Min float64 `json:"min,omitempty"`
	Max float64 `json:"max,omitempty"`
}

// ActivityBy names what an activity listing is keyed by.
type ActivityBy string

// The keys of GET /v1/activity?by=.
const (
	ByCluster     ActivityBy = "cluster"
	ByGroup       ActivityBy = "group"
	ByNode        ActivityBy = "node"
	ByBackend     ActivityBy = "backend"
	ByNodeBackend ActivityBy = "node,backend"
	ByEndpoint    ActivityBy = "endpoint"
	ByRevision    ActivityBy = "revision"
)

// ActivityRow is one row of GET /v1/activity. Only the keys that the list is grouped by are set.
type ActivityRow struct {
	Node     binnacle.NodeID    `json:"node,omitempty"`
	Backend  binnacle.BackendID `json:"backend,omitempty"`
	Group    binnacle.Group     `json:"group,omitempty"`
	Method   string             `json:"method,omitempty"`
	Route    string             `json:"route,omitempty"`
	Revision *binnacle.Revision `json:"revision,omitempty"`
	Activity *Activity          `json:"activity"`
	// DisplayName is what people call the service of its group, if the rows are by group, such as "shop (staging)".
	DisplayName string `json:"display_name,omitempty"`
}

// ActivityList answers GET /v1/activity.
type ActivityList struct {
	By     ActivityBy `json:"by"`
	Window float64    `json:"window"`
	// Time is where the window ends. It advances every two seconds. By node and backend, it advances every
	// ten seconds for a five-minute window, and every minute for a one-hour window.
	Time time.Time     `json:"time"`
	Rows []ActivityRow `json:"rows"`
	// Notices name the services, environments and groups of the query that are unknown, or that cannot be told from others.
	Notices []QueryNotice `json:"notices,omitempty"`
}

// Overview is one event of GET /v1/activity/stream: all that the overview page
// shows live, aggregated once for all viewers.
type Overview struct {
	// Time is the end of the step that Recent covers: some seconds back, so
	// that what is exported late is in it. It is not the manager's clock.
	Time     time.Time `json:"time"`
	Cluster  Cluster   `json:"cluster"`
	Nodes    []Node    `json:"nodes"`
	Backends []Backend `json:"backends"`
	// Recent is the newest step of the charts, per Step seconds.
	Recent *Activity `json:"recent"`
	// News is that of the Headline, for the same moment as the health of Cluster.
	News []Phrase `json:"news,omitempty"`
	// Remarks are the sentences of the news that no entry of what needs attention has: what the manager cannot see.
	Remarks []Phrase `json:"remarks,omitempty"`
	// HasRevisions is set if any group has a revision.
	HasRevisions bool `json:"has_revisions,omitempty"`
}
