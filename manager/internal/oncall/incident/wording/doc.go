// Package wording puts harm into words and links. It keeps no state and does no I/O.
//
// Describe makes the Parts of a brief from findings, and Names.DescribeFailures does that for the failures which a
// fixed rule has found. A record stores the parts, and makes its brief from them and its present counts.
package wording
