// Package incident follows harm in the traffic from its start to its end. Package notifications decides who hears
// of its incidents.
//
// A Watcher joins three packages, which share the types of package harm:
//
//  1. Package detector finds the causes of harm. screen.go leaves out those that are harmless or usual, and change.go
//     adds the change before them. unreported.go finds gateways that stop reporting, and steady.go asks package
//     fixedrules for steady failures.
//  2. Package episodes makes incidents of those findings. counter.go, tracer.go and tracedcause.go answer what it
//     asks about traffic and traces. read.go, view.go and outages.go give its result to all who show it.
//  3. Package history records starts and ends in the control state. keeper.go drives it, and detail.go adds evidence.
//
// Every manager of a group takes the first two steps. Only the leader takes the last.
package incident
