// Package views shows the rows of package rowstore as series for PromQL.
//
// A Querier returns the gateways' own series as they were sent, and the roll-ups that Rollups defines.
// It also computes sums of rates without making their samples. No sample is stored: each is the last
// checkpoint plus the rows since. Long windows are counted instead, and so reach through the whole history.
// The tests that need a store stand in package rowstore.
package views
