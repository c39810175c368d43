package pebbledir

import (
	"context"
	"errors"
	"log/slog"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Create makes a database in a new folder, from the keys that each gives to set in ascending order.
// It writes them to one table outside of Pebble, for which a full disk is an error like any other.
// The caller removes the folder after an error.
func Create(fs vfs.FS, dir string, tuning *pebble.Options, each func(set func(key, value []byte) error) error) error {
	tuning.FS = fs
	tuning.FormatMajorVersion = pebbleFormat
	tuning.DisableAutomaticCompactions = true
	tuning.DisableTableStats = true
	tuning.Experimental.CompactionScheduler = NewScheduler()
	fence := NewFence(tuning, slog.New(slog.DiscardHandler))
	tuning.EnsureDefaults()
	if err := fs.MkdirAll(dir, 0o700); err != nil {
		return err
	}

	path := fs.PathJoin(dir, "table")
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	table := sstable.NewWriter(objstorageprovider.NewFileWritable(f), tuning.MakeWriterOptions(0, pebbleFormat.MaxTableFormat()))
	if err := errors.Join(each(table.Set), table.Close()); err != nil {
		return err
	}

	db, err := pebble.Open(dir, tuning)
	if err != nil {
		return err
	}
	return errors.Join(db.Ingest(context.Background(), []string{path}), db.Close(), fence.Err())
}
