// Command bench compares a whole binnacle-manager with Prometheus and
// VictoriaMetrics. All run as processes on loopback and get the same payloads. It
// interleaves them and measures their CPU time, so that ratios hold on a shared
// machine.
//
//	bench dashboards
//	               share of a core for paced stock gateways, and what it costs to open
//	               dashboards and to keep them open
//	bench ingest   CPU seconds per million OTLP data points; also of the floor,
//	               the least that any server on net/http and the TSDB takes
//	bench churn    the same when each series is new
//	bench enrolled share of a core and memory for enrolled nodes that poll and send
//	               a real gateway's telemetry over mutual TLS, with an open page
//	bench fleet    memory, CPU, series and disk for the reference fleet, through
//	               restarts and rollouts
//	bench traces   CPU seconds per million spans, beside Jaeger with Badger
//	bench group    the same for three managers in a group, beside a single one
//	bench spans    the same for spans that only an engine keeps
//	bench distant  the rate at which a backlog reaches an engine 100 ms away
//	bench query    range queries over an hour of what senders sent
//	bench rollups  the dashboards' queries over an hour of 1,000 nodes
//	bench interfaces
//	               CPU time and memory of each reading route, view and command on files,
//	               for a small team and for one with ten times as much
//
// It builds nothing itself. `make bench-ingest` builds Binnacle, and the peers from
// the separate module bench/peers. It uses only public protocols; benchmarks of
// single packages are next to their code.
package main
