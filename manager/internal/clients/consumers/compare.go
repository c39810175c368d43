package consumers

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle"
)

// processesPage bounds the processes of a page.
const processesPage = 200

// Peer is the Store of another manager.
type Peer interface {
	Processes(context.Context, ProcessQuery) (ProcessPage, error)
	Reports(context.Context, []Want) ([]KeptReport, error)
}

// ProcessQuery asks for at least the processes that have changed since some time, and whose keys follow After.
type ProcessQuery struct {
	Since time.Time `json:"since"`
	After []byte    `json:"after"`
}

// ProcessPage has processes in the order of their keys.
type ProcessPage struct {
	// Time is when the page was made. More says that another may follow.
	Time      time.Time      `json:"time"`
	More      bool           `json:"more"`
	Processes []KnownProcess `json:"processes"`
}

// KnownProcess is what a manager tells its peers of a process.
type KnownProcess struct {
	Key     []byte         `json:"key"`
	Group   binnacle.Group `json:"group"`
	Started time.Time      `json:"started"`
	Tail
}

// Processes implements Peer.
func (s *Store) Processes(_ context.Context, q ProcessQuery) (ProcessPage, error) {
	page := ProcessPage{Time: time.Now()}
	err := s.use(false, func(db *pebble.DB) error {
		keys, err := s.changedKeys(db, q)
		if err != nil {
			return err
		}
		for _, key := range keys {
			if page.More = len(page.Processes) == processesPage; page.More {
				break
			}
			p, err := readProcess(db, key, beginning) // One that has just expired is ignored by the peer.
			if err != nil {
				return err
			}
			page.Processes = append(page.Processes, KnownProcess{key, p.group, p.runs[0].from, p.Tail})
		}
		return nil
	})
	return page, err
}

// changedKeys returns the keys that q selects, in order. It may stop once it has more than a page.
func (s *Store) changedKeys(db *pebble.DB, q ProcessQuery) (keys [][]byte, err error) {
	s.mu.Lock()
	if q.Since.After(s.changedSince) && !q.Since.After(time.Now()) {
		defer s.mu.Unlock()
		for key, at := range s.changed {
			if !at.Before(q.Since) && key > string(q.After) {
				keys = append(keys, []byte(key))
			}
		}
		slices.SortFunc(keys, bytes.Compare)
		return keys, nil
	}
	s.mu.Unlock()
	it, err := db.NewIter(nil)
	if err != nil {
		return nil, err
	}
	for _, kind := range []byte{kindVerdictProcess, kindProcess} {
		it.SetBounds([]byte{kind}, []byte{kind + 1})
		for it.SeekGE(append(slices.Clone(q.After), 0)); it.Valid() && len(keys) <= processesPage; it.Next() {
			keys = append(keys, slices.Clone(it.Key()))
		}
		err = errors.Join(err, it.Error())
	}
	return keys, errors.Join(err, it.Close())
}

// Compare fetches the reports that a peer has and this store lacks. Those that the peer no longer
// keeps become gaps. since is the result of the last call for that peer, or zero.
func (s *Store) Compare(ctx context.Context, peer Peer, since time.Time) (next time.Time, err error) {
	for q := (ProcessQuery{Since: since}); ; {
		page, err := peer.Processes(ctx, q)
		if err != nil {
			return since, err
		}
		next = cmp.Or(next, page.Time)
		if len(page.Processes) == 0 {
			return next, nil
		}
		q.After = page.Processes[len(page.Processes)-1].Key
		known := slices.DeleteFunc(page.Processes, func(p KnownProcess) bool { return !s.counts(p) })
		// Fetching comes first, so that a report which is under way never shows as a gap.
		if err := errors.Join(s.fetch(ctx, peer, known), s.learn(known), s.Sync()); err != nil {
			return since, err
		}
		if !page.More {
			return next, nil
		}
	}
}

// counts reports whether this store would count reports of p.
func (s *Store) counts(p KnownProcess) bool {
	if len(p.Key) < nodeOffset || p.Key[0] != kindProcess && p.Key[0] != kindVerdictProcess {
		return false
	}
	return s.retention(p.Key[0]) > 0 && !s.expired(p.Key[0], p.Tail, time.Now())
}

// fetch asks for the missing reports of some processes until no more come.
func (s *Store) fetch(ctx context.Context, peer Peer, known []KnownProcess) error {
	for before := uint64(0); ; {
		wants, missing, err := s.wants(known)
		if err != nil || missing == 0 || missing == before {
			return err
		}
		before = missing
		page, err := peer.Reports(ctx, wants)
		if err != nil {
			return err
		}
		for _, kept := range page {
			if err := s.Write(binnacle.Origin{Managed: true, Node: kept.Node, Group: kept.Group}, kept.Report); err != nil {
				return err
			}
		}
	}
}

// wants returns the reports that this store lacks of some processes, and their number.
func (s *Store) wants(known []KnownProcess) (wants []Want, missing uint64, err error) {
	err = s.use(len(known) > 0, func(db *pebble.DB) error {
		for _, k := range known {
			p, err := readProcess(db, k.Key, k.Started)
			if err != nil {
				return err
			}
			for i, r := range p.runs {
				last := k.Sequence
				if i+1 < len(p.runs) {
					last = min(last, p.runs[i+1].first-1)
				}
				if r.last < last {
					wants, missing = append(wants, Want{k.Key, r.last + 1, last}), missing+last-r.last
				}
			}
		}
		return nil
	})
	return wants, missing, err
}

// learn notes how far a peer knows some processes to have come.
func (s *Store) learn(known []KnownProcess) error {
	if s.full() {
		return errFull
	}
	return s.use(len(known) > 0, func(db *pebble.DB) error {
		s.writing.Lock()
		defer s.writing.Unlock()
		for _, k := range known {
			p, err := readProcess(db, k.Key, k.Started)
			if err == nil && p.learn(k.Tail) {
				p.group = k.Group
				err = s.putProcess(db, k.Key, p)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}
