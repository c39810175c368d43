package rowstore

import (
	"cmp"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// meta is what the store knows of itself. Each batch stores it.
type meta struct {
	created, alive int64 // when it was first and last open
	// damaged is when it last lost rows. Processes whose newest export is before forgotten have no checkpoint.
	damaged, forgotten int64
	kept               [numKept]int64
	serial, exemplars  uint64
	// IDs are not used again. Processes before firstProcess get no more exports; only older versions have raised it.
	nextAttrSet, nextProcess, firstProcess uint32
	// elsewhere has the times whose traffic was stored without it, in order.
	elsewhere [][2]int64
}

// switched returns when the store last took over, or 0 if it has all traffic.
func (m *meta) switched() int64 {
	if len(m.elsewhere) == 0 {
		return 0
	}
	return m.elsewhere[len(m.elsewhere)-1][1]
}

// Covers reports whether the store has all traffic of (from, to].
func (db *DB) Covers(from, to int64) bool {
	return !slices.ContainsFunc(db.currentMeta().elsewhere, func(e [2]int64) bool { return e[0] < to && from < e[1] })
}

func (m *meta) encode(out traffic.Encoder) traffic.Encoder {
	for _, t := range [...]int64{m.created, m.alive, m.damaged, m.forgotten} {
		out.Int(t)
	}
	for _, t := range m.kept {
		out.Int(t)
	}
	for _, n := range [...]uint64{m.serial, m.exemplars, uint64(m.nextAttrSet), uint64(m.nextProcess), uint64(m.firstProcess), uint64(len(m.elsewhere))} {
		out.Uint(n)
	}
	for _, e := range m.elsewhere {
		out.Int(e[0])
		out.Int(e[1])
	}
	return out
}

func decodeMeta(b []byte) (meta, error) {
	in := traffic.NewDecoder(b)
	m := meta{
		created: in.Int(), alive: in.Int(), damaged: in.Int(), forgotten: in.Int(), kept: [...]int64{in.Int(), in.Int(), in.Int(), in.Int()},
		serial: in.Uint(), exemplars: in.Uint(), nextAttrSet: uint32(in.Uint()), nextProcess: uint32(in.Uint()), firstProcess: uint32(in.Uint()),
	}
	for range in.Len() {
		m.elsewhere = append(m.elsewhere, [2]int64{in.Int(), in.Int()})
	}
	return m, in.Err()
}

func (db *DB) currentMeta() meta {
	db.mu.Lock()
	defer db.mu.Unlock()
	return db.meta
}

// Created returns when the store was first opened.
func (db *DB) Created() time.Time { return time.UnixMilli(db.currentMeta().created) }

// Elsewhere returns the parts of (since, until] whose traffic was stored without this store.
func (db *DB) Elsewhere(since, until time.Time) (parts [][2]time.Time) {
	for _, e := range db.currentMeta().elsewhere {
		if from, to := max(e[0], since.UnixMilli()), min(e[1], until.UnixMilli()); from < to {
			parts = append(parts, [2]time.Time{time.UnixMilli(from), time.UnixMilli(to)})
		}
	}
	return parts
}

func (db *DB) clearLocked() {
	for p := range db.awake {
		db.releaseLocked(p)
	}
	db.meta = meta{}
	db.cutovers = nil
	db.losses = losses{}
	db.absences = absences{}
	db.merges = merges{}
	db.attrSets = newAttrSets(0)
	db.processes = make([]*process, 1)
	db.dirty = map[period]dirtyState{}
	db.senders = map[string]*process{}
	db.explained = map[Meaning]*AttrSet{}
	db.forgetUnstoredLocked()
}

// loadLocked reads all that is kept in memory, but for the streams.
func (db *DB) loadLocked() error {
	db.clearLocked()
	db.newlyMasked = nil
	load := func(key, stored []byte) (err error) {
		switch {
		case key[0] == keyDirty && len(key) == dirtyKeyLength && key[1] < byte(numTiers):
			db.dirty[period{tier(key[1]), int64(bigEndian.Uint64(key[2:]))}] = dirtyState{}
		case key[0] == keyMeta:
			db.meta, err = decodeMeta(stored)
			db.attrSets = newAttrSets(db.meta.nextAttrSet)
			db.processes = make([]*process, db.meta.nextProcess)
		case key[0] == keyProcess && len(key) == numberedKeyLength:
			var p *process
			p, err = decodeProcess(stored)
			p.id = bigEndian.Uint32(key[1:])
			db.addProcessLocked(p)
		case key[0] == keyLoss && len(key) == numberedKeyLength:
			err = db.losses.load(bigEndian.Uint32(key[1:]), stored)
		case key[0] == keyAbsences:
			db.absences, err = decodeAbsences(stored)
		case key[0] == keyMerges:
			_, err = db.merges.load(stored, &db.meta)
		case key[0] == keyCutovers:
			db.cutovers, err = decodeCutovers(stored)
		case key[0] == keyAttrSet && len(key) == numberedKeyLength:
			var s *AttrSet
			s, err = decodeAttrSet(stored)
			id := bigEndian.Uint32(key[1:])
			db.maskLocked(id, s)
			s.number(id)
			db.attrSets.add(s)
		}
		return err
	}
	err := cmp.Or(eachKey(db.pebble, []byte{keyDirty}, []byte{keyDirty + 1}, load), eachKey(db.pebble, []byte{keyLoss}, nil, load))
	db.forgetTheFutureLocked(time.Now().UnixMilli())
	if err == nil && db.repaired {
		err = db.recoverLocked()
	}
	for _, p := range db.processes {
		if err == nil && p != nil && p.live == nil && p.Waits() {
			err = db.restoreLocked(p)
		}
	}
	return err
}

// maxAhead is how far ahead of the manager's clock the time of an export can be. Later times stem from
// a run in which that clock was wrong.
const maxAhead = 10 * traffic.Minute

// forgetTheFutureLocked moves back the times that would let no export count until they are reached.
func (db *DB) forgetTheFutureLocked(now int64) {
	m := &db.meta
	for _, t := range []*int64{&m.created, &m.damaged, &db.opened} {
		if *t > now+maxAhead {
			*t = now
		}
	}
	db.absences.forgetAfter(now)
	if m.forgotten > now {
		m.forgotten = now - checkpointKept
	}
}

// takeOverLocked notes the time in which traffic was stored before the store was created. The time since it was
// closed is an absence.
func (db *DB) takeOverLocked() {
	m := &db.meta
	if m.created == 0 && db.o.CountedUntil != nil {
		if until := db.o.CountedUntil(); until != 0 {
			m.elsewhere = [][2]int64{{0, until}}
		}
	}
	m.created = cmp.Or(m.created, db.opened)
	db.closed = m.alive
	db.noteAbsenceLocked(db.opened)
}
