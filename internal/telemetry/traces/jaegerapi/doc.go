// Package jaegerapi serves Jaeger's HTTP query API: the classic JSON API of Grafana
// and older Jaeger UIs, and api_v3.
//
// It parses parameters, limits concurrency and writes responses. It leaves storage
// and search to a Store, such as that of package traces.
package jaegerapi
