package rowstore

import (
	"cmp"
	"context"
	"math"

	"github.com/cockroachdb/pebble/v2"
)

// Most tests read through package views, so they stand outside this package. This file gives them
// what else they need of it.

const FormatVersion, ParallelFrom, RouteShards, Days = formatVersion, parallelFrom, routeShards, days

type Tier = tier

func (db *DB) NeedsRepair() bool          { return db.dir.NeedsRepair() }
func (db *DB) Flush() error               { return db.pebble.Flush() }
func (db *DB) NumAttrSets() int           { return len(db.attrSets.byIdentity) }
func (db *DB) HasAttrSet(s *AttrSet) bool { return db.attrSets.find(s) != nil }
func (db *DB) HasSender(s *Sender) bool   { return db.senders[string(s.identity(nil))] != nil }
func (w *Writer) Touch(s *AttrSet)        { w.touch(s, w.Time) }

// ReadAll reads each key, and so finds all damage.
func (db *DB) ReadAll(ctx context.Context) error {
	return db.Read(ctx, func(*Reader) error {
		return eachKey(db.pebble, nil, nil, func(_, _ []byte) error { return nil })
	})
}

// EachEndpointBlock calls f with the blocks of a tier's pre-aggregate by endpoint.
func (db *DB) EachEndpointBlock(t tier, f func(key, block []byte) error) error {
	return eachKey(db.pebble, firstKey(t, byEndpoint, 0), firstKey(t, byEndpoint+1, 0), f)
}

// RepeatEndpointBlocks downsamples all, and copies those blocks to each later period up to a time.
func (db *DB) RepeatEndpointBlocks(ctx context.Context, t tier, until int64) error {
	if err := db.downsample(ctx, math.MaxInt64); err != nil {
		return err
	}
	err := db.EachEndpointBlock(t, func(key, block []byte) (err error) {
		for k, _ := parseBlockKey(key); k.start < until && err == nil; k.start = k.end() {
			err = db.pebble.Set(k.bytes(), block, pebble.NoSync)
		}
		return err
	})
	return cmp.Or(err, db.pebble.Compact(ctx, []byte{keyBlock}, []byte{keyBlock + 1}, false))
}

func (db *DB) NumProcesses() int { return len(db.senders) }

// StartFlush lets one of Pebble's own goroutines write the manifest.
func (db *DB) StartFlush() error {
	_, err := db.pebble.AsyncFlush()
	return err
}

// Pulse is one second of Run. A bubble cannot suspend that.
func (db *DB) Pulse() { db.pulseOnce() }
