package consumers

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

var service = &usage.Endpoint{Revision: 1, Objective: usage.Objective{Target: 99, Window: usage.MaxWindow}}

// A pod has a worker, and a spool of its reports.
type pod struct {
	origin   binnacle.Origin
	counters [2]*usage.Counter
	spool    [][]byte
	unsent   []*served
}

// served is a line of the clients' log.
type served struct {
	time     time.Time
	consumer string
	node     binnacle.NodeID
	stored   time.Time // zero if no manager has it
}

// A season is three managers and their pods. The managers have no logs to replicate, so they get
// each other's reports only by comparing.
type season struct {
	t        *testing.T
	rng      *rand.Rand
	managers [3]*Store
	away     [3]bool
	compared [3][3]time.Time
	pods     [3]*pod
	started  int
	log      []*served
}

func newSeason(t *testing.T, seed uint64) *season {
	y := &season{t: t, rng: rand.New(rand.NewPCG(seed, 0))}
	for i := range y.managers {
		y.open(i, t.TempDir())
	}
	for i := range y.pods {
		y.startPod(i)
	}
	return y
}

func (y *season) open(i int, dataDir string) {
	y.managers[i] = openStore(y.t, Options{
		Dir: filepath.Join(dataDir, Folder), HasPeers: func() bool { return true },
		Node: func(id binnacle.NodeID) (string, bool) {
			return "name of " + string(id), !slices.ContainsFunc(y.pods[:], func(p *pod) bool { return p != nil && p.origin.Node == id })
		},
	})
	y.compared[i] = [3]time.Time{}
}

// replace gives a manager a new disk, with a copy of another's store.
func (y *season) replace(i, from int) {
	dataDir := y.t.TempDir()
	must(y.t, errors.Join(y.managers[i].Close(), y.managers[from].Snapshot(filepath.Join(dataDir, Folder))))
	y.open(i, dataDir)
}

func (y *season) startPod(i int) {
	y.started++
	p := &pod{origin: binnacle.Origin{Node: binnacle.NodeID(fmt.Sprint("pod-", y.started)), Group: "edge"}, counters: [2]*usage.Counter{usage.NewCounter(), usage.NewObjectiveCounter()}}
	p.counters[1].Declare([]*usage.Endpoint{service})
	for _, c := range p.counters {
		c.Open()
	}
	y.pods[i] = p
	y.report(p, (*usage.Counter).Take)
}

// report sends the spool to any manager that is there.
func (y *season) report(p *pod, take func(*usage.Counter) [][]byte) {
	p.spool = slices.Concat(p.spool, take(p.counters[0]), take(p.counters[1]))
	for _, i := range y.rng.Perm(3) {
		if y.away[i] {
			continue
		}
		for _, report := range p.spool {
			must(y.t, y.managers[i].Write(p.origin, report))
		}
		for _, r := range p.unsent {
			r.stored = time.Now()
		}
		p.spool, p.unsent = nil, nil
	}
}

// serve plays one step with requests.
func (y *season) serve() {
	for _, p := range y.pods {
		for range 1 + y.rng.IntN(3) {
			r := &served{time: time.Now(), consumer: fmt.Sprint("customer-", y.rng.IntN(4)), node: p.origin.Node}
			p.counters[0].Add(usage.Request{Consumer: r.consumer, Endpoint: orders, Status: 200, End: r.time})
			p.counters[1].Add(usage.Request{Consumer: r.consumer, Endpoint: service, Status: usage.Good, End: r.time})
			y.log, p.unsent = append(y.log, r), append(p.unsent, r)
		}
		y.report(p, (*usage.Counter).Take)
	}
}

// tend does what the loops of the managers do.
func (y *season) tend() {
	for i, s := range y.managers {
		if y.away[i] {
			continue
		}
		released := time.Now()
		for j, peer := range y.managers {
			if i == j {
				continue
			}
			if !y.away[j] {
				var err error
				y.compared[i][j], err = s.Compare(y.t.Context(), peer, y.compared[i][j])
				must(y.t, err)
			}
			released = timerange.Earlier(released, y.compared[j][i])
		}
		s.Release(released)
		must(y.t, errors.Join(s.endSilent(time.Now()), s.expire(time.Now())))
	}
}

