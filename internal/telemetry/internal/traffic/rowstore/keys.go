package rowstore

import (
	"cmp"
	"encoding/binary"
	"math"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// A tier is a length of time that one block covers. Only blocks of minutes have rows of several times.
type tier uint8

const (
	minutes tier = iota
	FiveMinutes
	hours
	days
	numTiers
)

// Lengths has the length of a period of each tier.
var Lengths = [numTiers]int64{traffic.Minute, 5 * traffic.Minute, traffic.Hour, traffic.Day}

// A period is the time of one block.
type period struct {
	tier  tier
	start int64
}

func (p period) end() int64 { return p.start + Lengths[p.tier] }

// A blockKind says which rows and dimensions a block has.
type blockKind uint8

const (
	full       blockKind = iota
	byEndpoint           // a pre-aggregate: counted rows, with aggregates for processes
	byNode               // a pre-aggregate: counted rows, with attribute sets that have no endpoint
	fresh                // of minutes: single exports that wait to be compacted
	checkpoint           // of days: the value of each stream at the end
)

// Blocks are cut by process and by route, so that a narrow query decodes few rows.
const (
	ProcessesPerBand = 32
	routeShards      = 16
	// commonShard has the heartbeats, and all rows of blocks that are not cut by route.
	commonShard = routeShards
	allShards   = 1<<(commonShard+1) - 1
)

func bandOf(process uint32) uint32 { return process / ProcessesPerBand }

// A family is the hash of a metric's name.
type family uint32

func familyOf(name string) family { return family(xxhash.Sum64String(name)) }

// The first byte of each key. DESIGN.md has the rest.
const (
	keyRollupCheckpoint = 'a'
	keyBlock            = 'b'
	keyDirty            = 'd'
	keyExemplar         = 'e'
	keyFollower         = 'f'
	keyPending          = 'g'
	keyLoss             = 'l'
	keyMeta             = 'm'
	keyAbsences         = 'n'
	keyProcess          = 'p'
	keyMerges           = 'r'
	keyAttrSet          = 's'
	keyCutovers         = 'w'
)

var bigEndian = binary.BigEndian

// A piece is the part of a period's rows that is in one block.
type piece struct {
	family family
	band   uint32
	shard  uint8
}

type blockKey struct {
	period
	kind blockKind
	piece
	// serial tells apart the blocks of one minute, which are never rewritten.
	serial uint64
}

func (k blockKey) bytes() []byte { return k.appendTo(make([]byte, 0, blockKeyLength)) }

func (k blockKey) appendTo(b []byte) []byte {
	b = append(b, keyBlock, byte(k.tier), byte(k.kind))
	b = bigEndian.AppendUint32(b, uint32(min(max(k.start/traffic.Minute, 0), math.MaxUint32)))
	b = bigEndian.AppendUint32(bigEndian.AppendUint32(b, uint32(k.family)), k.band)
	return bigEndian.AppendUint64(append(b, k.shard), k.serial)
}

const blockKeyLength, dirtyKeyLength, numberedKeyLength = 24, 10, 5

func parseBlockKey(b []byte) (k blockKey, ok bool) {
	if len(b) != blockKeyLength || b[0] != keyBlock {
		return k, false
	}
	return blockKey{
		period{tier(b[1]), int64(bigEndian.Uint32(b[3:])) * traffic.Minute}, blockKind(b[2]),
		piece{family(bigEndian.Uint32(b[7:])), bigEndian.Uint32(b[11:]), b[15]}, bigEndian.Uint64(b[16:]),
	}, true
}

// firstKey returns the key before all blocks from start on.
func firstKey(t tier, c blockKind, start int64) []byte {
	return blockKey{period: period{t, start}, kind: c}.bytes()
}

func dirtyKey(p period) []byte {
	return bigEndian.AppendUint64([]byte{keyDirty, byte(p.tier)}, uint64(p.start))
}

func numberedKey(kind byte, id uint32) []byte { return bigEndian.AppendUint32([]byte{kind}, id) }

// eachKey calls f for the keys from lower up to upper.
func eachKey(from pebble.Reader, lower, upper []byte, f func(key, value []byte) error) error {
	it, err := from.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		return err
	}
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		var stored []byte
		if stored, err = it.ValueAndErr(); err == nil {
			err = f(it.Key(), stored)
		}
	}
	return cmp.Or(it.Close(), err)
}

// A batch collects changes. Pebble fails them only in indexed batches, which these are not.
type batch struct{ *pebble.Batch }

func (db *DB) newBatch() batch { return batch{db.pebble.NewBatch()} }

func (b batch) set(key, value []byte)           { _ = b.Set(key, value, nil) }
func (b batch) delete(key []byte)               { _ = b.Delete(key, nil) }
func (b batch) deleteRange(lower, upper []byte) { _ = b.DeleteRange(lower, upper, nil) }
