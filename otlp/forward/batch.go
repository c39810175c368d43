package forward

import (
	"bytes"
	"encoding/binary"
	"sync"
	"time"

	"github.com/klauspost/compress/gzip"
)

// An export request is a list of resources and nothing else, so requests are
// joined by appending their bytes, and split between two resources.
//
// The bounds stay well below the default limits of engines, such as 4 MiB for a
// gRPC message and Cortex's burst of 50,000 samples.
const (
	maxBatchBytes = 1 << 20
	maxBatchItems = 10_000
)

// batchSize is the size of a request that is being put together.
type batchSize struct {
	bytes int
	items uint32
}

// grow adds an uncompressed record and reports true, unless the request would get too large. The first one always fits.
func (s *batchSize) grow(r record) bool {
	grown := batchSize{s.bytes + len(r.body), s.items + r.items}
	if s.bytes > 0 && (grown.bytes > maxBatchBytes || grown.items > maxBatchItems) {
		return false
	}
	*s = grown
	return true
}

// firstBatch returns the first uncompressed records that fit into one request.
func firstBatch(records []record) []record {
	var size batchSize
	n := 0
	for n < len(records) && size.grow(records[n]) {
		n++
	}
	return records[:n:n]
}

// packAll makes one compressed request of uncompressed ones.
func packAll(records []record) (packed record) {
	bodies := make([][]byte, len(records))
	for i, r := range records {
		bodies[i] = r.body
		packed.items += r.items
	}
	packed.body = pack(bodies...)
	return packed
}

// halve splits a compressed request in two. It returns nil for one that has a
// single resource or cannot be read.
func halve(s signal, r record) []record {
	body := unpack(r.body)
	var starts []int
	at := 0
	for f := range fieldsOf(body) {
		starts = append(starts, at)
		at += len(f.whole)
	}
	if len(starts) < 2 {
		return nil
	}
	middle := starts[len(starts)/2]
	first := min(uint32(countItems(s, body[:middle])), r.items)
	return []record{{first, pack(body[:middle])}, {r.items - first, pack(body[middle:])}}
}

// A packer has the memory for compressing one request.
type packer struct {
	*gzip.Writer
	out bytes.Buffer
}

var packers = sync.Pool{New: func() any {
	w, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // the level is valid
	return &packer{Writer: w}
}}

// pack compresses a request. The gzip header keeps the time, so that the age of a
// backlog is known after a restart.
func pack(pieces ...[]byte) []byte {
	p := packers.Get().(*packer)
	defer packers.Put(p)
	p.out.Reset()
	p.Reset(&p.out)
	p.ModTime = time.Now()
	for _, b := range pieces {
		_, _ = p.Write(b) // Close returns the error too.
	}
	if err := p.Close(); err != nil {
		panic("BUG: " + err.Error()) // writing to a buffer cannot fail
	}
	return bytes.Clone(p.out.Bytes())
}

// unpack reverses pack. It returns nil for a request that cannot be read.
func unpack(packed []byte) []byte {
	zr, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil
	}
	size := binary.LittleEndian.Uint32(packed[len(packed)-4:]) // A gzip stream ends with it.
	out := bytes.NewBuffer(make([]byte, 0, min(size, maxBatchBytes)))
	if _, err := zr.WriteTo(out); err != nil {
		return nil
	}
	return out.Bytes()
}

// packedAt returns when a request was packed, or now if its header has no
// plausible time, as in queues of the first release.
func packedAt(body []byte) time.Time {
	now := time.Now()
	if zr, err := gzip.NewReader(bytes.NewReader(body)); err == nil && zr.ModTime.Unix() > 0 && zr.ModTime.Before(now) {
		return zr.ModTime
	}
	return now
}
