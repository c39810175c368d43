package block

import (
	"encoding/binary"
	"math"

	"github.com/binnacle-project/binnacle/internal/storage/fields"
)

// A summary lets a search rule out a block without reading it:
//
//	summary = minStart:8 maxStart:8 (big endian) spans:uvarint complete:byte
//	          operations:uvarint (service:string name:string kind:byte
//	          minDuration:uvarint maxDuration:uvarint)…
//
// Times are Unix nanoseconds, durations nanoseconds.
type summary struct {
	minStart, maxStart uint64
	spans              uint64
	// complete is false if the block has more than maxSummaryOps operations. ops is
	// then empty.
	complete bool
	ops      []opSummary
}

type opSummary struct {
	service, name string
	kind          uint8
	opStat
}

// maxSummaryOps limits the size of a summary. If a sender puts IDs into span names,
// its blocks match any name instead.
const maxSummaryOps = 512

// Summary returns the encoded summary of a block.
func Summary(b *Block) []byte {
	s := summarize(b)
	return s.encode()
}

func summarize(b *Block) summary {
	s := summary{minStart: b.minStart, maxStart: b.maxStart, spans: uint64(len(b.spans)), complete: len(b.ops) <= maxSummaryOps}
	if !s.complete {
		return s
	}
	for k, st := range b.ops {
		s.ops = append(s.ops, opSummary{b.strs.list[k.service], b.strs.list[k.name], k.kind, st})
	}
	return s
}

func (s *summary) encode() []byte {
	out := binary.BigEndian.AppendUint64(nil, s.minStart)
	out = binary.BigEndian.AppendUint64(out, s.maxStart)
	out = binary.AppendUvarint(out, s.spans)
	if s.complete {
		out = append(out, 1)
	} else {
		out = append(out, 0)
	}
	out = binary.AppendUvarint(out, uint64(len(s.ops)))
	for _, op := range s.ops {
		out = appendString(appendString(out, op.service), op.name)
		out = append(out, op.kind)
		out = binary.AppendUvarint(out, op.minDuration)
		out = binary.AppendUvarint(out, op.maxDuration)
	}
	return out
}

// SummaryTimes returns the earliest and latest span start of an encoded summary.
func SummaryTimes(b []byte) (minStart, maxStart uint64) {
	if len(b) < 16 {
		return 0, math.MaxUint64 // malformed; Matcher.Candidates will report it
	}
	return binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])
}

// summaryReader reads an encoded summary in place.
type summaryReader struct {
	spans    int
	complete bool
	left     int // operations
	r        fields.Reader

	// The current operation.
	service, name []byte
	kind          byte
	op            opStat
}

func readSummary(b []byte) summaryReader {
	s := summaryReader{r: fields.Reader{Rest: b}}
	s.r.Next(16)
	s.spans = int(min(s.r.Uvarint(), maxPacked))
	s.complete = s.r.Byte() == 1
	s.left = s.r.Count(5)
	return s
}

// next reads the next operation and reports whether there is one.
func (s *summaryReader) next() bool {
	if s.left == 0 {
		return false
	}
	s.left--
	s.service, s.name, s.kind = s.r.Bytes(), s.r.Bytes(), s.r.Byte()
	s.op.minDuration, s.op.maxDuration = s.r.Uvarint(), s.r.Uvarint()
	return s.r.Err == nil
}
