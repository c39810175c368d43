package relay

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/storage/fields"
)

// errRecord marks a damaged record.
var errRecord = errors.New("damaged record")

const offsetParameter = "; clock-offset="

// appendRecord appends the payload of an export: path, content type, encoding,
// revision and node, each with its length as a uvarint, the time of receipt in
// Unix milliseconds as a varint, and the body. A clock offset is a parameter of the
// content type.
func appendRecord(b []byte, e export, node binnacle.NodeID) []byte {
	if e.clockOffset != "" {
		e.contentType += offsetParameter + e.clockOffset
	}
	for _, s := range []string{e.path, e.contentType, e.encoding, e.revision, string(node)} {
		b = binary.AppendUvarint(b, uint64(len(s)))
		b = append(b, s...)
	}
	b = binary.AppendVarint(b, e.received.UnixMilli())
	return append(b, e.body...)
}

// decodeRecord reads what appendRecord wrote. The body shares b's memory.
func decodeRecord(b []byte) (spooled, error) {
	var out spooled
	r := fields.Reader{Rest: b}
	for _, s := range []*string{&out.path, &out.contentType, &out.encoding, &out.revision} {
		*s = string(r.Bytes())
	}
	out.node, out.received = binnacle.NodeID(r.Bytes()), time.UnixMilli(r.Varint())
	if r.Err != nil {
		return spooled{}, fmt.Errorf("%w: %w", errRecord, r.Err)
	}
	out.contentType, out.clockOffset, _ = strings.Cut(out.contentType, offsetParameter)
	out.body = r.Rest
	return out, nil
}

// compressed returns e with its body as gzip, if that makes it smaller.
func compressed(e export) export {
	if e.encoding != "" || len(e.body) < 512 {
		return e
	}
	var buf bytes.Buffer
	zw, _ := gzip.NewWriterLevel(&buf, gzip.BestSpeed) // the level is valid
	if _, err := zw.Write(e.body); err != nil || zw.Close() != nil || buf.Len() >= len(e.body) {
		return e
	}
	e.body, e.encoding = buf.Bytes(), "gzip"
	return e
}