// pass lets up to d pass with closed stores (see stopFor), and then serves.
func (y *season) pass(d time.Duration) {
	for _, s := range y.managers {
		must(y.t, s.Close())
	}
	time.Sleep(d - time.Duration(y.rng.Int64N(int64(time.Hour))))
	for i, s := range y.managers {
		y.managers[i] = openStore(y.t, s.o)
	}
	y.serve()
	y.tend()
}

// harmless plays the faults that lose nothing.
func (y *season) harmless() {
	y.away = [3]bool{true, true, true}
	y.pass(day)
	m := y.rng.Perm(3)
	y.away[m[0]], y.away[m[1]] = false, false
	p := y.rng.IntN(3)
	y.report(y.pods[p], (*usage.Counter).Close)
	y.startPod(p)
	y.pass(2 * day)
	y.pass(2 * day)
	y.replace(m[0], m[1]) // before the third has seen its reports
	y.away = [3]bool{}
	y.pass(day)
}

func (y *season) losePod() {
	y.away = [3]bool{true, true, true}
	y.pass(day)
	y.away = [3]bool{}
	y.startPod(y.rng.IntN(3))
	y.pass(day)
}

func (y *season) restore() {
	backup, dataDir, taken := filepath.Join(y.t.TempDir(), Folder), y.t.TempDir(), time.Now()
	must(y.t, y.managers[0].Snapshot(backup))
	y.pass(day)
	for range 2 { // The backup knows nothing of the pod in between.
		y.report(y.pods[0], (*usage.Counter).Close)
		y.startPod(0)
		y.pass(day)
	}
	for _, r := range y.log {
		if r.stored.After(taken) {
			r.stored = time.Time{}
		}
	}
	must(y.t, errors.Join(y.managers[0].Close(), Restore(backup, taken, dataDir)))
	y.open(0, dataDir)
	y.replace(1, 0)
	y.replace(2, 0)
	y.pass(day)
}

// check compares the usage and the verdicts of a range with the clients' log.
func (y *season) check(s *Store, since, until time.Time, final bool) {
	list, err := s.List(y.t.Context(), api.ConsumerQuery{Since: since, Until: until}, filter.Groups{})
	must(y.t, err)
	objectives, err := s.AllObjectives()
	must(y.t, err)
	verdicts, ofVerdicts, err := s.VerdictsIn(objectives[0], since, until)
	must(y.t, err)
	got, want := map[string]uint64{}, map[string]uint64{}
	for _, row := range list.Rows {
		got[row.Consumer] = row.Requests
	}
	var lost []*served
	for _, r := range y.log {
		if r.time.Before(since) || !r.time.Before(until) {
			continue
		} else if r.stored.IsZero() {
			lost = append(lost, r)
		} else {
			want[r.consumer]++
		}
	}
	if !maps.Equal(got, want) || verdicts.Requests != list.Total.Requests || final != (len(lost) == 0) {
		y.t.Fatalf("from %v: got %v and %d verdicts; want %v, with %d lost", since, got, verdicts.Requests, want, len(lost))
	}
	for _, p := range []api.Period{{Since: list.Since, Until: list.Until, Finality: list.Finality}, ofVerdicts} {
		if !p.Since.Equal(since) || !p.Until.Equal(until) || p.Final != final {
			y.t.Fatalf("%v to %v: got %+v; want final: %v", since, until, p, final)
		}
		for _, r := range lost {
			if !slices.ContainsFunc(p.Gaps, func(g api.UsageGap) bool {
				return Span{g.Since, g.Until}.Has(r.time) && (g.Cause == api.GapRestored || g.NodeName == "name of "+string(r.node))
			}) {
				y.t.Fatalf("no gap covers %+v: %+v", r, p.Gaps)
			}
		}
	}
}

// TestBillingThroughFaults plays each fault once, with months in UTC. March loses nothing, and
// April loses requests. The slow TestTwoMonthsOfBilling adds time zones and other orders of faults.
func TestBillingThroughFaults(t *testing.T) {
	if testing.Short() {
		t.Skip("it checks values, and is too slow under the race detector")
	}
	synctest.Test(t, func(t *testing.T) {
		march := time.Date(2000, time.March, 1, 0, 0, 0, 0, time.UTC)
		april := march.AddDate(0, 1, 0)
		may := march.AddDate(0, 2, 0)

		y := newSeason(t, 0)
		y.pass(time.Until(march) + day)
		y.harmless()
		y.pass(time.Until(april) + day)
		y.losePod()
		y.restore()
		y.pass(time.Until(may) + day)

		for _, s := range y.managers {
			y.check(s, march, april, true)
			y.check(s, april, may, false)
		}
	})
}

