package metrics

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb"
	"github.com/prometheus/prometheus/tsdb/chunks"
	"github.com/prometheus/prometheus/tsdb/index"
)

// sieve is a view of a block that hides and counts its unreadable series and chunks.
// It is not safe for concurrent use.
type sieve struct {
	tsdb.BlockReader
	series, chunks int   // that cannot be read
	err            error // the first reason
}

func (v *sieve) lost(n *int, err error) {
	*n++
	if v.err == nil {
		v.err = err
	}
}

// Index implements tsdb.BlockReader.
func (v *sieve) Index() (tsdb.IndexReader, error) {
	ir, err := v.BlockReader.Index()
	if err != nil {
		return nil, err
	}
	cr, err := v.Chunks()
	if err != nil {
		return nil, errors.Join(err, ir.Close())
	}
	return &sieveIndex{ir, cr, v}, nil
}

type sieveIndex struct {
	tsdb.IndexReader
	chunks tsdb.ChunkReader
	v      *sieve
}

// Postings implements tsdb.IndexReader. If the list of all series is damaged, it
// collects them by metric name.
func (i *sieveIndex) Postings(ctx context.Context, name string, values ...string) (index.Postings, error) {
	p, err := i.IndexReader.Postings(ctx, name, values...)
	if all, _ := index.AllPostingsKey(); err != nil && name == all {
		i.v.err = errors.Join(i.v.err, err)
		return i.PostingsForAllLabelValues(ctx, nameLabel), nil
	}
	return p, err
}

// Series implements tsdb.IndexReader.
func (i *sieveIndex) Series(ref storage.SeriesRef, b *labels.ScratchBuilder, chks *[]chunks.Meta) error {
	err := i.IndexReader.Series(ref, b, chks)
	if errors.Is(err, storage.ErrNotFound) {
		return err
	} else if err != nil {
		i.v.lost(&i.v.series, err)
		return storage.ErrNotFound // which readers pass over
	}
	*chks = slices.DeleteFunc(*chks, func(m chunks.Meta) bool {
		_, _, err := i.chunks.ChunkOrIterable(m)
		if err != nil {
			i.v.lost(&i.v.chunks, err)
		}
		return err != nil
	})
	return nil
}

// Close implements tsdb.IndexReader.
func (i *sieveIndex) Close() error { return errors.Join(i.IndexReader.Close(), i.chunks.Close()) }

// restAfter is how many series inspect reads before it rests for as long as that took.
const restAfter = 1000

// inspect reads all series, chunks and postings of a block. damage is the first read
// error, if any. err means that the inspection was cut short.
func inspect(ctx context.Context, b tsdb.BlockReader) (damage, err error) {
	v := &sieve{BlockReader: b}
	ir, err := v.Index()
	if err != nil {
		return nil, err // the block was closed meanwhile
	}
	defer ir.Close()
	name, value := index.AllPostingsKey()
	all, err := ir.Postings(ctx, name, value)
	if err != nil {
		return err, nil
	}
	var builder labels.ScratchBuilder
	var chks []chunks.Meta
	began := time.Now()
	for n := 1; all.Next(); n++ {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if n%restAfter == 0 { // at most half of a core, and of the disk
			time.Sleep(time.Since(began))
			began = time.Now()
		}
		_ = ir.Series(all.At(), &builder, &chks) // v has its errors
		if v.err != nil {
			return v.err, nil
		}
	}
	if err := errors.Join(v.err, all.Err()); err != nil {
		return err, nil
	}
	names, err := ir.LabelNames(ctx)
	if err != nil {
		return err, nil
	}
	for _, name := range names {
		values, err := ir.LabelValues(ctx, name, nil)
		if err != nil {
			return err, nil
		}
		for _, value := range values {
			if ctx.Err() != nil {
				return nil, ctx.Err()
			}
			if _, err := ir.Postings(ctx, name, value); err != nil {
				return fmt.Errorf("series with %s=%q: %w", name, value, err), nil
			}
		}
	}
	return nil, nil
}
