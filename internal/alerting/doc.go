// Package alerting has the situations of a cluster that somebody should hear of:
// one table of rules, and the files made from it for Prometheus and its relatives
// and for Grafana. `make reference` writes them to packaging/alerts. Below it,
// package evaluator runs the rules inside the manager and package notify delivers the alerts.
package alerting
