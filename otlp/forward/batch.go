package forward

import (
	"bytes"
	"errors"
	"io"
	"math"
	"sync"
	"time"

	"github.com/klauspost/compress/gzip"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/binnacle-project/binnacle/otlp/wire"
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

// join makes one request of the first n uncompressed records; n is at least 1.
func join(records []record) (batch record, n int) {
	for _, r := range records {
		if n > 0 && (len(batch.body)+len(r.body) > maxBatchBytes || batch.items+r.items > maxBatchItems) {
			break
		}
		batch.items += r.items
		batch.body = append(batch.body, r.body...)
		n++
	}
	return batch, n
}

// halve splits a compressed request in two. It returns nil for one that has a
// single resource or cannot be read.
func halve(s signal, r record) []record {
	zr, err := gzip.NewReader(bytes.NewReader(r.body))
	if err != nil {
		return nil
	}
	body, err := io.ReadAll(zr)
	if err != nil {
		return nil
	}
	var starts []int
	for at := 0; at < len(body); {
		_, _, n := protowire.ConsumeField(body[at:])
		if n < 0 {
			return nil
		}
		starts, at = append(starts, at), at+n
	}
	if len(starts) < 2 {
		return nil
	}
	middle := starts[len(starts)/2]
	first := min(uint32(countItems(s, body[:middle])), r.items)
	return []record{{first, pack(body[:middle])}, {r.items - first, pack(body[middle:])}}
}

// countItems returns the points, spans or log records of a request, 0 if it is malformed.
func countItems(s signal, body []byte) int {
	// The receiver has applied its limits already.
	lim := wire.Limits{Elements: math.MaxInt, Attributes: math.MaxInt, Events: math.MaxInt, Depth: math.MaxInt}
	switch s {
	case metricsSignal:
		if m := new(wire.Metrics); m.Read(body, lim) == nil {
			return m.Points()
		}
	case tracesSignal:
		if t := new(wire.Traces); t.Read(body, lim) == nil {
			return t.Spans()
		}
	case logsSignal:
		var l wire.Logs
		if _, err := l.Decode(body, lim); err == nil {
			return l.Records()
		}
	}
	return 0
}

var packers = sync.Pool{New: func() any {
	w, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // the level is valid
	return w
}}

// pack compresses a request. The gzip header keeps the time, so that the age of a
// backlog is known after a restart.
func pack(b []byte) []byte {
	var out bytes.Buffer
	w := packers.Get().(*gzip.Writer)
	defer packers.Put(w)
	w.Reset(&out)
	w.ModTime = time.Now()
	_, err := w.Write(b)
	if err = errors.Join(err, w.Close()); err != nil {
		panic("BUG: " + err.Error()) // writing to a buffer cannot fail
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
