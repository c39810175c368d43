// Package block is the storage format of spans: a batch of spans in compressed
// columns, with a summary and an index that let searches skip it.
//
// A [Block] collects spans in memory. [Encode], [Summary] and [NewIndex] turn it
// into bytes; format.go, summary.go and index.go draw their layouts. [Open]
// returns a [Stored] block, which inflates only the columns that a read needs.
// A [Matcher] searches both kinds, and [Assemble] joins a trace's spans.
//
// The package does no I/O. Package traces decides when blocks are written, under
// which keys, and for how long they are kept.
package block
