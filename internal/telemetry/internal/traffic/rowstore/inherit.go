package rowstore

import (
	"cmp"
	"math"

	"github.com/binnacle-project/binnacle/internal/counts/sparse"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// A sender gets another process when its group changes, or its time is set back. Its counters go on, so each
// stream of the new process counts from its last point in any earlier one. Sparse exports can leave a stream out
// over several such changes, and over a restart of the store.

// inheritLocked sets the points from which the new streams of p count. p must be awake.
func (db *DB) inheritLocked(p *process) (err error) {
	hasExportedAllStreams := p.Newest > p.First+sparse.MaxAge.Milliseconds()+traffic.Minute
	earlier := get(db.processes, p.predecessor)
	// The store has only some streams of a service, and Options.Inherit has all.
	continuesEarlier := earlier != nil && (!earlier.isService() || db.o.Inherit == nil)
	switch {
	case hasExportedAllStreams && p.Waits(): // The export with all streams can still be in a spool.
	case hasExportedAllStreams:
		p.inherited = nil
	case p.inherited != nil:
	case continuesEarlier:
		p.inherited, err = db.baselinesLocked(earlier, p)
	case db.o.Inherit != nil:
		p.inherited = db.o.Inherit(p.Labels, min(p.First, cmp.Or(db.meta.switched(), p.First)))
	}
	return err
}

// baselinesLocked returns the last point of each stream that p has or has inherited, for its successor.
func (db *DB) baselinesLocked(p, successor *process) (map[uint64]Inherited, error) {
	if p.live == nil {
		if err := db.restoreLocked(p); err != nil {
			return nil, err
		}
		defer db.releaseLocked(p)
	}
	if err := db.inheritLocked(p); err != nil {
		return nil, err
	}
	latest := int64(math.MaxInt64)
	if wasSetBack := p.Newest > successor.First+increases.ExportSkew && p.Group == successor.Group; wasSetBack {
		latest = successor.First - traffic.Step
	}
	all := p.points(db.attrSets.byID, latest)
	for key, point := range p.inherited {
		if _, isNewer := all[key]; !isNewer {
			point.Time = min(point.Time, latest)
			all[key] = point
		}
	}
	return all, nil
}

// points returns the streams in the form of Options.Inherit. No point is later than latest.
func (l *live) points(attrSets []*AttrSet, latest int64) map[uint64]Inherited {
	all := map[uint64]Inherited{}
	for _, m := range l.metrics {
		for id, st := range m.streams {
			if s, last := get(attrSets, id), st.point(); s != nil {
				p := Inherited{Time: min(last.At, latest), Number: float64(int64(last.Sum)) / s.PerUnit(), Packed: last.Packed}
				p.former = formerStream{m.family, s, new(*st)}
				p.former.stream.at = p.Time
				if s.Kind == KindCounter {
					p.Number = float64(last.Count) / s.PerUnit()
				}
				all[s.inheritanceKey()] = p
			}
		}
	}
	return all
}
