// Package harm has the types in which the detector tells what it has found, and from which sentences and records
// are made. It keeps no state and does no I/O.
//
// A Symptom is one way in which requests are not served well, and a Subject is a part of the traffic. A Cause is one
// symptom at one subject, and a Finding is how a cause looks at one tick. A Cluster holds the findings of one episode.
//
// The fields with JSON names are stored, and so are all fields of Ratio.
package harm
