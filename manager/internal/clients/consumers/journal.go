package consumers

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// The journal keeps whole reports until all peers have compared their counts with this store,
// because sums cannot be taken apart. A manager without peers has none.
const (
	maxJournalAge   = 35 * day
	maxJournalBytes = 1 << 30
	// reportsPageBytes is the size at which a page of reports ends.
	reportsPageBytes = 2 << 20
)

var journal = tier{kindJournal, time.Hour, maxJournalAge}

func journalKey(hour time.Time, process []byte, sequence uint64) []byte {
	return binary.BigEndian.AppendUint64(usage.AppendString(journal.key(hour), string(process)), sequence)
}

// addToJournal keeps a report whose consumers are numbers.
func (s *Store) addToJournal(b *pebble.Batch, process []byte, group binnacle.Group, r *usage.Report, now time.Time) error {
	if s.o.HasPeers == nil || !s.o.HasPeers() {
		return nil
	}
	return b.Set(journalKey(now.Truncate(journal.step), process, r.Sequence), r.Append(usage.AppendString(nil, string(group))), nil)
}

// journalHours returns the hours in which reports of the journal have arrived.
func journalHours(db *pebble.DB) (hours []time.Time, err error) {
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: []byte{kindJournal}, UpperBound: []byte{kindJournal + 1}})
	if err != nil {
		return nil, err
	}
	for it.First(); it.Valid(); {
		hour := time.UnixMilli(int64(binary.BigEndian.Uint64(it.Key()[1:])))
		hours = append(hours, hour)
		it.SeekGE(journal.key(hour.Add(journal.step)))
	}
	return hours, it.Close()
}

// Release says that no peer needs the reports that arrived before some time.
func (s *Store) Release(before time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.peersHave = before
}

func (s *Store) expireJournal(db *pebble.DB, b *pebble.Batch, now time.Time) error {
	s.mu.Lock()
	s.changedSince = timerange.Later(s.changedSince, now.Add(-expireEvery))
	maps.DeleteFunc(s.changed, func(_ string, at time.Time) bool { return at.Before(s.changedSince) })
	needed := timerange.Later(s.peersHave.Add(-grace), now.Add(-journal.keep)).Truncate(journal.step)
	s.mu.Unlock()
	hours, err := journalHours(db)
	for _, hour := range slices.Backward(hours) {
		size, err := db.EstimateDiskUsage(journal.key(hour), []byte{kindJournal + 1})
		if err != nil {
			return err
		} else if hour.Before(needed) || size > maxJournalBytes {
			return b.DeleteRange([]byte{kindJournal}, journal.key(hour.Add(journal.step)), nil)
		}
	}
	return err
}

// Want asks for some reports of a process.
type Want struct {
	Key   []byte `json:"key"`
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
}

// KeptReport is an encoded report from the journal. Erased consumers count as others in it.
type KeptReport struct {
	Group  binnacle.Group  `json:"group"`
	Node   binnacle.NodeID `json:"node"`
	Report []byte          `json:"report"`
}

// Reports returns a page of the wanted reports that the journal has.
func (s *Store) Reports(ctx context.Context, wants []Want) (page []KeptReport, err error) {
	err = s.use(false, func(db *pebble.DB) error {
		hours, err := journalHours(db)
		if err != nil {
			return err
		}
		it, err := db.NewIter(nil)
		if err != nil {
			return err
		}
		defer it.Close()
		names, size := s.namesByID(), 0 // after the iterator, so that its reports have their names
		for _, hour := range hours {
			for _, w := range wants {
				if w.First > w.Last {
					continue
				}
				if err := between(it, journalKey(hour, w.Key, w.First), append(journalKey(hour, w.Key, w.Last), 0), func(_, value []byte) error {
					kept, err := withNames(w.Key, value, names)
					page, size = append(page, kept), size+len(kept.Report)
					if err == nil && size > reportsPageBytes {
						return errPartFull
					}
					return cmp.Or(err, ctx.Err())
				}); err != nil {
					return err
				}
			}
		}
		return nil
	})
	if errors.Is(err, errPartFull) {
		err = nil
	}
	return page, err
}

// withNames decodes a value of the journal.
func withNames(process, value []byte, names map[consumerID]string) (KeptReport, error) {
	var r usage.Report
	d := usage.NewDecoder(value)
	group := binnacle.Group(d.Bytes())
	if err := r.Decode(d.Rest); err != nil {
		return KeptReport{}, err
	}
	for i, number := range r.Consumers {
		r.Consumers[i] = names[idOf(number)]
	}
	return KeptReport{group, binnacle.NodeID(process[nodeOffset:]), r.Append(nil)}, nil
}
