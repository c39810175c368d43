// Package relay carries telemetry from a node's worker to the manager. It accepts OTLP
// on loopback, answers at once, and forwards it under the node's certificate. During an
// outage it keeps exports in a bounded spool on disk, and sends them in order
// afterwards. Bodies are never decoded.
package relay
