// Package detector learns what is usual for the traffic, and finds harm. It knows nothing of incidents and their
// words. ADR 22 explains the method.
//
// A Detector gets each export as it is counted. rows.go splits it by endpoint, consumer, backend and symptom. When
// each node has reported (round.go), a tick takes these steps:
//
//  1. judge.go tests each subject against what is usual for it (profile.go). The tests are in share.go and volume.go,
//     and latency.go says which requests are slow. streak.go finds outages in thin traffic, relapse.go their
//     returns, and recall.go adds the stored history.
//  2. explain.go finds the smallest place that holds the harm behind an alarm. That cause then owns its requests
//     (cause.go) until it is over (recovery.go). silence.go does the same for missing requests, and latestart.go for
//     those that never begin.
//  3. pages.go says which causes are critical, and finding.go describes each of them. precedent.go tells which are
//     usual at their time.
package detector
