// Package traffic has the times, values and encodings that the parts of the store of traffic share.
// That store keeps the requests and backend calls of all gateways, and has three parts:
//
//   - Package increases turns the points of exports into increases.
//   - Package rowstore keeps them as rows in tiers of time, and adds them up.
//   - Package views shows the rows as series.
//
// DESIGN.md follows three exports through all of them. Package metrics reads OTLP for the store, and
// keeps all other metrics in the TSDB.
package traffic
