// Package incident finds incidents in the traffic, says what causes them, and keeps their
// history. Package health shows them in the summary, and two alert rules read their gauge.
//
// Every two seconds, a Watcher takes these steps:
//
//  1. sample.go reads the last 30 s of every endpoint, group, node and backend from memory.
//  2. detector.go compares each with what is usual for it, and raises alarms. The three tests
//     are in failures.go, latency.go and volume.go.
//  3. diagnose.go finds the cause of each alarm. Only this step reads reasons from the
//     metrics store, and only for groups with an alarm; cost.go bounds that.
//  4. merge.go joins the findings that have one cause, and wording.go writes their sentence.
//  5. history.go records starts and ends in the event log.
//
// Every manager of a group takes the first four steps. Only the leader takes the last.
package incident
