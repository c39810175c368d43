package rowstore_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// The store reads the steps of a minute together. That must not show, in compacted minutes or in fresh ones.
func TestEachRangeOfASumIsAsIfAskedAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		random := rand.New(rand.NewPCG(1, 0))
		begin := time.Now()
		node, stock := newGateway("node", 1), newStockGateway("stock")
		const length = 750 // seconds
		for second := 1; second <= length; second++ {
			s.pass(time.Second)
			for _, g := range []*gateway{node, stock} {
				g.serve(fmt.Sprint("/", random.IntN(3)), 200+300*random.IntN(2), -1500)
			}
			if second%10 == 0 {
				s.write(node.export())
			}
			if second%30 == 17 {
				s.write(stock.export())
			}
		}

		widths := []int{10, 10, 10, 10, 10, 10, 0, 3, 7, 20, 60, 300}
		for range 40 {
			edges := []time.Time{begin}
			for edges[len(edges)-1].Before(time.Now()) {
				last := edges[len(edges)-1].Truncate(tally.Step)
				next := last.Add(time.Duration(widths[random.IntN(len(widths))]) * time.Second)
				if !next.Before(edges[len(edges)-1]) {
					edges = append(edges, next)
				}
			}
			nodes, routes := random.IntN(2) == 0, random.IntN(2) == 0
			for i, got := range s.countRanges(edges, nodes, routes) {
				want := s.count(tally.Responses, edges[i], edges[i+1], nodes, routes)
				if !maps.Equal(got, want) {
					t.Fatalf("from %v to %v: got %v; want %v", edges[i].Sub(begin), edges[i+1].Sub(begin), got, want)
				}
			}
		}
	})
}

// countRanges is count for each range between two edges, in one call to Sum.
func (s *site) countRanges(edges []time.Time, nodes, routes bool) []map[tally.Key]float64 {
	sums, err := s.Sum(s.t.Context(), tally.Selection{
		Signal: tally.Responses, Edges: edges, Nodes: nodes, Endpoints: routes,
		Selects: func(binnacle.Group, binnacle.NodeID) bool { return true },
		Sender:  func(k tally.Key, _ bool) (tally.Key, bool) { return project(k, nodes, routes), true },
		Place:   func(k tally.Key) (tally.Key, bool) { return project(k, nodes, routes), true },
	})
	s.check(err)
	if len(sums) == 0 {
		s.t.Fatal("got no sums")
	}
	counts := make([]map[tally.Key]float64, len(edges)-1)
	for _, sum := range sums {
		if counts[sum.Step] == nil {
			counts[sum.Step] = map[tally.Key]float64{}
		}
		counts[sum.Step][sum.Key] += sum.N
	}
	return counts
}
