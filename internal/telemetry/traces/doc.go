// Package traces stores spans and answers Jaeger's query API from them. It collects
// spans for half a second and writes them to Pebble as one compressed block, with
// small indexes. Retention drops whole hours. An acknowledged span is durable within
// one second. DESIGN.md has a map of the files.
//
// It leaves receiving, attribution and authorization to others. The manager
// imports it, feeds it from package otlp and mounts Handler.
package traces
