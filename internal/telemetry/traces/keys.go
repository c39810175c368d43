package traces

import (
	"encoding/binary"
	"errors"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"google.golang.org/protobuf/encoding/protowire"
)

// Keys in Pebble begin with the partition, the hour in which the spans arrived. So
// an hour is one key range, and Pebble's files hold whole hours:
//
//	+-----------+------+
//	| partition | kind | …
//	| 4, hours  | 1    |
//	+-----------+------+
//	  'b' seq:4            -> block
//	  's' seq:4            -> summary
//	  'i' page:1 seq:4     -> page of the block's index
//	  'd' seq:4            -> classes of durations, one byte for each row
//	  't' trace hash:8     -> seq:4 seq:4 … (merged by concatenation)
//	  'o' kind service name -> nothing
//	  'm'                  -> earliest and latest start:8 8
//	  'u' seq:4            -> block that waits for the verdict of sampling
//	  'p' seq:4            -> small block that waits for others to be merged with
//
// All numbers are big endian. seq rises with each block; parts and undecided blocks
// have their own counters. They are keyed by their hour too. With a separate key
// range, a file holding both would overlap all hours in between, and compactions
// would rewrite those.
const (
	kindBlock     = 'b'
	kindDurations = 'd'
	kindIndex     = 'i'
	kindBounds    = 'm'
	kindOp        = 'o'
	kindPart      = 'p'
	kindSummary   = 's'
	kindTrace     = 't'
	kindUndecided = 'u'
	kindAfterAll  = 0xff
)

// partition is an hour since 1970.
type partition uint32

func key(p partition, kind byte) []byte {
	return append(binary.BigEndian.AppendUint32(make([]byte, 0, 16), uint32(p)), kind)
}

func seqKey(p partition, kind byte, seq uint32) []byte {
	return binary.BigEndian.AppendUint32(key(p, kind), seq)
}

func indexPrefix(p partition, page byte) []byte { return append(key(p, kindIndex), page) }

func indexKey(p partition, page byte, seq uint32) []byte {
	return binary.BigEndian.AppendUint32(indexPrefix(p, page), seq)
}

func traceKey(p partition, hash uint64) []byte {
	return binary.BigEndian.AppendUint64(key(p, kindTrace), hash)
}

// traceHash shortens a trace ID to eight bytes for the index. Collisions are rare,
// and lookups check the block. The multiplication separates IDs that are random in
// only one half.
func traceHash(id pcommon.TraceID) uint64 {
	return binary.BigEndian.Uint64(id[:8])*0x9e3779b97f4a7c15 ^ binary.BigEndian.Uint64(id[8:])
}

func opsKey(p partition, service string, op Operation) []byte {
	k := key(p, kindOp)
	return append(protowire.AppendString(protowire.AppendString(k, op.Kind), service), op.Name...)
}

var errBadKey = errors.New("key is malformed")

// parseKey splits a key into its partition, kind and rest.
func parseKey(k []byte) (partition, byte, []byte, error) {
	if len(k) < 5 {
		return 0, 0, nil, errBadKey
	}
	return partition(binary.BigEndian.Uint32(k)), k[4], k[5:], nil
}

func parseOp(rest []byte) (service string, op Operation, err error) {
	kind, n := protowire.ConsumeString(rest)
	if n < 0 {
		return "", op, errBadKey
	}
	service, m := protowire.ConsumeString(rest[n:])
	if m < 0 {
		return "", op, errBadKey
	}
	return service, Operation{Name: string(rest[n+m:]), Kind: kind}, nil
}
