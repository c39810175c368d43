package consumers

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
)

// maxRuns bounds the runs of a process. Beyond it, the reports of the oldest gap are given up.
const maxRuns = 1000

// process says which reports of a worker have been counted.
type process struct {
	group binnacle.Group
	// runs are ordered and do not touch. The first begins with sequence 0, the process's start.
	runs []run
}

// run is consecutive reports.
type run struct {
	first, last uint64
	from, to    time.Time
}

// gap is a time from which reports are missing.
type gap struct {
	group    binnacle.Group
	from, to time.Time
}

func processKey(kind byte, id uint64, node binnacle.NodeID) []byte {
	return append(binary.BigEndian.AppendUint64([]byte{kind}, id), node...)
}

// retention returns how long the counts of a kind of process are kept.
func (s *Store) retention(kind byte) time.Duration {
	if kind == kindVerdictProcess {
		return keepVerdicts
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

func decodeProcess(value []byte) (process, error) {
	d := usage.Decoder{Rest: value}
	p := process{group: binnacle.Group(d.Bytes())}
	for len(p.runs) == 0 || len(d.Rest) > 0 {
		p.runs = append(p.runs, run{d.Number(), d.Number(), d.Time(), d.Time()})
	}
	return p, d.Err
}

// readProcess returns the process of a report.
func readProcess(db *pebble.DB, key []byte, r *usage.Report) (process, error) {
	value, closer, err := db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return process{runs: []run{{from: r.Started, to: r.Started}}}, nil
	} else if err != nil {
		return process{}, err
	}
	defer closer.Close()
	return decodeProcess(value)
}

func eachProcess(db *pebble.DB, f func(key []byte, p process)) error {
	decode := func(key, value []byte) error {
		p, err := decodeProcess(value)
		f(key, p)
		return err
	}
	return errors.Join(each(db, kindProcess, decode), each(db, kindVerdictProcess, decode))
}

func (s *Store) noteGapsLocked(key []byte, p process) {
	delete(s.gaps, string(key))
	for i := 1; i < len(p.runs); i++ {
		s.gaps[string(key)] = append(s.gaps[string(key)], gap{p.group, p.runs[i-1].to, p.runs[i].from})
	}
}

// incompleteSince returns the first time of a range from which reports of some groups are missing.
func (s *Store) incompleteSince(kind byte, q tally.UsageQuery, since, until time.Time) (first time.Time) {
	if s.o.Undelivered != nil {
		if from := s.o.Undelivered(q.Group); !from.IsZero() && from.Before(until) {
			first = later(from, since).UTC()
		}
	}
	if s.o.Unreplicated != nil {
		first = earlier(first, s.o.Unreplicated(since, until))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, gaps := range s.gaps {
		for _, g := range gaps {
			if key[0] == kind && selectsGroup(&q, g.group) && g.from.Before(until) && !g.to.Before(since) {
				first = earlier(first, later(g.from, since)).UTC()
			}
		}
	}
	return first
}

// earlier ignores a zero time.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
