// Package history keeps the record of incidents in the control state. ADR 24 explains the design.
//
// A Record is an incident with all that a manager needs to continue it (record.go), and with its episodes (story.go).
// strands.go tells apart the causes that have begun together.
// history.go decides when a record is written, and tells the event log. archive.go stores records, timelines and
// evidence, and keeps a copy of the records in memory. lines.go makes records of alerts and of the summary's other lines.
package history
