package rowstore

import (
	"context"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/masking"
)

// This file masks the attribute sets that earlier versions have stored. Rows refer to them by number, so no count
// changes, and their streams go on with the masked points of running gateways.

// maskLocked gives an attribute set that is being loaded the names that it would get today.
func (db *DB) maskLocked(id uint32, s *AttrSet) {
	if masked := db.o.Masking.ByValues(s.Labels); !labels.Equal(masked, s.Labels) {
		s.Labels = masked
		s.Key.Route = masking.Label(tally.LabelRoute, s.Key.Route)
		db.newlyMasked = append(db.newlyMasked, maskedSet{id, s.encode()})
	}
	s.Labels = db.o.Masking.Labels(s.Labels)
}

// A maskedSet is the new record of an attribute set from before 0.10. The keys in its paths stay on the disk, because
// a manager that returns to 0.10 gets points with those.
type maskedSet struct {
	id     uint32
	record []byte
}

// storeMasked removes the secrets from the files too, because backups copy those. A full disk leaves that to the next start.
func (db *DB) storeMasked(ctx context.Context) error {
	return db.change(func() error {
		if len(db.newlyMasked) == 0 || db.o.Full() {
			return nil
		}
		b := db.newBatch()
		for _, s := range db.newlyMasked {
			b.set(numberedKey(keyAttrSet, s.id), s.record)
		}
		db.newlyMasked = nil
		if err := db.commitLocked(b); err != nil {
			return err
		}
		return db.pebble.Compact(ctx, []byte{keyAttrSet}, []byte{keyAttrSet + 1}, false)
	})
}
