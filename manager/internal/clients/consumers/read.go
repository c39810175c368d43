package consumers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

const (
	// maxRows bounds the result of Usage, at about 40 MiB.
	maxRows = 100_000
	// partRows bounds the rows that a scan holds. It reads a step with more in several parts.
	partRows = 50_000
	// maxSteps bounds the steps of a query.
	maxSteps = 11_000
)

var errPartFull = errors.New("the part has too many rows")

// Usage implements tally.Consumers. It fails beyond 100,000 rows, and Scan does not.
func (s *Store) Usage(ctx context.Context, q tally.UsageQuery) (tally.Usage, error) {
	q.Until = q.Until.Add(usage.Step - 1).Truncate(usage.Step) // Gates judge the newest requests too.
	var rows []tally.UsageRow
	rest := map[time.Time]int{} // the index of each step's rest in rows
	u, err := s.Scan(ctx, q, func(row tally.UsageRow) error {
		key := row.UsageKey
		key.Time = time.Time{}
		if q.Keep != nil && !slices.Contains(q.Keep, key) {
			if i, ok := rest[row.Time]; ok {
				rows[i].Add(row.Counts)
				return nil
			}
			rest[row.Time] = len(rows)
			row = tally.UsageRow{UsageKey: tally.UsageKey{Time: row.Time, Rest: true}, Counts: row.Counts}
		}
		if rows = append(rows, row); len(rows) > maxRows {
			return fmt.Errorf("%w: it has more than %d rows; select fewer consumers or endpoints", tally.ErrUsageQuery, maxRows)
		}
		return nil
	})
	u.Rows = rows
	return u, err
}

// Scan is Usage in bounded memory, and without Keep. It passes the rows to yield, the oldest step first.
func (s *Store) Scan(ctx context.Context, q tally.UsageQuery, yield func(tally.UsageRow) error) (tally.Usage, error) {
	p, err := s.plan(q, time.Now())
	if err != nil {
		return tally.Usage{}, err
	}
	return tally.Usage{Since: p.Since, Until: p.Until, Every: p.Every, IncompleteSince: p.IncompleteSince}, s.scan(ctx, q, p, yield)
}

func (s *Store) scan(ctx context.Context, q tally.UsageQuery, p plan, yield func(tally.UsageRow) error) error {
	sc := &scan{UsageQuery: q, yield: yield, keyIndex: map[tally.UsageKey]int{}, stored: map[string]int{}}
	return s.use(false, func(db *pebble.DB) (err error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(s.closing, cancel)()
		if sc.it, err = db.NewIter(nil); err != nil {
			return err
		}
		defer sc.it.Close()
		if found, err := s.prepare(db, sc); !found {
			return err
		}
		for from := p.firstStep(); timerange.Later(from, p.Since).Before(p.end) && err == nil; {
			to := p.end
			if p.Every > 0 {
				sc.time, to = from, timerange.EarlierSet(from.Add(p.Every), to)
			}
			err, from = sc.readPart(ctx, p.pieces(timerange.Later(from, p.Since), to), 0, 1), to
		}
		return err
	})
}

// prepare gives a scan the consumers that it needs. It returns false if it can have no rows.
func (s *Store) prepare(db *pebble.DB, sc *scan) (bool, error) {
	sc.consumers = map[consumerID]*consumer{}
	s.mu.Lock()
	for _, name := range sc.Consumer.Only {
		if e, known := s.names.byName[name]; known {
			sc.selected.Only = append(sc.selected.Only, e.id)
			sc.consumers[e.id] = &consumer{name: name}
		}
	}
	for _, name := range sc.Consumer.Not {
		if e, known := s.names.byName[name]; known {
			sc.selected.Not = append(sc.selected.Not, e.id)
		}
	}
	if sc.Consumer.Only == nil && sc.By&tally.ByConsumer != 0 {
		for name, e := range s.names.byName {
			sc.consumers[e.id] = &consumer{name: name}
		}
	}
	s.mu.Unlock()
	if sc.Consumer.Only != nil && sc.selected.Only == nil {
		return false, nil
	} else if sc.By&tally.ByConsumer == 0 {
		clear(sc.consumers)
		return true, nil
	}
	err := eachSeen(db, func(_ []byte, id consumerID, group string, seen sum) {
		if c := sc.consumers[id]; c != nil && selectsGroup(&sc.UsageQuery, binnacle.Group(group)) {
			c.seen.cover(seen.first, seen.last)
		}
	})
	return err == nil, err
}

type consumer struct {
	name string
	seen sum
}

// scan is one query while it is being answered.
type scan struct {
	tally.UsageQuery
	yield     func(tally.UsageRow) error
	it        *pebble.Iterator
	selected  filter.Set[consumerID]   // Consumer, by number
	consumers map[consumerID]*consumer // those that are told apart

	keys     []tally.UsageKey // without consumer and time
	keyIndex map[tally.UsageKey]int
	stored   map[string]int // keyOf, by the end of a sum's key
	report   usage.Report

	time        time.Time
	part, parts uint64
	rows        map[rowID]*sum
}

