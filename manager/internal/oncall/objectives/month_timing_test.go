package objectives

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/outages"
)

// These benchmarks first play 30 days in virtual time, so run them with -benchtime 1x. They report the CPU
// time of the process, which a busy machine changes little.

// inBubble runs a benchmark in virtual time, for which package synctest needs a testing.T.
func inBubble(b *testing.B, run func(*shop)) {
	all := func(string, string) (bool, error) { return true, nil }
	test := func(t *testing.T) { synctest.Test(t, func(t *testing.T) { run(openShop(t)) }) }
	if !testing.RunTests(all, []testing.InternalTest{{Name: b.Name(), F: test}}) {
		b.Fail()
	}
	b.ReportMetric(0, "ns/op")
}

func (s *shop) cpuTime(f func()) time.Duration {
	now := func() time.Duration {
		var u syscall.Rusage
		s.check(syscall.Getrusage(syscall.RUSAGE_SELF, &u))
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	before := now()
	f()
	return now() - before
}

// serveAll gives each endpoint some requests with different durations, and a few that are not served.
func serveAll(g *stockGateway, rng *rand.Rand, endpoints, durations int) {
	for i := range endpoints {
		route := fmt.Sprint("/", i)
		for range durations {
			took := time.Duration(math.Exp(rng.NormFloat64()) * float64(40*time.Millisecond))
			g.serve(route, http.StatusOK, http.StatusOK, took, 1+rng.Uint64N(200))
		}
		if rng.IntN(20) < durations {
			g.serve(route, http.StatusUnauthorized, http.StatusUnauthorized, time.Millisecond, 3)
			g.serve(route, http.StatusInternalServerError, http.StatusNotFound, 20*time.Millisecond, 1)
		}
	}
}

// playMonth fills all hours and days of the store. To save time, the requests of an hour lie in one step, and a
// replica with one endpoint stands for the exports between. Each third day has an incident.
func (s *shop) playMonth(rng *rand.Rand, endpoints int) {
	const beat = 5 * time.Minute

	busy, idle := newStockGateway("busy"), newStockGateway("idle")
	idle.serve("/0", http.StatusOK, http.StatusOK, time.Millisecond, 1)
	s.export(idle)
	serveAll(busy, rng, endpoints, 1)
	s.export(busy)
	at := time.Now()
	for i := range 30 {
		// An open store wakes ten times a second, so each day passes first, and its exports arrive late.
		s.closeStores()
		time.Sleep(time.Until(at.Add(day)))
		s.openStores()
		for range 24 {
			s.exportAt(busy, at.Add(beat))
			serveAll(busy, rng, endpoints, 20)
			s.exportAt(busy, at.Add(beat+tally.Step))
			for range time.Hour / beat {
				at = at.Add(beat)
				s.exportAt(idle, at)
			}
		}
		s.pass(3 * time.Minute)
		if i%3 == 0 {
			since := at.Add(-97 * time.Minute)
			s.incidents = append(s.incidents, api.Incident{Kind: api.IncidentFailing, Groups: []binnacle.Group{""}, Since: since, Until: since.Add(time.Hour), Requests: 100})
		}
	}
	s.o.History = History{
		Episodes: func(timerange.Span) (all []outages.Episode) {
			for i, in := range s.incidents {
				in.ID, in.Severity = fmt.Sprint(i), api.Critical
				all = append(all, outages.Episode{Incident: in, Spans: timerange.Spans{{Since: in.Since, Until: in.Until}}})
			}
			return all
		},
		Planned: func(e outages.Episode) []outages.Episode { return []outages.Episode{e} },
	}
	s.o.Store = s.ofNodes
	s.pass(3 * time.Minute)
}

// BenchmarkMonth asks for 30 days of 500 endpoints.
func BenchmarkMonth(b *testing.B) {
	inBubble(b, func(s *shop) {
		const rounds = 5
		ctx := s.t.Context()
		s.playMonth(rand.New(rand.NewPCG(1, 1)), 500)
		since := time.Now().Add(-30 * day)
		measure := func(name string, ask func() (requests uint64, err error)) {
			took := s.cpuTime(func() {
				for range rounds {
					if requests, err := ask(); err != nil || requests < 700_000_000 {
						s.t.Fatalf("%s: got %d requests, %v; want those of the month", name, requests, err)
					}
				}
			})
			b.ReportMetric(took.Seconds()/rounds, "cpu-s/"+name)
		}
		measure("availability", func() (uint64, error) {
			list, err := s.availabilityByDay(ctx, filter.Groups{}, since, time.Now(), time.UTC)
			s.check(err)
			return list[0].Requests, nil
		})
		measure("trial", func() (uint64, error) {
			trial, err := s.try(ctx, setting{Name: api.ServiceObjective, Target: 99, Latency: 0.5}, time.UTC)
			return trial.Requests, err
		})
	})
}

// BenchmarkObjectives follows 100 objectives with a latency for an hour, on three gateways with 60 endpoints
// that export every ten seconds. That includes the reads of the whole window, at the start and after expiry.
func BenchmarkObjectives(b *testing.B) {
	inBubble(b, func(s *shop) {
		const endpoints, length = 60, time.Hour
		ctx, rng := s.t.Context(), rand.New(rand.NewPCG(1, 1))
		s.playMonth(rng, endpoints)
		for i := range 100 {
			set := setting{Name: fmt.Sprint([]string{"GET /", "POST /"}[i/endpoints], i%endpoints), Target: 99, Latency: 0.5, Window: defaultWindow.Seconds()}
			if i == 0 {
				set.Name = api.ServiceObjective
			}
			s.check(s.settings.Write(ctx, map[string]*setting{keyOf(set.id()): &set}))
		}
		gateways := []*stockGateway{newStockGateway("a"), newStockGateway("b"), newStockGateway("c")}
		var took time.Duration
		for range length / tally.Step {
			s.pass(tally.Step)
			for _, g := range gateways {
				serveAll(g, rng, endpoints, 5)
				s.export(g)
			}
			took += s.cpuTime(func() { s.check(s.refresh(ctx)) })
		}
		if list := s.Current(); len(list) != 100 || list[len(list)-1].LastMinutes.Requests == 0 {
			s.t.Fatalf("got %d objectives; want 100 with recent requests", len(list))
		}
		b.ReportMetric(took.Seconds()/length.Seconds(), "cores")
	})
}
