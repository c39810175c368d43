package rowstore

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// This file keeps the names of attribute sets and processes within their limit, and loses no request.
//
// Near the limit, the oldest names are merged into names for "the others". No row is rewritten: the store
// notes which ID stands for which, and readers translate.

const (
	// From crowdedPercent of the limit on, names are merged until relievedPercent is left. The difference
	// makes that rare, and the rest is room for new traffic.
	crowdedPercent, relievedPercent = 90, 70
	// idleAttrSet is how long an attribute set must have been unused. No checkpoint has its streams then.
	idleAttrSet = checkpointKept
	// idleProcess is how long a process must have been silent. Its rows have left the fresh blocks by then.
	idleProcess = traffic.Hour
)

// othersLabel marks an attribute set that stands for others. Its value is their shard, because their rows
// stay in its blocks. No label of a sender has a space in its name.
const othersLabel = "others of shard"

// A coarseness says how much of its attributes a set gives up.
type coarseness uint8

const (
	// withoutAddress keeps the endpoint, the status and the reason.
	withoutAddress coarseness = iota
	// withoutRoute is for senders whose routes change as well.
	withoutRoute
	numCoarseness
)

// others returns the attribute set that stands for s and those like it. It is not interned.
func (s *AttrSet) others(c coarseness) *AttrSet {
	o := &AttrSet{
		Labels: labels.FromStrings(NameLabel, s.Name(), othersLabel, strconv.Itoa(int(s.findShard()))),
		Kind:   s.Kind, Bounds: s.Bounds, Micro: s.Micro, Meaning: s.Meaning,
	}
	if o.Key.Backend != "" {
		o.Key.Backend = tally.Others
	}
	if c == withoutRoute && o.Key.Route != "" {
		o.Key.Route = tally.Others
	}
	if c == withoutRoute && o.Key.ErrorType != "" {
		o.Key.ErrorType = tally.Others
	}
	return o
}

// merges has, for each merged ID, the ID that stands for it, and otherwise 0. Readers keep the slices, so
// a change must copy them.
type merges struct{ attrSets, processes []uint32 }

// standIn follows an ID to the one that stands for it now. That one may itself have been merged later.
func standIn(merged []uint32, id uint32) uint32 {
	for range numCoarseness {
		if int(id) >= len(merged) || merged[id] == 0 {
			break
		}
		id = merged[id]
	}
	return id
}

// around returns a function that translates the IDs of a row for visit. A merged row still counts, but is no sample.
func (m *merges) around(visit func(*Row)) func(*Row) {
	if m.attrSets == nil && m.processes == nil {
		return visit
	}
	return func(r *Row) {
		attrSet := standIn(m.attrSets, r.attrSet)
		process := standIn(m.processes, r.process)
		if attrSet != r.attrSet || process != r.process {
			if !r.flags.has(counted) {
				return
			}
			r.attrSet = attrSet
			r.process = process
			r.flags = counted | hidden
		}
		visit(r)
	}
}

// A mergeRecord has the merges of one round, as a map from old to new IDs.
type mergeRecord struct {
	until               int64 // no row of the old IDs is later
	attrSets, processes map[uint32]uint32
}

func (r *mergeRecord) encode() (out traffic.Encoder) {
	out.Int(r.until)
	for _, merged := range []map[uint32]uint32{r.attrSets, r.processes} {
		out.Uint(uint64(len(merged)))
		var previous uint32
		for _, id := range slices.Sorted(maps.Keys(merged)) {
			out.Uint(uint64(id - previous))
			out.Uint(uint64(merged[id]))
			previous = id
		}
	}
	return out
}

