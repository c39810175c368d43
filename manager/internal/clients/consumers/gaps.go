package consumers

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// maxGaps bounds the gaps that a period lists.
const maxGaps = 20

// noteLocked keeps in memory the processes that have a gap, or may get one by falling silent.
func (s *Store) noteLocked(key []byte, p process) {
	if p.State == usage.Open || p.Sequence > p.runs[0].last || !p.givenUp.To.IsZero() {
		s.unsettled[string(key)] = p
	} else {
		delete(s.unsettled, string(key))
	}
}

// overdue reports whether an open process owes a report, and is not known to be gone.
func (p *process) overdue(now time.Time) bool {
	return p.State == usage.Open && p.Ended.IsZero() && now.Sub(p.Time.Truncate(usage.Step)) > Silence
}

// eachGap calls f with the times for which reports of p are missing.
func (p *process) eachGap(now time.Time, f func(api.GapCause, Span)) {
	if !p.givenUp.To.IsZero() {
		f(api.GapMissing, p.givenUp)
	}
	for i := 1; i < len(p.runs); i++ {
		f(api.GapMissing, Span{p.runs[i-1].to, p.runs[i].from})
	}
	if last := p.lastRun(); last.last < p.Sequence {
		f(api.GapMissing, Span{last.to, p.Time})
	}
	if p.overdue(now) {
		f(api.GapLate, Span{p.Time, now})
	} else if !p.Ended.IsZero() {
		f(api.GapUnclosed, Span{p.Time, p.Ended})
	}
}

// Heard notes that telemetry has arrived which a node made at some time.
func (s *Store) Heard(node binnacle.NodeID, at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.heard[node] = timerange.Later(s.heard[node], at)
}

// endSilent ends the gap of each overdue process whose node is gone, or goes on without it. A node
// that is only unreachable may be serving, so its gap keeps growing.
func (s *Store) endSilent(now time.Time) error {
	s.mu.Lock()
	heard := s.heard
	s.heard = map[binnacle.NodeID]time.Time{}
	s.mu.Unlock()
	if s.full() {
		return nil
	}
	return s.use(false, func(db *pebble.DB) (err error) {
		s.writing.Lock()
		defer s.writing.Unlock()
		s.mu.Lock()
		unsettled := maps.Clone(s.unsettled)
		s.mu.Unlock()
		for key, p := range unsettled {
			if !p.overdue(now) {
				continue
			}
			node := binnacle.NodeID(key[nodeOffset:])
			_, gone := s.o.Node(node)
			if gone || heard[node].Sub(p.Time) > Silence {
				p.Ended = endOf(p, node, unsettled, now)
				err = errors.Join(err, s.putProcess(db, []byte(key), p))
			}
		}
		return err
	})
}

// endOf returns when a silent process had ended at the latest. That is now, unless the manager learns of
// it late, and the node has had another process since.
func endOf(p process, node binnacle.NodeID, others map[string]process, now time.Time) time.Time {
	end := now
	for key, other := range others {
		began := other.runs[0].from
		if key[nodeOffset:] == string(node) && began.After(p.Time) {
			end = timerange.EarlierSet(end, began.Add(Silence))
		}
	}
	return end.UTC()
}

// gaps returns all that the groups of a query lack of a range, the oldest first. The database must have been opened.
func (s *Store) gaps(kind byte, q *tally.UsageQuery, since, until time.Time) (all []api.UsageGap) {
	add := func(g api.UsageGap) {
		if g.Since.IsZero() {
			return
		}
		// Reports have whole steps, and a clock may have been set back between two.
		from, to := timerange.EarlierSet(g.Since, g.Until).Truncate(usage.Step), timerange.Later(g.Since, g.Until).Truncate(usage.Step).Add(usage.Step)
		if from.Before(until) && to.After(since) {
			g.Since, g.Until = timerange.Later(from, since).UTC(), timerange.EarlierSet(to, until).UTC()
			all = append(all, g)
		}
	}
	now := time.Now()
	if s.o.Unreplicated != nil {
		add(api.UsageGap{Cause: api.GapUnreplicated, Since: s.o.Unreplicated(since, until), Until: until})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range s.losses {
		add(g)
	}
	for key, p := range s.unsettled {
		node := binnacle.NodeID(key[nodeOffset:])
		if key[0] == kind && selectsGroup(q, p.group) && q.Node.Has(node) {
			p.eachGap(now, func(cause api.GapCause, of Span) {
				add(api.UsageGap{Cause: cause, Since: of.From, Until: of.To, Group: p.group, Node: node, NodeName: p.NodeName})
			})
		}
	}
	slices.SortFunc(all, func(a, b api.UsageGap) int {
		return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Node, b.Node), cmp.Compare(a.Cause, b.Cause))
	})
	return all
}

// period says whether a range is final. It is not before Silence has passed, because only then is
// each process overdue that has not reported all of it.
func (s *Store) period(kind byte, q *tally.UsageQuery, since, until time.Time) api.Period {
	overAndKept := time.Since(until) >= Silence && time.Since(since) <= s.retention(kind)
	p, gaps := api.Period{Since: since.UTC(), Until: until.UTC()}, s.gaps(kind, q, since, until)
	if len(gaps) == 0 {
		p.Final = overAndKept
		return p
	}
	p.IncompleteSince, p.Gaps, p.MoreGaps = gaps[0].Since, gaps[:min(len(gaps), maxGaps)], max(0, len(gaps)-maxGaps)
	return p
}
