// Package rowstore keeps the increases of gateways as rows, on Pebble and in tiers of time.
//
// A Writer stores one export, as package increases decides. DB.Maintain downsamples and expires.
// DB.Sum answers counts for package tally, a Follower gets each increase as it arrives, and a Reader
// gives package views the rows. ../DESIGN.md has the format and its reasons.
package rowstore
