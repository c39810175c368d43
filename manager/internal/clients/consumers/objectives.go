package consumers

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
)

const (
	// Silence is the time between two reports beyond which a group counts as unreported.
	Silence = 3 * usage.Step
	// maxObjectives bounds the objectives of all groups, and maxSpans the Reported of one.
	maxObjectives, maxSpans = 5000, 200
	// keepVerdicts is the longest window, with the day in which it begins.
	keepVerdicts = usage.MaxWindow + day
)

// A Series is one way to sum the verdicts of an objective.
type Series struct {
	kind       byte
	Step, Keep time.Duration
	by         tally.By
}

// The series. BadSteps leaves out reports with only good requests, so its Requests mean nothing.
var (
	Minutes       = Series{'M', time.Minute, 3 * time.Hour, 0}
	Hours         = Series{'H', time.Hour, DefaultRetention, 0}
	BadSteps      = Series{'B', usage.Step, keepVerdicts, tally.ByRevision}
	ConsumerHours = Series{'C', time.Hour, 2 * day, tally.ByConsumer}
	ConsumerDays  = Series{'D', day, keepVerdicts, tally.ByConsumer}

	// quarters has only the days of sliceTier.
	quarters = Series{'Q', 15 * time.Minute, DefaultRetention, 0}

	allSeries = []Series{Minutes, Hours, quarters, BadSteps, ConsumerHours, ConsumerDays}
)

func objectiveKey(kind byte, id api.ObjectiveID) []byte {
	return usage.AppendString(usage.AppendString([]byte{kind}, string(id.Group)), id.Name)
}

func (s Series) key(id api.ObjectiveID, at time.Time) []byte {
	return binary.BigEndian.AppendUint64(objectiveKey(s.kind, id), uint64(max(at.Truncate(s.Step).UnixMilli(), 0)))
}

// Objective is what the nodes of a group have declared.
type Objective struct {
	ID api.ObjectiveID
	usage.Objective
	// Revision has these terms, and last declared them at Declared.
	Revision binnacle.Revision
	Declared time.Time
	// Reported has the times for which some node has reported, in order. It is never empty.
	Reported []Span
	// Retired says that the nodes go on without the objective. Its counts stay in case it returns.
	Retired bool
	// KeptSince is the time before which an older version has deleted the Hours.
	KeptSince time.Time
}

// Span is a range of time that includes its ends.
type Span struct{ From, To time.Time }

// Has reports whether t is in s.
func (s Span) Has(t time.Time) bool { return !t.Before(s.From) && !t.After(s.To) }

// LastReport returns the step of the newest report.
func (o *Objective) LastReport() time.Time { return o.Reported[len(o.Reported)-1].To }

// declare notes a report, in any order, and returns whether o has changed. While a group runs
// several revisions, the terms are those of the newest.
func (o *Objective) declare(e usage.Endpoint, at time.Time) (changed bool) {
	if age := at.Sub(o.Declared); age > Silence || age >= 0 && e.Revision >= o.Revision {
		changed = age > 0 || e.Revision != o.Revision || e.Objective != o.Objective
		o.Objective, o.Revision, o.Declared, o.Retired = e.Objective, e.Revision, at, false
	}
	i, _ := slices.BinarySearchFunc(o.Reported, at, func(s Span, t time.Time) int { return s.To.Compare(t) })
	if i < len(o.Reported) && o.Reported[i].Has(at) {
		return changed
	}
	spans := slices.Concat(o.Reported[:i], []Span{{at, at}}, o.Reported[i:]) // Readers share the old slice.
	for j := len(spans) - 1; j > 0; j-- {
		if spans[j].From.Sub(spans[j-1].To) <= Silence || j == 1 && len(spans) > maxSpans {
			spans[j-1].To = spans[j].To
			spans = slices.Delete(spans, j, j+1)
		}
	}
	o.Reported = spans
	return true
}

func (s *Store) putObjectiveLocked(w pebble.Writer, o Objective) error {
	o.KeptSince = cmp.Or(o.KeptSince, beginning)
	value, err := json.Marshal(o)
	if err != nil {
		return err
	}
	s.objectives[o.ID] = o
	return w.Set(objectiveKey(kindObjective, o.ID), value, pebble.NoSync)
}

func (s *Store) loadObjectiveLocked(_, value []byte) error {
	var o Objective
	err := json.Unmarshal(value, &o)
	if err == nil && len(o.Reported) > 0 {
		o.KeptSince = cmp.Or(o.KeptSince, time.Now().Add(-keepVerdicts))
		s.objectives[o.ID] = o
	}
	return err
}

// declareAll notes the objectives of a report, and returns their ids. Those beyond the bound are zero.
func (s *Store) declareAll(b *pebble.Batch, group binnacle.Group, r *usage.Report) (ids []api.ObjectiveID, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ids = make([]api.ObjectiveID, len(r.Endpoints))
	for i, e := range r.Endpoints {
		id := api.ObjectiveID{Group: group, Name: api.ServiceObjective}
		if e.Route != "" {
			id.Name = binnacle.Line(e.Method + " " + e.Route)
		}
		o, known := s.objectives[id]
		if !known && len(s.objectives) >= maxObjectives {
			s.tooMany.Do(func() {
				s.o.Log.Error("there are too many objectives, so new ones are not counted", "limit", maxObjectives)
			})
			continue
		}
		ids[i], o.ID = id, id
		if o.declare(e, r.Time.Truncate(usage.Step).UTC()) {
			err = errors.Join(err, s.putObjectiveLocked(b, o))
		}
	}
	return ids, err
}

