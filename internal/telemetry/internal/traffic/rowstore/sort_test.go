package rowstore

import (
	"cmp"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

func TestRowSorterIsAStableSort(t *testing.T) {
	var sorter rowSorter
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 0))
		rows := make([]Row, rng.IntN(300))
		attrSets := 1 + rng.Uint32N(40)
		for i := range rows {
			rows[i] = Row{Slot: Slot{At: rng.Int64N(4), process: rng.Uint32N(3)}, attrSet: rng.Uint32N(attrSets)}
			rows[i].Count = uint64(i)
		}
		want := slices.Clone(rows)
		slices.SortStableFunc(want, func(a, b Row) int {
			return cmp.Or(cmp.Compare(a.attrSet, b.attrSet), cmp.Compare(a.At, b.At), cmp.Compare(a.process, b.process))
		})
		if got := sorter.sort(rows); !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d: got %v; want %v", seed, got, want)
		}
	}
}
