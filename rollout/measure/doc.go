// Package measure reads the traffic of cohorts from telemetry. It holds all the PromQL
// of rollouts: the evidence for gates, the figures of reports, and the traffic shown
// beside a diff.
//
// Package gate does the statistics. Package rollout chooses the cohorts and acts on
// the verdicts.
package measure
