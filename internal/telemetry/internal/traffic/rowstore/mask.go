package rowstore

import (
	"context"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/masking"
)

// This file masks the attribute sets that versions before 0.10 have stored. Rows refer to them by number, so no count
// changes, and their streams go on with the masked points of running gateways.

// maskLocked gives an attribute set that is being loaded the names that it would get today.
func (db *DB) maskLocked(s *AttrSet) {
	masked := db.o.Masking.Labels(s.Labels)
	if labels.Equal(masked, s.Labels) {
		return
	}
	s.Labels = masked
	s.Key.Route = masking.Label(tally.LabelRoute, s.Key.Route)
	db.newlyMasked = append(db.newlyMasked, s)
}

// storeMasked removes the secrets from the files too, because backups copy those. A full disk leaves that to the next start.
func (db *DB) storeMasked(ctx context.Context) error {
	return db.change(func() error {
		if len(db.newlyMasked) == 0 || db.o.Full() {
			return nil
		}
		b := db.newBatch()
		for _, s := range db.newlyMasked {
			b.set(numberedKey(keyAttrSet, s.id), s.encode())
		}
		db.newlyMasked = nil
		if err := db.commitLocked(b); err != nil {
			return err
		}
		return db.pebble.Compact(ctx, []byte{keyAttrSet}, []byte{keyAttrSet + 1}, false)
	})
}