// load adds a stored mergeRecord to m, and returns its time. limits has the numbers of the IDs.
func (m *merges) load(stored []byte, limits *meta) (until int64, _ error) {
	in := traffic.NewDecoder(stored)
	until = in.Int()
	read := func(merged []uint32, limit uint32) []uint32 {
		var id uint32
		for range in.Len() {
			id += uint32(in.Uint())
			to := uint32(in.Uint())
			if id < limit && to < limit { // Damage can have lowered the limit.
				merged = append(merged, make([]uint32, max(int(id)+1-len(merged), 0))...)
				merged[id] = to
			}
		}
		return merged
	}
	m.attrSets = read(m.attrSets, limits.nextAttrSet)
	m.processes = read(m.processes, limits.nextProcess)
	return until, in.Err()
}

// expireMergesLocked deletes the records whose rows have all expired.
func (db *DB) expireMergesLocked(b batch) error {
	return eachKey(db.pebble, []byte{keyMerges}, []byte{keyMerges + 1}, func(key, stored []byte) error {
		in := traffic.NewDecoder(stored)
		if in.Int() < db.meta.kept[daysKept]-traffic.Day {
			b.delete(key)
		}
		return nil
	})
}

// exceeds reports whether a number of names is above a percentage of the limit for nodes, or for other senders.
func (db *DB) exceeds(names, percent int, managed bool) bool {
	return names > db.maxNames(managed)*percent/100
}

// mergeNames makes room for new names if the store is crowded. Like a size limit, it does not wait for a
// confirmed date.
func (db *DB) mergeNames(now int64) error {
	if db.o.Full() || db.ahead.Load() {
		return nil
	}
	return db.change(func() error {
		if !db.exceeds(max(len(db.attrSets.byIdentity), len(db.senders)), crowdedPercent, false) {
			return nil
		}
		b := db.newBatch()
		r := mergeRecord{attrSets: map[uint32]uint32{}, processes: map[uint32]uint32{}}
		for _, c := range []coarseness{withoutAddress, withoutRoute} {
			db.mergeAttrSetsLocked(b, &r, c, now)
		}
		db.mergeProcessesLocked(b, &r, now)
		if r.until == 0 {
			return b.Close()
		}
		return db.commitMergesLocked(b, &r)
	})
}

func (db *DB) commitMergesLocked(b batch, r *mergeRecord) error {
	db.meta.serial++
	stored := r.encode()
	b.set(bigEndian.AppendUint64([]byte{keyMerges}, db.meta.serial), stored)
	db.merges = merges{slices.Clone(db.merges.attrSets), slices.Clone(db.merges.processes)}
	limits := meta{nextAttrSet: uint32(len(db.attrSets.byID)), nextProcess: uint32(len(db.processes))}
	if _, err := db.merges.load(stored, &limits); err != nil {
		return err
	}

	db.NoteHistoryChanged()

	// The checkpoints of the roll-ups have the old names. Each day that is computed again makes the next one dirty.
	firstSample := max(db.meta.kept[detailKept], db.meta.created)
	if r.until > firstSample {
		db.markDirtyLocked(b, period{days, traffic.Floor(firstSample, traffic.Day)})
	}
	return db.commitLocked(b)
}

// mergeAttrSetsLocked merges the oldest attribute sets. It takes all of a day or none, so that a set
// without its endpoint never goes before the sets that refer to it.
func (db *DB) mergeAttrSetsLocked(b batch, r *mergeRecord, c coarseness, now int64) {
	atFirst := len(db.attrSets.byIdentity)
	var idle []*AttrSet
	for _, s := range db.attrSets.byIdentity {
		isIdle := s.usedOn+traffic.Day+idleAttrSet < now
		canBeCoarser := !s.isOthers || (c == withoutRoute && s.Key != s.others(c).Key)
		if isIdle && canBeCoarser && db.exceeds(atFirst, crowdedPercent, s.managed) {
			idle = append(idle, s)
		}
	}
	slices.SortFunc(idle, func(a, b *AttrSet) int { return cmp.Or(cmp.Compare(a.usedOn, b.usedOn), cmp.Compare(a.id, b.id)) })

	gone := map[*AttrSet]bool{}
	var day int64
	left := atFirst // at the beginning of that day
	for _, s := range idle {
		if s.usedOn != day {
			day = s.usedOn
			left = len(db.attrSets.byIdentity) - len(gone)
		}
		if !db.exceeds(left, relievedPercent, s.managed) {
			continue
		}
		gone[s] = true
		r.until = max(r.until, s.usedOn+traffic.Day)
		db.meta.forgotten = max(db.meta.forgotten, s.usedOn+traffic.Day)
		if s.Signal != tally.NoSignal && s.Signal != tally.ServiceResponses {
			others := db.internLocked(s.others(c))
			db.touchLocked(b, others, s.usedOn, s.managed)
			r.attrSets[s.id] = others.id
		}
	}
	db.forgetAttrSetsLocked(b, func(s *AttrSet) bool { return gone[s] })
}

