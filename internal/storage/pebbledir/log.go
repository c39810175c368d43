package pebbledir

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/binnacle-project/binnacle/internal/storage/recordlog"
)

// repairLogs rewrites each damaged log with its intact records, because Pebble
// refuses to open one. A log that ends within a record counts as damaged only if
// torn is true.
func (d *Dir) repairLogs(torn bool) (repaired int, _ error) {
	names, err := d.o.FS.List(d.o.Dir)
	if err != nil {
		return 0, err
	}
	for _, name := range names {
		number, ok := logNumber(name)
		if !ok {
			continue
		}
		path := filepath.Join(d.o.Dir, name)
		found, err := readLog(d.o.FS, path, number, func([]byte) error { return nil })
		if err != nil {
			return repaired, err
		}
		if found.Places == 0 && (!torn || !found.Torn) {
			continue
		}
		aside, err := d.quarantine(path)
		if err != nil {
			return repaired, err
		}
		kept, err := d.repairLog(path, number)
		if err != nil {
			return repaired, fmt.Errorf("rewrite %s: %w", path, err)
		}
		repaired++
		d.reportDamage(path, aside, fmt.Sprintf("the %s of the damaged records are missing from queries, %d records are intact", d.o.Content, kept), errors.New("checksums are wrong"))
	}
	return repaired, nil
}

func (d *Dir) repairLog(path string, number uint32) (kept int, err error) {
	tmp := path + ".tmp"
	f, err := d.o.FS.Create(tmp, vfs.WriteCategoryUnspecified)
	if err != nil {
		return 0, err
	}
	w := record.NewWriter(f)
	batches := batchSequence{lost: d.o.LostBatches}
	if batches.lost == nil {
		batches.lost = func(_, _ []byte) {}
	}
	found, err := readLog(d.o.FS, path, number, func(b []byte) error {
		kept++
		batches.add(b)
		_, err := w.WriteRecord(b)
		return err
	})
	if err := errors.Join(err, w.Close(), f.Sync(), f.Close()); err != nil {
		return 0, errors.Join(err, d.o.FS.Remove(tmp))
	}
	batches.end(found.Places, found.Torn)
	return kept, d.o.FS.Rename(tmp, path)
}

// logNumber returns the number in the name of a log.
func logNumber(name string) (uint32, bool) {
	digits, ok := strings.CutSuffix(name, ".log")
	n, err := strconv.ParseUint(digits, 10, 32)
	return uint32(n), ok && err == nil
}

func readLog(fs vfs.FS, path string, number uint32, record func([]byte) error) (recordlog.Damage, error) {
	f, err := fs.Open(path)
	if err != nil {
		return recordlog.Damage{}, err
	}
	defer f.Close()
	return recordlog.Read(f, logChunk(number), func(_ byte, b []byte) error { return record(b) })
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// logChunk returns the recordlog.Format of the log with that number. Numbers are
// little endian; kinds 1 to 4 have no log number, 5 to 8 no offset:
//
//	+--------+----------+--------+--------------+----------+------+
//	| CRC: 4 | length:2 | kind:1 | log number:4 | offset:8 | data |
//	+--------+----------+--------+--------------+----------+------+
//
// A recycled log may end with chunks of an older log, which have another number.
//
// Source: Pebble, package record.
func logChunk(number uint32) recordlog.Format {
	return func(b []byte) (c recordlog.Chunk, ok bool) {
		if len(b) < 7 || b[6] < 1 || b[6] > 12 {
			return c, false
		}
		kind := b[6] - 1
		header := [...]int{7, 11, 19}[kind/4]
		c.Position = recordlog.Full + recordlog.Position(kind%4)
		c.Size = header + int(binary.LittleEndian.Uint16(b[4:]))
		if c.Size > len(b) || header > 7 && binary.LittleEndian.Uint32(b[7:]) != number {
			return c, false
		}
		c.Data = b[header:c.Size]
		sum := crc32.Checksum(b[6:c.Size], castagnoli)
		return c, sum>>15|sum<<17+0xa282ead8 == binary.LittleEndian.Uint32(b)
	}
}
