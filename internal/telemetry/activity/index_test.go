package activity

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/binnacle-project/binnacle"
)

func TestIndexStaysOrdered(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var x index
	var earlier, copied []*key
	for step := range 2000 {
		id := keyID{kind: kindNode, node: binnacle.NodeID(fmt.Sprint(r.IntN(50)))}
		if k := x.get(id); k != nil {
			x.drop(k)
		} else {
			x.make(id)
		}
		if r.IntN(10) > 0 {
			continue
		}
		want := slices.SortedFunc(maps.Values(x.byID), func(a, b *key) int { return a.id.compare(&b.id) })
		got := x.of(kindNode)
		if !slices.Equal(got, want) {
			t.Fatalf("step %d: the %d ordered keys differ from the %d in the index", step, len(got), len(want))
		}
		if !slices.Equal(earlier, copied) {
			t.Fatalf("step %d: an earlier result has changed", step)
		}
		earlier, copied = got, slices.Clone(got)
	}
}
