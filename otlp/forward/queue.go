package forward

import (
	"encoding/binary"

	"github.com/binnacle-project/binnacle/internal/storage/diskqueue"
)

// record is one request on its way. In the queue it is stored as
//
//	+-----------------------+------+
//	| items u32, big-endian | body |
//	+-----------------------+------+
type record struct {
	items uint32 // data points, spans or log records
	body  []byte // OTLP in protobuf, gzip
}

func (r record) encode() []byte {
	return append(binary.BigEndian.AppendUint32(nil, r.items), r.body...)
}

// decodeRecord returns a record that shares b's memory.
func decodeRecord(b []byte) record {
	if len(b) < 4 {
		return record{}
	}
	return record{binary.BigEndian.Uint32(b), b[4:]}
}

// openQueue opens or makes the queue of one signal, of at most limit bytes.
func openQueue(dir string, limit int64) (*diskqueue.Queue, error) {
	return diskqueue.Open(diskqueue.Options{
		Dir: dir, MaxBytes: limit,
		Format: diskqueue.Format{Suffix: ".queue", Order: binary.BigEndian, Cursor: "position"},
		Items:  func(prefix []byte) int64 { return int64(decodeRecord(prefix).items) },
	})
}
