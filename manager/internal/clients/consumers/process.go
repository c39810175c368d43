package consumers

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// maxRuns bounds the runs of a process. Beyond it, the reports of the oldest gap are given up.
const maxRuns = 1000

// process says which reports of a worker have been counted.
type process struct {
	group binnacle.Group
	// runs are ordered and do not touch. The first begins with sequence 0, the process's start.
	runs []run
	// givenUp covers the gaps beyond maxRuns.
	givenUp Span
	Tail
}

// Tail is what the managers know of the newest report of a process. This one may lack the report.
type Tail struct {
	Sequence uint64      `json:"sequence"`
	Time     time.Time   `json:"time"`
	State    usage.State `json:"state"`
	// Ended is when an open process was found to be gone.
	Ended time.Time `json:"ended,omitzero"`
	// NodeName outlives the record of the node.
	NodeName string `json:"node_name,omitempty"`
}

// learn merges o into t, and reports whether t has changed. The order of the calls does not matter.
func (t *Tail) learn(o Tail) bool {
	was := *t
	if o.Sequence > t.Sequence {
		*t = o
	} else if o.Sequence == t.Sequence {
		t.State, t.Ended = max(t.State, o.State), timerange.EarlierSet(t.Ended, o.Ended)
	}
	t.NodeName = cmp.Or(was.NodeName, o.NodeName)
	return *t != was
}

// run is consecutive reports.
type run struct {
	first, last uint64
	from, to    time.Time
}

func (p *process) lastRun() run { return p.runs[len(p.runs)-1] }

// nodeOffset is where the node begins in the key of a process.
const nodeOffset = 9

func processKey(kind byte, id uint64, node binnacle.NodeID) []byte {
	return append(binary.BigEndian.AppendUint64([]byte{kind}, id), node...)
}

func tailKey(process []byte) []byte { return append([]byte{kindTail}, process...) }

// retention returns how long the counts of a kind of process are kept.
func (s *Store) retention(kind byte) time.Duration {
	if kind == kindVerdictProcess {
		return Hours.Keep
	}
	return s.o.Retention
}

// add notes a report, and returns false if it is known.
func (p *process) add(sequence uint64, at time.Time) bool {
	i, _ := slices.BinarySearchFunc(p.runs, sequence, func(r run, n uint64) int { return cmp.Compare(r.last, n) })
	if i < len(p.runs) && p.runs[i].first <= sequence {
		return false
	}
	p.runs = slices.Insert(p.runs, i, run{sequence, sequence, at, at})
	for j := len(p.runs) - 1; j > 0; j-- {
		if a, b := &p.runs[j-1], p.runs[j]; a.last+1 == b.first || j == 1 && len(p.runs) > maxRuns {
			if a.last+1 != b.first {
				p.givenUp = Span{timerange.EarlierSet(p.givenUp.From, a.to), b.from}
			}
			a.last, a.to = b.last, b.to
			p.runs = slices.Delete(p.runs, j, j+1)
		}
	}
	return true
}

func (p *process) append(b []byte) []byte {
	b = usage.AppendString(b, string(p.group))
	for _, r := range p.runs {
		b = usage.AppendNumbers(b, r.first, r.last, uint64(r.from.UnixMilli()), uint64(r.to.UnixMilli()))
	}
	return b
}

// storedTail has a key of its own, because the value of a process is read to its end.
type storedTail struct {
	Tail
	GivenUp Span `json:"given_up,omitzero"`
}

// commit stores a process together with the rest of b. The caller holds s.writing.
func (s *Store) commit(b *pebble.Batch, key []byte, p process) error {
	tail, err := json.Marshal(storedTail{p.Tail, p.givenUp})
	if err := errors.Join(err, b.Set(key, p.append(nil), nil), b.Set(tailKey(key), tail, nil)); err != nil {
		return err
	}
	if err := b.Commit(pebble.NoSync); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.noteLocked(key, p)
	s.changed[string(key)] = time.Now()
	return nil
}

func (s *Store) putProcess(db *pebble.DB, key []byte, p process) error {
	b := db.NewBatch()
	defer b.Close()
	return s.commit(b, key, p)
}

// get returns nil for a key that does not exist.
func get(db *pebble.DB, key []byte) ([]byte, error) {
	value, closer, err := db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer closer.Close()
	return slices.Clone(value), nil
}

func decodeProcess(db *pebble.DB, key, value []byte) (process, error) {
	d := usage.NewDecoder(value)
	p := process{group: binnacle.Group(d.Bytes())}
	for len(p.runs) == 0 || len(d.Rest) > 0 {
		p.runs = append(p.runs, run{d.Uvarint(), d.Uvarint(), d.Time(), d.Time()})
	}
	var stored storedTail
	tail, err := get(db, tailKey(key))
	if tail != nil {
		err = json.Unmarshal(tail, &stored)
	}
	p.Tail, p.givenUp = stored.Tail, stored.GivenUp
	if tail == nil { // Version 0.3 has stored none.
		p.learn(Tail{Sequence: p.lastRun().last, Time: p.lastRun().to})
	}
	return p, errors.Join(d.Check(), err)
}

// readProcess returns the process of a key, or a new one with this start.
func readProcess(db *pebble.DB, key []byte, started time.Time) (process, error) {
	value, err := get(db, key)
	if err != nil {
		return process{}, err
	} else if value != nil {
		return decodeProcess(db, key, value)
	}
	// If the node has enrolled again, the process answers for its earlier reports under the former ID.
	id := key[:nodeOffset:nodeOffset]
	err = eachBetween(db, id, append(id, 0xff), func(key, value []byte) error {
		former, err := decodeProcess(db, key, value)
		started = timerange.Later(started, former.Time)
		return err
	})
	return process{runs: []run{{from: started, to: started}}}, err
}

func eachProcess(db *pebble.DB, f func(key []byte, p process)) error {
	decode := func(key, value []byte) error {
		p, err := decodeProcess(db, key, value)
		f(key, p)
		return err
	}
	return errors.Join(each(db, kindProcess, decode), each(db, kindVerdictProcess, decode))
}
