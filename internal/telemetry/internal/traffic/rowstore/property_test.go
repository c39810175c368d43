package rowstore_test

import (
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/views"
)

var seeds = flag.Uint64("seeds", 1, "how many seeds the property test plays")

type request struct {
	tally.Key
	at time.Time
}

// TestAgainstAList compares the store with a plain list of requests. Nodes restart and take revisions.
// Their exports are repeated, and arrive in any order after an outage. The store is closed and killed.
func TestAgainstAList(t *testing.T) { playAgainstAList(t, 0, *seeds) }

func playAgainstAList(t *testing.T, first, count uint64) {
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rng := rand.New(rand.NewPCG(seed, 0))
				time.Sleep(23*time.Hour + 45*time.Minute) // An hour and a day end on the way.
				s, begin := newSite(t), time.Now()
				const steps = 180
				requests, sent := play(s, rng, steps)
				for _, wait := range []time.Duration{2 * time.Minute, 48 * time.Hour} {
					s.pass(wait)
					if since := s.IncompleteSince(""); !since.IsZero() {
						t.Errorf("got incomplete since %v; want whole counts", since)
					}
					compareCounts(s, requests, begin.AddDate(0, 0, -2), time.Now(), rng)
					for range 30 {
						from := rng.IntN(steps)
						since := begin.Add(time.Duration(from) * tally.Step)
						until := since.Add(time.Duration(1+rng.IntN(1+rng.IntN(steps-from))) * tally.Step)
						compareCounts(s, requests, since, until, rng)
						compareRollup(s, requests, since, until, rng)
						s.wantSamples(since.UnixMilli()+rng.Int64N(traffic.Step), since.UnixMilli()+rng.Int64N(traffic.Minute), sent)
					}
					s.wantSamples(0, math.MaxInt64, sent)
					if s.follower.n != uint64(len(requests)) {
						t.Errorf("the follower has %d requests; want %d", s.follower.n, len(requests))
					}
				}
			})
		})
	}
}

func play(s *site, rng *rand.Rand, steps int) (requests []request, sent []*gateway) {
	gateways := []*gateway{newGateway("a", 0), newGateway("b", 0), newGateway("c", 0)}
	spools, outageUntil := make([][]*gateway, len(gateways)), make([]int, len(gateways))
	for n := 1; n <= steps; n++ {
		s.pass(tally.Step)
		for i, g := range gateways {
			for range 1 + rng.IntN(6) {
				route, status := fmt.Sprint("/", rng.IntN(1+rng.IntN(8))), []int{200, 200, 200, 401, 500}[rng.IntN(5)]
				g.serve(route, status, int32(rng.NormFloat64()*150)-1500)
				requests = append(requests, request{tally.Key{Node: g.Node, Revision: g.Revision, Route: route, Status: status}, time.Now()})
			}
			sent = append(sent, g.export())
			spools[i] = append(spools[i], sent[len(sent)-1])
			if n >= outageUntil[i] || n == steps {
				deliver(s, rng, spools[i])
				spools[i] = nil
			}
			switch rng.IntN(40) {
			case 0:
				gateways[i] = newGateway(string(g.Node), n)
			case 1:
				g.Revision = binnacle.Revision(1 + rng.IntN(3))
			case 2, 3:
				outageUntil[i] = n + 2 + rng.IntN(1+rng.IntN(50))
			}
		}
	}
	return requests, sent
}

func deliver(s *site, rng *rand.Rand, spool []*gateway) {
	switch last := len(spool) - 1; rng.IntN(3) {
	case 0: // as a node does
		spool = append([]*gateway{spool[last]}, spool[:last]...)
	case 1:
		rng.Shuffle(len(spool), func(i, j int) { spool[i], spool[j] = spool[j], spool[i] })
	}
	for i, x := range spool {
		s.write(x)
		switch rng.IntN(60) {
		case 0:
			s.check(s.Close())
			s.open()
		case 1:
			s.crash(100)
		case 2:
			s.check(s.Sync())
			s.crash(0)
		}
		if rng.IntN(7) == 0 {
			s.write(spool[rng.IntN(i+1)])
		}
	}
}

func compareCounts(s *site, requests []request, since, until time.Time, rng *rand.Rand) {
	nodes, routes := rng.IntN(2) == 0, rng.IntN(2) == 0
	for signal, lowest := range map[tally.Signal]int{tally.Responses: 0, tally.ExplainedResponses: 400} {
		differences := s.count(signal, since, until, nodes, routes)
		for _, r := range requests {
			if r.at.After(since) && !r.at.After(until) && r.Status >= lowest {
				differences[project(r.Key, nodes, routes)]--
			}
		}
		maps.DeleteFunc(differences, func(_ tally.Key, n float64) bool { return n == 0 })
		if len(differences) > 0 {
			s.t.Fatalf("signal %d from %v to %v: got differences from the list: %v", signal, since, until, differences)
		}
	}
}

// compareRollup wants each sample of a roll-up to have the requests up to its time, and each request a sample.
func compareRollup(s *site, requests []request, since, until time.Time, rng *rand.Rand) {
	name := []string{binnacle.RollupGroup, binnacle.RollupNode, binnacle.RollupNodeEven, binnacle.RollupEndpoint, binnacle.RollupFailedRequests}[rng.IntN(5)]
	roll := &views.Rollups[slices.IndexFunc(views.Rollups[:], func(r views.Rollup) bool { return r.Name == name })]
	got, times := s.rollup(name, since, until), map[string][]int64{}
	for _, r := range requests {
		r.Method, r.Outcome, r.Reason, r.Derived = "GET", binnacle.OutcomeOf(r.Status, ""), reason.OfResponse(r.Status, "", true), true
		if roll.IsCounter() && r.Reason == "" {
			continue
		}
		sender := roll.SenderKey(binnacle.Origin{Node: r.Node, Group: "edge", Managed: true, Revision: r.Revision})
		id := roll.Labels(sender, roll.AttrKey(&r.Key)).MatchLabels(false).String()
		times[id] = append(times[id], r.at.UnixMilli())
		if r.at.After(since) && r.at.Before(until) && got[id][r.at.UnixMilli()] == 0 {
			s.t.Fatalf("%s%s has no sample at %v", name, id, r.at)
		}
	}
	for id, samples := range got {
		for at, n := range samples {
			if want, _ := slices.BinarySearch(times[id], at+1); n != float64(want) {
				s.t.Fatalf("%s%s at %v, read from %v: got %v; want %d", name, id, time.UnixMilli(at), since, n, want)
			}
		}
	}
}
