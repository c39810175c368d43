// Package health puts into words how the cluster is: the sentence that a person
// reads first, and what needs attention, worst first. It judges what the manager
// knows of nodes, rollouts and the license. It does not judge the traffic, and lists
// the incidents that it is given. That is the one list of what is wrong: the page and the
// command line show it, the history records it, and the built-in alert rules read its gauges.
// Only manager imports it.
package health