// addVerdicts writes a report of objectives, whose consumers are numbers, to all series.
func (s *Store) addVerdicts(b *pebble.Batch, from binnacle.Origin, r *usage.Report, _ time.Time) error {
	ids, err := s.declareAll(b, from.Group, r)
	add := func(to Series, objective int, suffix []byte, c usage.Counts) {
		if id := ids[objective]; id.Name != "" && len(c.Results) > 0 {
			err = errors.Join(err, b.Merge(append(to.key(id, r.Time), suffix...), sum{r.Time, r.Time, c}.append(nil), nil))
		}
	}
	totals := make([]usage.Counts, len(ids))
	for _, row := range r.Rows {
		totals[row.Endpoint].Add(row.Counts)
		if number := []byte(r.Consumers[row.Consumer]); idOf(number) != 0 {
			add(ConsumerHours, row.Endpoint, number, row.Counts)
			add(ConsumerDays, row.Endpoint, number, row.Counts)
		}
	}
	for i, c := range totals {
		add(Minutes, i, nil, c)
		add(Hours, i, nil, c)
		if _, ok := sliceAt(r.Time); ok {
			add(quarters, i, nil, c)
		}
		if verdictsOf(c).Bad() > 0 {
			add(BadSteps, i, usage.AppendNumbers(nil, uint64(r.Endpoints[i].Revision)), c)
		}
	}
	return err
}

func verdictsOf(c usage.Counts) api.ObjectiveCounts {
	v := api.ObjectiveCounts{Requests: c.Requests()}
	for _, r := range c.Results {
		switch r.Status {
		case usage.Failed:
			v.Failed += r.N
		case usage.Slow:
			v.Slow += r.N
		}
	}
	return v
}

// Objectives returns those that are not retired and were reported within the longest window, in no order.
func (s *Store) Objectives() ([]Objective, error) {
	all, err := s.AllObjectives()
	return slices.DeleteFunc(all, func(o Objective) bool { return o.Retired || time.Since(o.LastReport()) > keepVerdicts+day }), err
}

// AllObjectives also returns the former ones that still have counts.
func (s *Store) AllObjectives() (all []Objective, err error) {
	err = s.use(false, func(*pebble.DB) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		all = slices.Collect(maps.Values(s.objectives))
		return nil
	})
	return all, err
}

// Retire hides an objective until a node declares it again.
func (s *Store) Retire(id api.ObjectiveID) error {
	if s.full() {
		return errFull
	}
	return s.use(false, func(db *pebble.DB) error {
		s.writing.Lock()
		defer s.writing.Unlock()
		s.mu.Lock()
		defer s.mu.Unlock()
		o, known := s.objectives[id]
		o.Retired = true
		if !known {
			return nil
		}
		return s.putObjectiveLocked(db, o)
	})
}

// Verdicts is one sum of a Series.
type Verdicts struct {
	api.BudgetStep
	// Consumer and Revision are set if the series has them. An erased consumer is empty.
	Consumer string
	Revision binnacle.Revision
}

// ScanVerdicts yields the sums of an objective from the step of since on, the oldest first.
func (s *Store) ScanVerdicts(ctx context.Context, id api.ObjectiveID, of Series, since time.Time, yield func(Verdicts)) error {
	var names map[consumerID]string
	if of.by == tally.ByConsumer {
		names = s.namesByID()
	}
	return s.use(false, func(db *pebble.DB) error {
		it, err := db.NewIter(nil)
		if err != nil {
			return err
		}
		defer it.Close()
		var counted sum
		lower := of.key(id, since)
		return between(it, lower, append(objectiveKey(of.kind, id), 0xff), func(key, value []byte) error {
			counted.Reset()
			counted.first = time.Time{}
			if err := errors.Join(counted.MergeNewer(value), ctx.Err(), s.closing.Err()); err != nil {
				return err
			}
			v := Verdicts{BudgetStep: api.BudgetStep{Time: counted.first.Truncate(of.Step).UTC(), ObjectiveCounts: verdictsOf(counted.Counts)}}
			switch suffix := usage.NewDecoder(key[len(lower):]); of.by {
			case tally.ByConsumer:
				v.Consumer = names[idOf(suffix.Rest)]
			case tally.ByRevision:
				v.Revision = binnacle.Revision(suffix.Uvarint())
			}
			yield(v)
			return nil
		})
	})
}

// VerdictsIncompleteSince returns the first time from since on for which reports of a group's
// objectives are late or lost, or zero.
func (s *Store) VerdictsIncompleteSince(g binnacle.Group, since time.Time) time.Time {
	return s.period(kindVerdictProcess, &tally.UsageQuery{Scope: tally.OfGroup(g)}, since, time.Now()).IncompleteSince
}

// expireVerdicts deletes old sums, and the objectives that have none left. Only the sums by
// consumer follow Options.Retention.
func (s *Store) expireVerdicts(b *pebble.Batch, now time.Time) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, o := range s.objectives {
		for _, series := range allSeries {
			if series.by == tally.ByConsumer {
				series.Keep = min(series.Keep, s.o.Retention)
			}
			err = errors.Join(err, b.DeleteRange(objectiveKey(series.kind, id), series.key(id, now.Add(-series.Keep)), nil))
		}
		if now.Sub(o.LastReport()) > Hours.Keep+day {
			delete(s.objectives, id)
			err = errors.Join(err, b.Delete(objectiveKey(kindObjective, id), nil))
		}
	}
	return err
}
