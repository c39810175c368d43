// Package incident finds incidents in the traffic, says what causes them, and keeps their
// history. Package health shows them in the summary, and two alert rules read their gauge.
// ADR 22 explains the method.
//
// A Watcher gets each export as it is counted. rows.go splits it by endpoint, consumer, backend and
// symptom. When each node has reported (round.go), the Watcher takes these steps:
//
//  1. judge.go tests each subject against what is usual for it. The tests are in share.go and
//     volume.go, and latency.go says which requests are slow. recall.go adds the stored history.
//  2. explain.go finds the smallest place that holds the harm behind an alarm. That cause then owns
//     its requests until it is over (cause.go). silence.go does the same for missing requests,
//     and latestart.go for those that never begin. unreported.go finds gateways that stop reporting.
//     pages.go says which causes are critical, and precedent.go which are usual at their time.
//  3. incident.go joins the causes that belong together, episode.go puts them in order, and wording.go
//     writes their sentences. change.go adds the change before them, agent.go their user agent,
//     origin.go where their traces lead, and figures.go their counts.
//  4. history.go records starts and ends in the control state (archive.go, timeline.go), and detail.go
//     adds their evidence. ADR 24 explains that.
//
// Every manager of a group takes the first three steps. Only the leader takes the last.
package incident
