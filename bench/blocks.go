package main

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/prometheus/prometheus/tsdb"
)

// metricsBytes returns the size of a server's TSDB, and that of its blocks once its log has
// become one. A manager's other stores preallocate files whatever the load. Both sizes are 0 for a
// server without a TSDB.
func (s *server) metricsBytes() (store, block int64) {
	dir := filepath.Join(s.dir, "data")
	if s.ours {
		dir = filepath.Join(dir, "metrics")
	}
	if _, err := os.Stat(filepath.Join(dir, "wal")); err != nil {
		return 0, 0
	}
	block, err := blockBytes(dir)
	if err != nil {
		fmt.Printf("%s: the size of its block is unknown: %v\n", s.name, err)
	}
	// The log does not yield the series that a manager has moved to blocks.
	written, _ := filepath.Glob(filepath.Join(dir, "*", "meta.json"))
	for _, meta := range written {
		block += int64(dirBytes(filepath.Dir(meta)))
	}
	// The store of traffic counts with its tables. Its log has up to 4 MiB more.
	tables, _ := filepath.Glob(filepath.Join(dir, "traffic", "*.sst"))
	for _, table := range tables {
		block += int64(dirBytes(table))
	}
	return int64(dirBytes(dir)), block
}

func blockBytes(dir string) (int64, error) {
	out, err := os.MkdirTemp("", "binnacle-bench-block-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(out)
	// FlushWAL writes beside the log, and the server still runs.
	if err := os.CopyFS(filepath.Join(out, "wal"), os.DirFS(filepath.Join(dir, "wal"))); err != nil {
		return 0, err
	}
	db, err := tsdb.OpenDBReadOnly(out, out, slog.New(slog.DiscardHandler))
	if err != nil {
		return 0, err
	}
	defer db.Close()
	block := filepath.Join(out, "block")
	if err := db.FlushWAL(block); err != nil {
		return 0, err
	}
	return int64(dirBytes(block)), nil
}

func dirBytes(dir string) float64 { return float64((&server{dir: dir}).disk()) }
