// Package gate judges a canary against its control, from counts of requests, errors,
// client errors and slow answers. It reads no telemetry and no clock, so a verdict
// can be recomputed from its evidence. DESIGN.md has the statistics.
//
// A gate fails if any comparison finds the canary worse. It passes if enough
// requests show that the canary is not much worse. Otherwise it is inconclusive.
// Failing and passing are separate tests:
//
//   - A comparison fails at any look if its e-value exceeds 1/alpha (sequential.go).
//     The errors of all traffic also face an exact test at each milestone
//     (exact.go). The alphas add up to 0.01, which bounds false failures under
//     usual conditions. If both cohorts rise to an unusual error rate, the bound
//     is maxCeiling times that. Without history, it is always 0.01.
//   - A pass needs enough requests, and an upper bound on the difference below a
//     margin. A canary that is worse by the margin passes 2.5 % of looks, at any
//     volume of traffic.
//
// A look is one interim analysis, as in sequential testing. In exported names,
// a side is a cohort and a spell is a window of time.
package gate
