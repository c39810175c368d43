// Package agent is the parent process of a node in a cluster. It owns everything that
// must outlive a worker: the listening sockets, the identity, the lease, the plan, the
// last good configurations and the telemetry relay. Without a manager it goes on from
// its disk, because no state of the manager may stop traffic.
//
// One goroutine, the supervisor, owns the worker and the ledger. The other parts run
// beside it and hand over only their newest value. The files, by job:
//
//   - assembly: agent, options, status
//   - membership: enroll, identity, lease, gossip, address
//   - talking to managers: poll, longpoll, report, selftelemetry, diagnostics
//   - choosing a manager: managers, link, scout
//   - starting from a peer: bootstrap (the new node), peer (the one that serves it)
//   - supervising: supervisor, config, boot, apply, replace, crash, probe, orders, upgrade
//   - running without an order: fallback, unavailable, missing
//   - starting processes: runner, workerrunner, programrunner, launcher, leftbehind
//   - protecting the machine: permissions, redactor
//   - on disk: state, ledger
//   - pure decisions: decide
//
// The data path is gateway/worker, and gateway/control is the protocol to it.
package agent
