package pebbledir

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Pebble's own remedy for a damaged table deletes its key range from all tables,
// which can lose hours of data. Instead, we close the store briefly and
// replace the table with its readable keys.

// readTable calls point for each key of a table, in order. It skips everything
// between the first and the last damage. damage describes the damage, and err comes
// from point.
func readTable(fs vfs.FS, path string, o *pebble.Options, point func(pebble.InternalKey, []byte) error) (damage, err error) {
	r, damage := openTable(fs, path, o)
	if damage != nil {
		return damage, nil
	}
	defer r.Close()
	damage, err = readRange(r, nil, nil, point)
	if damage == nil || err != nil {
		return damage, err
	}
	behind, ok := firstAfterDamage(r)
	if !ok {
		return damage, nil
	}
	_, err = readRange(r, behind, nil, point)
	return damage, err
}

func openTable(fs vfs.FS, path string, o *pebble.Options) (*sstable.Reader, error) {
	f, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	readable, err := sstable.NewSimpleReadable(f)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	r, err := sstable.NewReader(context.Background(), readable, o.MakeReaderOptions())
	if err != nil {
		return nil, errors.Join(err, readable.Close())
	}
	return r, nil
}

// readRange reads a range of keys, stopping at the first damage.
func readRange(r *sstable.Reader, from, to []byte, point func(pebble.InternalKey, []byte) error) (damage, err error) {
	it, damage := r.NewIter(sstable.NoTransforms, from, to, sstable.AssertNoBlobHandles)
	if damage != nil {
		return damage, nil
	}
	defer it.Close()
	for kv := it.First(); kv != nil; kv = it.Next() {
		v, _, damage := kv.Value(nil)
		if damage != nil {
			return damage, nil
		}
		if err := point(kv.K, v); err != nil {
			return nil, err
		}
	}
	return it.Error(), nil
}

// firstAfterDamage returns the first key after the last damage.
func firstAfterDamage(r *sstable.Reader) (key []byte, ok bool) {
	it, err := r.NewIter(sstable.NoTransforms, nil, nil, sstable.AssertNoBlobHandles)
	if err != nil {
		return nil, false
	}
	defer it.Close()
	for kv := it.Last(); kv != nil; kv = it.Prev() {
		if _, _, err := kv.Value(nil); err != nil {
			break
		}
		key, ok = append(key[:0], kv.K.UserKey...), true
	}
	return slices.Clone(key), ok
}

// tableOptions are those with which Pebble reads and writes tables.
func (d *Dir) tableOptions() *pebble.Options {
	o := d.options()
	o.EnsureDefaults()
	return o
}

// repairTable rewrites a table with its readable keys, if any. The store must be
// closed.
func (d *Dir) repairTable(path string) (kept int, err error) {
	o := d.tableOptions()
	tmp := path + ".tmp" // which Pebble removes
	f, err := d.o.FS.Create(tmp, vfs.WriteCategoryUnspecified)
	if err != nil {
		return 0, err
	}
	w := sstable.NewRawWriter(objstorageprovider.NewFileWritable(f), o.MakeWriterOptions(0, o.FormatMajorVersion.MaxTableFormat()))
	_, err = readTable(d.o.FS, path, o, func(k pebble.InternalKey, v []byte) error {
		kept++
		return w.Add(k, v, false)
	})
	if err == nil {
		err = copyDeletions(d.o.FS, path, o, w)
	}
	if err := errors.Join(err, w.Close()); err != nil {
		return 0, errors.Join(fmt.Errorf("rewrite %s: %w", path, err), d.o.FS.Remove(tmp))
	}
	return kept, d.o.FS.Rename(tmp, path)
}

// copyDeletions copies a table's range deletions, which are expired data. If they
// are unreadable, retention drops it again.
func copyDeletions(fs vfs.FS, path string, o *pebble.Options, w sstable.RawWriter) error {
	r, err := openTable(fs, path, o)
	if err != nil {
		return nil
	}
	defer r.Close()
	it, err := r.NewRawRangeDelIter(context.Background(), sstable.NoFragmentTransforms, sstable.NoReadEnv)
	if err != nil || it == nil {
		return nil
	}
	defer it.Close()
	for span, err := it.First(); span != nil && err == nil; span, err = it.Next() {
		if err := w.EncodeSpan(*span); err != nil {
			return err
		}
	}
	return nil
}
