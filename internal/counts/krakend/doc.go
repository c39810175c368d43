// Package krakend translates the telemetry of a stock KrakenD into what a node would report. It is the only
// place that knows what krakend-otel's stages mean.
//
// KrakenD measures a request in layers: the server, the proxy of its endpoint, each backend, and each call. The
// server reports status 500 for a client that left, and 200 for a response that lacks a part. Only the inner
// layers tell more. counts.go reads their metrics for the store of traffic, and spans.go their spans on arrival.
// Only the spans show that a response lacks a part on purpose, so omissions.go passes that on to the counts.
// hosts.go does the same for the backends of old versions.
//
// Source: krakend-otel 0.14.0, packages lura and http. The module e2e/stockgateway runs that library.
package krakend
