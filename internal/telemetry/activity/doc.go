// Package activity keeps live aggregates of the fleet's work: requests, errors and latency per node,
// backend, node and backend, endpoint, revision, group and for the cluster, over sliding windows of
// 30 s, 1 min, 5 min and 1 h. A page or an API call reads memory, and never runs a query.
//
// It follows the store of traffic, which turns cumulative points into increases and counts each once.
// The windows hold the store's own steps, and end where it ends recent ranges, so they equal its
// answers. docs/adr/018 says why they are not queries.
// At the start it refills the windows from there. The store also keeps its running totals.
//
// The roll-ups are views of that store. For a remote engine, this package writes them as series (writer.go).
//
// Package otlp authenticates senders, telemetry/metrics stores their metrics, and rollout judges the numbers.
package activity
