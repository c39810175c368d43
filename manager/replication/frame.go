package replication

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/binnacle-project/binnacle"
)

// frame is one record of a log. It has the same bytes on disk and on the wire:
//
//	+--------+--------------+-------------------+------------------------+
//	| id u64 | previous u64 | time, Unix ns i64 | zstd(entry, entry, …)  |
//	+--------+--------------+-------------------+------------------------+
//	entry
//	+---------+------------+--------------+---------+------+-------+---------+------+
//	| kind u8 | managed u8 | revision u64 | cluster | node | group | address | body |
//	+---------+------------+--------------+---------+------+-------+---------+------+
//
// Numbers are big-endian. The last five fields each begin with their length, u32.
type frame struct {
	// id rises from frame to frame. A reader that has not seen previous has missed
	// something.
	id, previous uint64
	time         time.Time // by the clock of the manager that wrote it
	packed       []byte
}

// entry is one batch with its sender.
type entry struct {
	kind   kind
	origin binnacle.Origin
	body   []byte
}

// kind says what the body of an entry is. Kinds are stored: append only. Readers
// skip those that they do not know.
type kind byte

const (
	kindMetrics     kind = 1 + iota // an OTLP request, after attribution
	kindTraces                      // likewise; it lacks the spans if no manager stores them
	kindScrape                      // a scrape as JSON
	kindUsage                       // a usage.Report
	kindVerdicts                    // a usage.Report of objectives
	kindClockOffset                 // the Origin.ClockOffset of the next entry, in ns as a u64
)

// encoder appends the body of an entry.
type encoder func([]byte) ([]byte, error)

const (
	frameHeaderBytes = 24
	// maxFrameBytes bounds a frame, packed or not. The receivers decode no request of
	// half that size.
	maxFrameBytes = 512 << 20
)

func newPacker() *zstd.Encoder {
	e, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1)) // the options are valid
	return e
}

func newUnpacker() *zstd.Decoder {
	d, _ := zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxFrameBytes), zstd.WithDecoderConcurrency(1)) // the options are valid
	return d
}

func encodeFrame(packer *zstd.Encoder, id, previous uint64, at time.Time, entries []byte) []byte {
	b := make([]byte, 0, frameHeaderBytes+len(entries)/8)
	for _, n := range []uint64{id, previous, uint64(at.UnixNano())} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return packer.EncodeAll(entries, b)
}

// decodeFrame returns a frame that shares b's memory.
func decodeFrame(b []byte) (frame, error) {
	d := decoder{b: b}
	f := frame{id: d.uint64(), previous: d.uint64(), time: time.Unix(0, int64(d.uint64()))}
	f.packed = d.b
	return f, d.err
}

// appendEntry leaves b as it was after an error.
func appendEntry(b []byte, k kind, o binnacle.Origin, body encoder) ([]byte, error) {
	out := b
	if o.StatesClockOffset || o.ClockOffset != 0 {
		out, _ = appendEntry(out, kindClockOffset, binnacle.Origin{}, func(b []byte) ([]byte, error) { // It never fails.
			return binary.BigEndian.AppendUint64(b, uint64(o.ClockOffset)), nil
		})
	}
	out = append(out, byte(k), 0)
	if o.Managed {
		out[len(out)-1] = 1
	}
	out = binary.BigEndian.AppendUint64(out, uint64(o.Revision))
	address, _ := o.Peer.MarshalBinary() // it never fails
	for _, s := range []string{string(o.Cluster), string(o.Node), string(o.Group), string(address)} {
		out = append(binary.BigEndian.AppendUint32(out, uint32(len(s))), s...)
	}
	at := len(out)
	out, err := body(append(out, 0, 0, 0, 0))
	if err != nil {
		return b, err
	}
	binary.BigEndian.PutUint32(out[at:], uint32(len(out)-at-4))
	return out, nil
}

// decodeEntries returns entries whose bodies share b's memory.
func decodeEntries(b []byte) ([]entry, error) {
	var entries []entry
	var offset time.Duration
	var isStated bool
	for d := (decoder{b: b}); len(d.b) > 0; {
		head := d.fixed(2)
		e := entry{kind: kind(head[0]), origin: binnacle.Origin{
			Managed: head[1] != 0, Revision: binnacle.Revision(d.uint64()),
			Cluster: binnacle.ClusterID(d.bytes()), Node: binnacle.NodeID(d.bytes()), Group: binnacle.Group(d.bytes()),
		}}
		err := e.origin.Peer.UnmarshalBinary(d.bytes())
		e.body = d.bytes()
		if err = errors.Join(d.err, err); err != nil {
			return nil, fmt.Errorf("entry %d: %w", len(entries), err)
		}
		if e.kind == kindClockOffset {
			offset = time.Duration((&decoder{b: e.body}).uint64())
			isStated = true
			continue
		}
		e.origin.ClockOffset = offset
		e.origin.StatesClockOffset = isStated
		offset = 0
		isStated = false
		entries = append(entries, e)
	}
	return entries, nil
}

var errCutOff = errors.New("the data is truncated")

// decoder reads fields. After an error all further ones are zero.
type decoder struct {
	b   []byte
	err error
}

func (d *decoder) take(n uint64) []byte {
	if n > uint64(len(d.b)) {
		d.b, d.err = nil, errCutOff
		return nil
	}
	field := d.b[:n]
	d.b = d.b[n:]
	return field
}

func (d *decoder) fixed(n uint64) []byte {
	if field := d.take(n); field != nil {
		return field
	}
	return make([]byte, n)
}

func (d *decoder) uint64() uint64 { return binary.BigEndian.Uint64(d.fixed(8)) }
func (d *decoder) bytes() []byte  { return d.take(uint64(binary.BigEndian.Uint32(d.fixed(4)))) }
