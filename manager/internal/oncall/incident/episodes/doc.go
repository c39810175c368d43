// Package episodes makes incidents from findings and counted traffic. Its one function, Make, has no clock, lock or
// I/O. It alone sets the starts, the ends and the counts of all harm.
//
// Make takes these steps:
//
//  1. belong.go gives each finding to an episode, by its endpoints and its time. burn.go, silent.go and steady.go do
//     that for error budgets, for gateways that do not report, and for fixed rules.
//     strands.go follows each of the causes that have begun together.
//  2. claim.go gives each harmed request of the counted traffic to at most one episode. measure.go finds the bounds
//     and the counts of each in what it has got, and figures.go applies them.
//  3. split.go begins an episode where the counts show other endpoints, another reason or far more harm. origin.go
//     does so where traces lead elsewhere, and parting.go where some backends recover before the others.
//  4. describe.go writes the sentences, news.go says what people must hear, and make.go sums up each incident.
//
// What Make needs to know next stands in its result: question.go asks for traffic, and evidence.go for traces.
// stored.go continues what a restart has interrupted, and keys.go lets the managers of a group agree on names.
package episodes
