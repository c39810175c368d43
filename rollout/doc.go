// Package rollout decides which configuration each node should run, and tracks what
// the nodes report. It manages revisions, edits, rollouts, rolling restarts, and each
// node's plan and ledger. Membership, telemetry and the delivery of plans are left to
// other packages. Only the manager imports it.
//
// [Service] is the API (service*.go). It is assembled from these parts:
//
//	store            holds all records in memory; its commit is the only way to write one
//	fleet            knows which groups exist and which nodes are alive
//	revisionStore    validates, stores and reads revisions
//	editor           applies edits to a group's current revision, and reviews the drafts that they carry
//	differ           compares revisions
//	planner          builds each node's plan
//	ledgerKeeper     records what nodes report
//	controller       begins rollouts and advances them, each by its strategy (strategy_*.go)
//	evaluator        runs the gates of rollouts that bake
//	collapseChecker  checks the traffic of rollouts that have no gate
//	bakeNotifier     asks for more frequent roll-ups during a rollout
//	reporter         compares the traffic before and after a rollout
//	repairer         handles nodes that drift from their revision or give it up
//	restorer         takes back the revisions that nodes have served after a restore
//
// Every move of a group's current revision notes the drafts that it leaves out (leftout.go), and every rollout the live
// changes that it undoes (undone.go).
//
// A strategy decides in a pure function. Its decision is durable before any node sees it.
package rollout
