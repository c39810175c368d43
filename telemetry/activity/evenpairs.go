package activity

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"path/filepath"
	"slices"
	"time"
)

// maxEvenPairs bounds the pairs of node and backend that get an even roll-up for
// charts. Pairs are most of a large fleet's roll-ups, and writing all of them twice
// would double that cost. Charts draw the other pairs from rollupNodeBackend.
const maxEvenPairs = 1000

func isEvenPair(r *rollup) bool { return r.id.kind == rollupNodeBackendEven }

// admitPair reports whether the pair of id gets even roll-ups. A pair has them for all
// outcomes or for none, since a chart would take a part for the whole. For that reason
// a sender that was refused once gets no new pair later.
func (rs *rollupSet) admitPair(s *sender, id rollupID) bool {
	if rs.hasAnyOutcome(id) {
		return true
	}
	if s.pairsRefused = s.pairsRefused || rs.evenPairs >= maxEvenPairs; !s.pairsRefused {
		rs.evenPairs++
	}
	return !s.pairsRefused
}

// countPairsLocked frees the places of pairs that have been silent for a while.
func (rs *rollupSet) countPairsLocked(now time.Time) {
	live := map[rollupID]bool{}
	for _, r := range rs.flows {
		if id := r.id; isEvenPair(r) && now.UnixNano()-r.fed < int64(sweepEvery) {
			id.outcome = 0
			live[id] = true
		}
	}
	rs.evenPairs = len(live)
}

// pairsFile is a checkpoint that holds only the even roll-ups of pairs. They stand
// apart because an older release would take their kind for damage.
const pairsFile = "pairs.checkpoint"

func (rs *rollupSet) encodePairsLocked(at int64) []byte {
	w := &writer{b: []byte(checkpointMagic)}
	w.int(at)
	w.b = append(w.b, 0, 0, 0) // no layouts, senders or keys
	w.rollups(slices.DeleteFunc(slices.Clone(rs.flows), func(r *rollup) bool { return !isEvenPair(r) }))
	return binary.LittleEndian.AppendUint32(w.b, crc32.Checksum(w.b, castagnoli))
}

// restorePairs adopts pairsFile if it is of the same moment as the checkpoint. Without
// it the series go on from what the store has.
func (a *Aggregator) restorePairs() {
	c, err := readCheckpoint(filepath.Join(a.o.Dir, pairsFile))
	if err == nil && c.at == a.restored {
		a.adopt(c)
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		a.log.Warn("charts of node and backend may be uneven around this restart", "file", pairsFile, "err", err)
	}
}
