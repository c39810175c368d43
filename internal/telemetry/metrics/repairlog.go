package metrics

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/prometheus/tsdb/wlog"
	"github.com/prometheus/prometheus/util/compression"

	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/storage/recordlog"
)

// repairLogs repairs the TSDB's logs before it starts, and returns the number of
// repaired segments. The TSDB would delete everything after the first damaged
// record. Instead, a damaged segment is quarantined and rewritten with its intact
// records.
//
// A torn last record is normal after a kill, and the TSDB truncates it.
func (s *Store) repairLogs() (repaired int, _ error) {
	wal := filepath.Join(s.opts.Dir, "wal")
	first := 0 // segment after the checkpoint, or of all
	if dir, n, err := wlog.LastCheckpoint(wal); err == nil {
		first = n + 1
		if repaired, err = s.repairLog(dir, -1); err != nil {
			return repaired, fmt.Errorf("read the log %s: %w", dir, err)
		}
	}
	n, err := s.repairLog(wal, first)
	repaired += n
	if err != nil {
		return repaired, fmt.Errorf("read the log %s: %w", wal, err)
	}
	wbl := filepath.Join(s.opts.Dir, "wbl")
	n, err = s.repairLog(wbl, -1)
	repaired += n
	if err != nil {
		return repaired, fmt.Errorf("read the log %s: %w", wbl, err)
	}
	return repaired, nil
}

// maxMissing limits the empty files that are created in place of missing ones.
const maxMissing = 1000

// repairLog repairs one log. Unless first is negative, segments must exist from that
// number on.
func (s *Store) repairLog(dir string, first int) (repaired int, _ error) {
	segments, err := segmentsIn(dir)
	if err != nil || len(segments) == 0 && first <= 0 {
		return 0, err
	}
	last := first
	if len(segments) > 0 {
		last = segments[len(segments)-1]
		if first < 0 || segments[0] < first {
			first = segments[0]
		}
	}
	if last-first > len(segments)+maxMissing {
		return 0, nil // foreign files: the TSDB refuses them, and they are quarantined
	}
	for i := first; i <= last; i++ {
		path := wlog.SegmentName(dir, i)
		if !slices.Contains(segments, i) {
			// The TSDB refuses a gap, but accepts an empty segment.
			if err := os.WriteFile(path, nil, 0o600); err != nil {
				return repaired, err
			}
			s.damaged(path, "", "its samples are missing from queries, unless they are also in a block", errors.New("the file is missing"))
			repaired++
			continue
		}
		found, err := readSegment(path, func(byte, []byte) error { return nil })
		if err != nil {
			return repaired, err
		}
		if found.Places == 0 && (!found.Torn || i == last) {
			continue
		}
		if err := s.repairSegment(path); err != nil {
			return repaired, err
		}
		repaired++
	}
	return repaired, nil
}

// repairSegment rewrites a segment with its intact records.
func (s *Store) repairSegment(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	tmp, err := os.MkdirTemp(s.opts.Dir, "mending-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	// One segment has room for all: records are packed again as they were.
	room := (2*int(info.Size())/recordlog.PageSize + 2) * recordlog.PageSize
	log, err := wlog.NewSize(slog.New(slog.DiscardHandler), nil, tmp, room, compression.Snappy)
	if err != nil {
		return err
	}
	buf := compression.NewSyncDecodeBuffer()
	kept, unreadable := 0, 0
	_, err = readSegment(path, func(tag byte, data []byte) error {
		record, err := compression.Decode([]compression.Type{compression.None, compression.Snappy, compression.Zstd}[tag], data, buf)
		if err != nil {
			unreadable++
			return nil
		}
		kept++
		return log.Log(record)
	})
	if err := errors.Join(err, log.Close()); err != nil {
		return err
	}
	rel, err := filepath.Rel(s.opts.Dir, path)
	if err != nil {
		return err
	}
	aside := filepath.Join(s.opts.Dir, corruptDir, fmt.Sprintf("%s-%d", rel, time.Now().UnixNano()))
	if err := damage.Keep(path, aside); err != nil {
		return err
	}
	if err := damage.Move(wlog.SegmentName(tmp, 0), path); err != nil {
		return err
	}
	s.damaged(path, aside, fmt.Sprintf("the samples of the damaged records are missing from queries, %d records are intact", kept),
		fmt.Errorf("checksums are wrong; %d records could not be unpacked", unreadable))
	return nil
}

// damaged reports a damaged file or folder of the store.
func (s *Store) damaged(path, aside, lost string, err error) {
	rel, relErr := filepath.Rel(s.opts.Dir, path)
	if relErr != nil {
		rel = path
	}
	s.self.quarantined.Inc()
	s.opts.Damaged.Report(s.log, damage.Report{Store: "metrics", File: rel, KeptAt: aside, Lost: lost, Err: err})
}

func readSegment(path string, record func(tag byte, data []byte) error) (recordlog.Damage, error) {
	f, err := os.Open(path)
	if err != nil {
		return recordlog.Damage{}, err
	}
	defer f.Close()
	return recordlog.Read(io.Reader(f), logChunk, record)
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// logChunk is the recordlog.Format of the TSDB's logs; the tag is the compression:
//
//	+-----------------------+-------------+-----------------+------+
//	| compression, position | length:2 BE | CRC-32C:4 BE    | data |
//	| 2 bits, 3 bits        |             | of the data     |      |
//	+-----------------------+-------------+-----------------+------+
//
// Source: Prometheus, tsdb/docs/format/wal.md.
func logChunk(b []byte) (c recordlog.Chunk, ok bool) {
	const header = 7
	if len(b) < header {
		return c, false
	}
	c.Position, c.Tag = recordlog.Position(b[0]&7), b[0]>>3
	c.Size = header + int(binary.BigEndian.Uint16(b[1:]))
	if c.Position < recordlog.Full || c.Position > recordlog.Last || c.Tag > 2 || c.Size > len(b) {
		return c, false
	}
	c.Data = b[header:c.Size]
	return c, crc32.Checksum(c.Data, castagnoli) == binary.BigEndian.Uint32(b[3:])
}

// segmentsIn returns the numbers of the segments in dir, rising. A folder that is
// missing has none.
func segmentsIn(dir string) (numbers []int, _ error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if n, err := strconv.Atoi(e.Name()); err == nil && !e.IsDir() {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers, nil
}
