// Package incident follows harm in the traffic from its start to its end. Package health shows the incidents in the
// summary, and two alert rules read their gauge.
//
// A Watcher joins three packages, which share the types of package harm:
//
//  1. Package detector finds the causes of harm. screen.go leaves out those that are harmless or usual.
//     unreported.go adds gateways that stop reporting, and burn.go objectives that burn fast.
//  2. incident.go joins the causes that belong together, and episode.go puts them in order. Package wording writes
//     their sentences. change.go adds the change before them, agent.go their user agent, and origin.go where their
//     traces lead. figures.go reads their counts, times and shares from the store, with package failures.
//  3. Package history records starts and ends in the control state, and detail.go adds their evidence. resume.go
//     continues what it has as open.
//
// Every manager of a group takes the first two steps. Only the leader takes the last.
package incident
