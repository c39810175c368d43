// Package krakendfile reads KrakenD configurations: it parses and initializes
// them as Lura does, says where in the file each fault is, fills in references
// to a node's environment and files, and keeps apart the keys that belong to one
// node. Every part of Binnacle that judges or changes a configuration reads it
// with this package, so that all say the same of a file. What a configuration
// does is the engine's to say (gateway/engine).
package krakendfile
