package metrics

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/tsdb"
	"github.com/prometheus/prometheus/tsdb/chunks"
	"github.com/prometheus/prometheus/tsdb/index"
	"github.com/prometheus/prometheus/tsdb/tombstones"

	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/storage/format"
)

// corruptDir is where damaged files go, inside the store's directory. The store
// never deletes them.
const corruptDir = "corrupt"

// blockName is the name of a block's folder, a ULID.
var blockName = regexp.MustCompile(`^[0-7][0-9A-HJKMNP-TV-Z]{25}$`)

// repairFolders repairs blocks before the TSDB starts, because one unreadable block
// keeps it from opening. It rebuilds what it can from a block's index, and
// quarantines a block without one.
func (s *Store) repairFolders() error {
	entries, err := os.ReadDir(s.opts.Dir)
	if err != nil {
		return fmt.Errorf("look for unreadable blocks: %w", err)
	}
	for _, e := range entries {
		if !e.IsDir() || !blockName.MatchString(e.Name()) {
			continue
		}
		dir := filepath.Join(s.opts.Dir, e.Name())
		found := checkBlock(dir)
		if found == nil {
			continue
		}
		if damage.Environmental(found) {
			return fmt.Errorf("open the block %s: %w", dir, found)
		}
		if v := metaVersion(dir); v > 1 {
			return format.Newer("metrics", dir, v, 1)
		}
		aside := filepath.Join(s.opts.Dir, corruptDir, e.Name())
		if err := damage.Keep(dir, aside); err != nil {
			return err
		}
		lost := "nothing is missing, because its contents could be rebuilt"
		if err := errors.Join(repairFiles(dir), checkBlock(dir)); err != nil {
			if damage.Environmental(err) {
				return fmt.Errorf("repair the block %s: %w", dir, err)
			}
			if err := os.RemoveAll(dir); err != nil {
				return fmt.Errorf("move aside the unreadable block %s: %w", dir, err)
			}
			lost = "all samples of that block are missing from queries"
		}
		s.damaged(dir, aside, lost, found)
	}
	return nil
}

// checkBlock opens and closes a block as the TSDB does at its start.
func checkBlock(dir string) error {
	b, err := tsdb.OpenBlock(nil, dir, nil, nil)
	if err != nil {
		return err
	}
	return errors.Join(b.Close())
}

// metaVersion returns the format version that a block says it has, or 0.
func metaVersion(dir string) int {
	var meta struct {
		Version int `json:"version"`
	}
	b, err := os.ReadFile(filepath.Join(dir, "meta.json"))
	if err != nil || json.Unmarshal(b, &meta) != nil {
		return 0
	}
	return meta.Version
}

// repairFiles rebuilds a block's meta.json from its index, and restores the headers of
// its chunk files. It removes damaged tombstones, because the store never deletes
// series.
func repairFiles(dir string) error {
	if err := repairChunkFiles(filepath.Join(dir, "chunks")); err != nil {
		return err
	}
	if _, _, err := tombstones.ReadTombstones(dir); err != nil {
		if err := os.Remove(filepath.Join(dir, tombstones.TombstonesFilename)); err != nil {
			return err
		}
	}
	if metaVersion(dir) == 1 && checkBlock(dir) == nil {
		return nil
	}
	from, to, err := timesOf(filepath.Join(dir, "index"))
	if err != nil {
		return err
	}
	name := filepath.Base(dir)
	meta, err := json.Marshal(map[string]any{
		"version": 1, "ulid": name, "minTime": from, "maxTime": to + 1,
		"compaction": map[string]any{"level": 1, "sources": []string{name}},
	})
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(dir, "meta.json"), meta, 0o600)
}

// timesOf returns the times of the first and the last sample in an index.
func timesOf(path string) (from, to int64, err error) {
	r, err := index.NewFileReader(path, index.DecodePostingsRaw)
	if err != nil {
		return 0, 0, err
	}
	defer r.Close()
	series := r.PostingsForAllLabelValues(context.Background(), nameLabel)
	from, to = math.MaxInt64, math.MinInt64
	var builder labels.ScratchBuilder
	var chks []chunks.Meta
	for series.Next() {
		if r.Series(series.At(), &builder, &chks) != nil {
			continue
		}
		for _, c := range chks {
			from, to = min(from, c.MinTime), max(to, c.MaxTime)
		}
	}
	if from > to {
		return 0, 0, errors.Join(errors.New("the index has no series"), series.Err())
	}
	return from, to, nil
}

// repairChunkFiles restores the header of each chunk file. It creates an empty file
// for each missing one, because chunks are addressed by file number.
func repairChunkFiles(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	last := 0
	for _, e := range entries {
		if n, err := strconv.Atoi(e.Name()); err == nil {
			last = max(last, n)
		}
	}
	if last > len(entries)+maxMissing {
		return fmt.Errorf("%s has a file %d", dir, last)
	}
	head := make([]byte, chunks.SegmentHeaderSize)
	binary.BigEndian.PutUint32(head, chunks.MagicChunks)
	head[chunks.MagicChunksSize] = 1 // version
	for n := 1; n <= last; n++ {
		if err := repairHeader(filepath.Join(dir, fmt.Sprintf("%06d", n)), head); err != nil {
			return err
		}
	}
	return nil
}

// repairHeader replaces the file at path by one that begins with head, unless it does.
func repairHeader(path string, head []byte) (err error) {
	old, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return atomicfile.Write(path, head, 0o600)
	} else if err != nil {
		return err
	}
	defer old.Close()
	is := make([]byte, len(head))
	if _, err := io.ReadFull(old, is); err == nil && string(is) == string(head) {
		return nil
	}
	tmp, err := os.Create(path + ".tmp")
	if err != nil {
		return err
	}
	_, err = tmp.Write(head)
	if err == nil {
		_, err = io.Copy(tmp, old)
	}
	if err := errors.Join(err, tmp.Sync(), tmp.Close()); err != nil {
		return errors.Join(err, os.Remove(path+".tmp"))
	}
	return atomicfile.Rename(path+".tmp", path)
}

// suspects lists what to quarantine, step by step, if the TSDB still does not open
// after repairs. The head's chunks go first, because the log has their samples too.
var suspects = [][]string{nil, {"chunks_head"}, {"wal", "wbl"}}

// quarantine moves parts of the store to corruptDir and returns how many there
// were.
func (s *Store) quarantine(parts []string, cause error) (moved int, _ error) {
	for _, part := range parts {
		from := filepath.Join(s.opts.Dir, part)
		if _, err := os.Stat(from); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		to := filepath.Join(s.opts.Dir, corruptDir, fmt.Sprintf("%s-%d", part, time.Now().UnixNano()))
		if err := damage.Move(from, to); err != nil {
			return moved, err
		}
		moved++
		s.damaged(from, to, "samples of the last hours may be missing from queries", cause)
	}
	return moved, nil
}
