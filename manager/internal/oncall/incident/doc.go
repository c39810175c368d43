// Package incident finds incidents in the traffic, says what causes them, and keeps their
// history. Package health shows them in the summary, and two alert rules read their gauge.
// ADR 22 explains the method.
//
// A Watcher gets each export as it is counted. rows.go splits it by endpoint, consumer, backend and
// symptom. Every two seconds, the Watcher takes these steps:
//
//  1. judge.go tests each subject against what is usual for it. The tests are in share.go and
//     volume.go, and latency.go says which requests are slow.
//  2. explain.go finds the smallest place that holds the harm behind an alarm. That cause then owns
//     its requests until it is over (cause.go). silence.go does the same for missing requests.
//  3. incident.go joins the causes that belong together, and wording.go writes their sentence.
//     agent.go adds the user agent that their requests share.
//  4. history.go records starts and ends in the control state (archive.go, timeline.go), and detail.go
//     adds their evidence. ADR 24 explains that.
//
// Every manager of a group takes the first three steps. Only the leader takes the last.
package incident