// mergeProcessesLocked merges the processes that have been silent for the longest time.
func (db *DB) mergeProcessesLocked(b batch, r *mergeRecord, now int64) {
	atFirst := len(db.senders)
	var idle []*process
	for _, p := range db.senders {
		isIdle := p.live == nil && p.Newest+idleProcess < now
		if isIdle && !p.isAggregate() && p.Node != tally.Others && db.exceeds(atFirst, crowdedPercent, p.Managed) {
			idle = append(idle, p)
		}
	}
	slices.SortFunc(idle, func(a, b *process) int { return cmp.Compare(a.Newest, b.Newest) })

	gone := map[*process]bool{}
	changed := map[*process]bool{}
	for _, p := range idle {
		if !db.exceeds(len(db.senders)-len(gone), relievedPercent, p.Managed) {
			continue
		}
		gone[p] = true
		r.until = max(r.until, p.Newest)
		if !p.isService() {
			others := db.othersOfLocked(p)
			changed[others] = true
			r.processes[p.id] = others.id
		}
	}
	for others := range changed {
		b.set(numberedKey(keyProcess, others.id), others.encode(nil))
	}
	db.forgetProcessesLocked(b, func(p *process) bool { return gone[p] })
}

// othersOfLocked returns the process that stands for p and the other merged processes of its aggregate.
// It extends that process over the time of p.
func (db *DB) othersOfLocked(p *process) *process {
	s := p.Sender
	s.Labels = labels.NewBuilder(s.Labels).Del(NodeLabels...).Set(binnacle.LabelInstance, tally.Others).Labels()
	s.Node = tally.Others
	others := db.senders[string(s.identity(nil))]
	if others == nil || others.aggregate != p.aggregate {
		others = &process{Sender: s, id: uint32(len(db.processes)), aggregate: p.aggregate, oldest: p.oldest}
		db.addProcessLocked(others)
	}
	others.oldest = min(others.oldest, p.oldest)
	others.Newest = max(others.Newest, p.Newest)
	others.sent |= p.sent
	return others
}

// NameUsage says how near the names that are in use have come to their limit.
type NameUsage struct {
	// AttrSets and Processes count the names that cannot be merged yet.
	AttrSets, Processes int
	// Max is the limit on each. It is that for other senders than nodes, if these have any of the names.
	Max int
}

// NameUsage returns the use of the limit on names.
func (db *DB) NameUsage() NameUsage {
	db.mu.Lock()
	defer db.mu.Unlock()
	now := time.Now().UnixMilli()
	u := NameUsage{Max: db.maxNames(true)}
	for _, s := range db.attrSets.byIdentity {
		if s.usedOn+traffic.Day+idleAttrSet >= now {
			u.AttrSets++
		}
	}
	for _, p := range db.senders {
		if p.Newest+idleProcess >= now {
			u.Processes++
		}
		if p.Newest+idleAttrSet >= now && !p.Managed && !p.isService() {
			u.Max = db.maxNames(false)
		}
	}
	return u
}
