// Package increases decides what the points of an export add to the count, and when.
//
// Of is a pure function of a stream's state and a point. A Timeline finds the exports of a process
// that are missing, and a Spreader divides an increase among the steps of its interval. Nothing here reads
// a clock or a disk: package rowstore keeps the state, and stores the results.
package increases
