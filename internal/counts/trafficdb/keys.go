package trafficdb

import (
	"cmp"
	"encoding/binary"
	"math"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"
)

// Times are Unix milliseconds.
const (
	second int64 = 1000
	minute       = 60 * second
	hour         = 60 * minute
	day          = 24 * hour

	// step is the resolution of counts.
	step = 10 * second
	// slack is how long after the end of a step an export still closes it. Nodes export on the
	// clock's marks, and their timers are never early.
	slack int64 = 100
)

func floor(t, unit int64) int64 { return t - (t%unit+unit)%unit }
func ceil(t, unit int64) int64  { return floor(t+unit-1, unit) }

// startOf returns the start of the period of a length in which a row of time at counts.
func startOf(at, length int64) int64 { return floor(at-slack-1, length) }

// A tier is a length of time that one block covers. Only blocks of minutes have rows of several times.
type tier uint8

const (
	minutes tier = iota
	fiveMinutes
	hours
	days
	numTiers
)

var lengths = [numTiers]int64{minute, 5 * minute, hour, day}

// A period is the time of one block.
type period struct {
	tier  tier
	start int64
}

func (p period) end() int64 { return p.start + lengths[p.tier] }

// A cube is a choice of rows and dimensions.
type cube uint8

const (
	full       cube = iota
	byEndpoint      // counted rows, with cohorts for processes
	byNode          // counted rows, with shapes that have no endpoint
	fresh           // of minutes: single exports that wait to be folded
	totals          // of days: the value of each stream at the end
)

// Blocks are cut by process and by route, so that a narrow query decodes few rows.
const (
	processesPerBand = 32
	routeShards      = 16
	// commonShard has the marks, and all rows of blocks that are not cut by route.
	commonShard = routeShards
	allShards   = 1<<(commonShard+1) - 1
)

func bandOf(process uint32) uint32 { return process / processesPerBand }

// A family is the hash of a metric's name.
type family uint32

func familyOf(name string) family { return family(xxhash.Sum64String(name)) }

// The first byte of each key. DESIGN.md has the rest.
const (
	keyRollupTotals = 'a'
	keyBlock        = 'b'
	keyDirty        = 'd'
	keyExemplar     = 'e'
	keyFollower     = 'f'
	keyGap          = 'g'
	keyMeta         = 'm'
	keyProcess      = 'p'
	keyShape        = 's'
	keySeams        = 'w'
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
	cube cube
	piece
	// serial tells apart the blocks of one minute, which are never rewritten.
	serial uint64
}

func (k blockKey) bytes() []byte { return k.appendTo(make([]byte, 0, blockKeyLength)) }

func (k blockKey) appendTo(b []byte) []byte {
	b = append(b, keyBlock, byte(k.tier), byte(k.cube))
	b = bigEndian.AppendUint32(b, uint32(min(max(k.start/minute, 0), math.MaxUint32)))
	b = bigEndian.AppendUint32(bigEndian.AppendUint32(b, uint32(k.family)), k.band)
	return bigEndian.AppendUint64(append(b, k.shard), k.serial)
}

const blockKeyLength = 24

func parseBlockKey(b []byte) (k blockKey, ok bool) {
	if len(b) != blockKeyLength || b[0] != keyBlock {
		return k, false
	}
	return blockKey{
		period{tier(b[1]), int64(bigEndian.Uint32(b[3:])) * minute}, cube(b[2]),
		piece{family(bigEndian.Uint32(b[7:])), bigEndian.Uint32(b[11:]), b[15]}, bigEndian.Uint64(b[16:]),
	}, true
}

// firstKey returns the key before all blocks from start on.
func firstKey(t tier, c cube, start int64) []byte {
	return blockKey{period: period{t, start}, cube: c}.bytes()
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

func (db *DB) newBatch() batch {
	if db.volatile() {
		return batch{new(pebble.Batch)}
	}
	return batch{db.pebble.NewBatch()}
}

func (b batch) set(key, value []byte)           { _ = b.Set(key, value, nil) }
func (b batch) delete(key []byte)               { _ = b.Delete(key, nil) }
func (b batch) deleteRange(lower, upper []byte) { _ = b.DeleteRange(lower, upper, nil) }
