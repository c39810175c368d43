// Package remote keeps telemetry in engines outside the manager, and reads it
// back as if it were here. It is no distributed store: it speaks OTLP to write,
// and the HTTP APIs of Prometheus, Jaeger and Tempo to read.
//
// Writer and Rollups send the series of the embedded store under their names
// there. Metrics and Traces answer each query from the embedded store as far as
// its window reaches, and from the engine beyond.
//
// The queue on disk is left to otlp/forward. Only package manager imports this one.
package remote
