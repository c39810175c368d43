package replication

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/diskqueue"
)

// page is the answer to one read of a log:
//
//	+---------+------------------+------------+-----------------------------------------------+
//	| last u8 | now, Unix ns i64 | newest u64 | segment u64, offset u64, length u32, frame; … |
//	+---------+------------------+------------+-----------------------------------------------+
type page struct {
	last   bool      // it holds all frames up to now
	now    time.Time // by the clock of the log's manager
	newest uint64    // the id of the log's newest frame, even if that is lost
	frames []placedFrame

	received time.Time // now by the clock of this manager
}

// placedFrame is a frame with the position behind it.
type placedFrame struct {
	frame
	next diskqueue.Position
}

// localTime returns when a frame of the page was written, by this manager's clock.
// Only its age is believed, so the two clocks need not agree.
func (p *page) localTime(f placedFrame) time.Time { return p.received.Add(-max(p.now.Sub(f.time), 0)) }

func beginPage(now time.Time, newest uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte{0}, uint64(now.UnixNano())), newest)
}

func markLast(page []byte) { page[0] = 1 }

func appendToPage(page, frame []byte, next diskqueue.Position) []byte {
	page = binary.BigEndian.AppendUint64(page, next.Segment)
	page = binary.BigEndian.AppendUint64(page, uint64(next.Offset))
	return append(binary.BigEndian.AppendUint32(page, uint32(len(frame))), frame...)
}

func decodePage(b []byte, received time.Time) (page, error) {
	d := decoder{b: b}
	p := page{last: d.fixed(1)[0] != 0, now: time.Unix(0, int64(d.uint64())), newest: d.uint64(), received: received}
	for len(d.b) > 0 {
		next := diskqueue.Position{Segment: d.uint64(), Offset: int64(d.uint64())}
		f, err := decodeFrame(d.bytes())
		if err = errors.Join(d.err, err); err != nil {
			return page{}, err
		}
		p.frames = append(p.frames, placedFrame{f, next})
	}
	return p, d.err
}
