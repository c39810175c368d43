// Package forward sends received telemetry to a remote engine over OTLP, through a
// bounded disk queue for each signal. An outage or a restart delays the data without
// losing it, and never slows ingest. A full queue drops its oldest requests and counts
// them. A backlog is sent in several requests at a time, which keep the order of each series.
//
// The manager makes a Forwarder, adds it to the fan-out behind attribution and
// runs it.
package forward