// TestAdjacentRangesShareNoRequest also has a turn of a month that an older version has counted.
func TestAdjacentRangesShareNoRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rng, s, c, began := rand.New(rand.NewPCG(3, 4)), openStore(t, Options{}), usage.NewCounter(), time.Now()
		s = stopFor(t, s, 60*day+9*time.Hour)
		someTime := func() time.Time {
			turn := began.AddDate(0, rng.IntN(3), 0)
			return timerange.EarlierSet(turn.Add(time.Duration(rng.Int64N(int64(3*day)))-36*time.Hour), time.Now().Add(-time.Second))
		}
		const requests = 600
		for range requests {
			c.Add(usage.Request{Consumer: "acme", Endpoint: orders, End: someTime()})
		}
		for _, report := range c.Take() {
			must(t, s.Write(gw1, report))
		}
		must(t, errors.Join(s.db.DeleteRange(sliceTier.key(beginning), sliceTier.key(began.Add(5*time.Hour)), nil), s.expire(time.Now())))
		for range 50 {
			ends := []time.Time{began.Add(-2 * day), time.Now()}
			for range 8 {
				ends = append(ends, someTime())
			}
			slices.SortFunc(ends, time.Time.Compare)
			total, covered := uint64(0), ends[0]
			for i := 1; i < len(ends); i++ {
				step := []time.Duration{0, 7 * time.Minute, time.Hour, day, 31 * day}[rng.IntN(5)]
				list, err := s.List(t.Context(), api.ConsumerQuery{Since: ends[i-1], Until: ends[i], Step: step}, filter.Groups{})
				if err != nil || !list.Since.Equal(covered) {
					t.Fatalf("the range from %v begins at %v, %v; want %v", ends[i-1], list.Since, err, covered)
				}
				total, covered = total+list.Total.Requests, list.Until
			}
			if total != requests {
				t.Fatalf("the ranges between %v have %d requests; want %d", ends, total, requests)
			}
		}
	})
}

// TestWhatNoPeerKeepsStaysMarked has more processes than fit a page.
func TestWhatNoPeerKeepsStaysMarked(t *testing.T) {
	const processes = 2*processesPage + 1
	for _, keeps := range []bool{true, false} {
		peer, s := openStore(t, Options{HasPeers: func() bool { return keeps }}), openStore(t, Options{})
		for range processes {
			call(t, peer, "acme")
		}
		_, err := s.Compare(t.Context(), peer, time.Time{})
		must(t, errors.Join(err, s.Close()))
		list, err := openStore(t, s.o).List(t.Context(), api.ConsumerQuery{}, filter.Groups{})
		if gaps := len(list.Gaps) + list.MoreGaps; err != nil || int(list.Total.Requests)+gaps != processes || (gaps == 0) != keeps {
			t.Errorf("with a journal: %v: got %d requests and %d gaps, %v", keeps, list.Total.Requests, gaps, err)
		}
	}
}

func TestAKilledWorkerLeavesAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, c, began := openStore(t, Options{}), usage.NewCounter(), time.Now()
		c.Open()
		must(t, s.Write(gw1, c.Take()[0]))
		afterAMinute := func(cause api.GapCause, length time.Duration) {
			t.Helper()
			must(t, s.endSilent(time.Now()))
			time.Sleep(time.Minute)
			list, err := s.List(t.Context(), api.ConsumerQuery{}, filter.Groups{})
			if err != nil || len(list.Gaps) != 1 || list.Gaps[0].Cause != cause || list.Gaps[0].Until.Sub(began) != length {
				t.Fatalf("got %+v, %v; want a gap of %v that is %s", list.Gaps, err, length, cause)
			}
		}
		afterAMinute(api.GapLate, time.Minute)
		afterAMinute(api.GapLate, 2*time.Minute) // The node may only be cut off.
		s.Heard(gw1.Node, time.Now())
		afterAMinute(api.GapUnclosed, 2*time.Minute+usage.Step)
	})
}
