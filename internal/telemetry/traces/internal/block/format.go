package block

import (
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"
)

// The format of a block on disk. Numbers are uvarints, and spans are ordered by
// trace:
//
//	+--------+-------+--------+---------+--------------+-----+-----------+--------+
//	| "bst2" | spans | traces | strings | value        | len | raw: ids  | frames |
//	|        |       |        |         | columns      |     |           |        |
//	+--------+-------+--------+---------+--------------+-----+-----------+--------+
//
// IDs are random, so they are stored raw: trace IDs (16 bytes each), span IDs (8
// each), then parent and link IDs. Everything else is in columns. Each is compressed
// separately, so that a search inflates only a few:
//
//	+------+--------+------+--------+---   +---------+---------+---
//	| size | stored | size | stored | …    | frame 0 | frame 1 | …
//	+------+--------+------+--------+---   +---------+---------+---
//
// The first frames are the columns, in the order of the constants below. Then comes
// one frame for each pair of attribute key and type, in the order of colKeys. The
// strings come last, 1,024 per frame: first their lengths, then their bytes. A frame
// is compressed with zstd if that makes it smaller; otherwise stored equals size.
// Frequent strings are repeated in colNames, because most reads need no others.
//
// A span's list of attribute keys and types is its shape, and is stored as one
// number.
const blockMagic = "bst2"

// Columns. The numbers are part of the format.
const (
	colNames     = iota // number, length and bytes of strings that many spans use
	colResources        // service, schema, dropped, shape
	colScopes           // name, version, schema, dropped, shape
	colTraceRows        // spans of each trace
	colStart            // varint: first of a trace against the trace before, others against the first
	colDuration         // varint of end-start, nanoseconds
	colName
	colKind // kind | status<<4, one byte
	colRare // 0, or 1 and flags, state, message, dropped attributes, events, links
	colResource
	colScope
	colParent // 0 none, 1 raw, n+2: the n-th span of the trace
	colShape
	colEvents    // number of events of each span
	colEventTime // varint against the span's start
	colEventName
	colEventRest // dropped, shape
	colLinks     // number of links of each span
	colLinkRest  // state, flags, dropped, shape
	colKeys      // pairs of key and type, one for each value column
	colShapes    // each: number of attributes, then the value column of each
	numCols
)

const (
	parentNone = 0
	parentRaw  = 1
	parentRef  = 2
	// parentScan bounds the search for a parent among the spans of its trace,
	// so that one huge trace does not cost the square of its size.
	parentScan = 64
)

// chunkStrings is the number of strings per frame. A string with at least commonUses
// uses is repeated in colNames.
const (
	chunkStrings = 1024
	commonUses   = 8
)

type colKey struct {
	key uint32
	typ valueType
}

// kindName returns the name of a span kind. Indexes and keys on disk hold these
// names, so they must not change.
func kindName(kind uint8) string {
	if ptrace.SpanKind(kind) == ptrace.SpanKindUnspecified {
		return ""
	}
	return strings.ToLower(ptrace.SpanKind(kind).String())
}
