// Package wording puts harm into words and links. It keeps no state and does no I/O.
//
// Describe makes the Parts of a sentence from findings, and Names.DescribeFailures does that for the failures which a
// fixed rule has found. A record stores the parts, so that it can put the sentence into the past when it ends.
package wording