type rowID struct {
	consumer consumerID
	key      uint32
}

func selectsGroup(q *tally.UsageQuery, g binnacle.Group) bool {
	return q.Group.Has(g) && (q.Groups == nil || slices.Contains(q.Groups, g))
}

// keyOf returns the index in keys of what is left of k, or -1 if k is not selected.
func (sc *scan) keyOf(k tally.UsageKey) int {
	if !selectsGroup(&sc.UsageQuery, k.Group) || !sc.HasEndpoint(k.Method, k.Route) || !sc.Revision.Has(k.Revision) {
		return -1
	}
	var left tally.UsageKey
	if sc.By&tally.ByGroup != 0 {
		left.Group = k.Group
	}
	if sc.By&tally.ByEndpoint != 0 {
		left.Method, left.Route = k.Method, k.Route
	}
	if sc.By&tally.ByNode != 0 {
		left.Node = k.Node
	}
	if sc.By&tally.ByRevision != 0 {
		left.Revision = k.Revision
	}
	i, ok := sc.keyIndex[left]
	if !ok {
		i = len(sc.keys)
		sc.keyIndex[left], sc.keys = i, append(sc.keys, left)
	}
	return i
}

// row returns the sum to which some counts belong, or nil.
func (sc *scan) row(id consumerID, key int) *sum {
	if key < 0 || !sc.selected.Has(id) {
		return nil
	}
	if sc.consumers[id] == nil {
		id = 0
	}
	if (uint64(id)+uint64(key))%sc.parts != sc.part {
		return nil
	}
	k := rowID{id, uint32(key)}
	row := sc.rows[k]
	if row == nil {
		row = new(sum)
		sc.rows[k] = row
	}
	return row
}

// readPart yields one of several parts of a step's rows.
func (sc *scan) readPart(ctx context.Context, pieces []piece, part, parts uint64) (err error) {
	sc.part, sc.parts, sc.rows = part, parts, map[rowID]*sum{}
	for i := 0; i < len(pieces) && err == nil; i++ {
		err = sc.readPiece(ctx, pieces[i])
	}
	if errors.Is(err, errPartFull) {
		if err := sc.readPart(ctx, pieces, part, 2*parts); err != nil {
			return err
		}
		return sc.readPart(ctx, pieces, part+parts, 2*parts)
	}
	for id, sum := range sc.rows {
		if err != nil {
			break
		}
		row := tally.UsageRow{UsageKey: sc.keys[id.key], Counts: sum.Counts, Last: sum.last.UTC()}
		if c := sc.consumers[id.consumer]; c != nil {
			row.Consumer, row.FirstSeen, row.LastSeen = c.name, c.seen.first.UTC(), c.seen.last.UTC()
		}
		row.Time = sc.time
		err = sc.yield(row)
	}
	return err
}

func (sc *scan) readPiece(ctx context.Context, p piece) error {
	lower, upper, add := p.key(p.from), p.key(p.to), sc.addSum
	if p.tier == tiers[0] {
		add = sc.addReport
	} else if only := sc.selected.Single(); only != 0 {
		lower, upper = only.append(lower), (only + 1).append(p.key(p.from))
	}
	return between(sc.it, lower, upper, func(key, value []byte) error {
		if len(sc.rows) > partRows {
			return errPartFull
		} else if err := ctx.Err(); err != nil {
			return err
		}
		return add(key, value)
	})
}

func (sc *scan) addSum(key, value []byte) error {
	const startBytes = 9
	id, rest := idOf(key[startBytes:]), key[startBytes+idBytes:]
	i, ok := sc.stored[string(rest)]
	if !ok {
		d := usage.NewDecoder(rest)
		i = sc.keyOf(tally.UsageKey{Group: binnacle.Group(d.Bytes()), Method: string(d.Bytes()), Route: string(d.Bytes())})
		sc.stored[string(rest)] = i
	}
	if row := sc.row(id, i); row != nil {
		return row.MergeNewer(value)
	}
	return nil
}

func (sc *scan) addReport(_, value []byte) error {
	d, r := usage.NewDecoder(value), &sc.report
	group, node := binnacle.Group(d.Bytes()), binnacle.NodeID(d.Bytes())
	if !selectsGroup(&sc.UsageQuery, group) || !sc.Node.Has(node) {
		return nil
	}
	if err := r.Decode(d.Rest); err != nil {
		return err
	}
	keys := make([]int, len(r.Endpoints))
	for i, e := range r.Endpoints {
		keys[i] = sc.keyOf(tally.UsageKey{Group: group, Node: node, Method: e.Method, Route: e.Route, Revision: e.Revision})
	}
	for _, counted := range r.Rows {
		if row := sc.row(idOf(r.Consumers[counted.Consumer]), keys[counted.Endpoint]); row != nil {
			row.cover(r.Time, r.Time)
			row.Add(counted.Counts)
		}
	}
	return nil
}
