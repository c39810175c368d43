package spelling

import "slices"

// A HeadIndex finds the patterns that can meet another one, without a comparison with each.
type HeadIndex struct {
	// with has the places of the patterns by their heads, and below by each shorter head with which theirs begins.
	with, below map[string][]int
}

// NewHeadIndex returns the index of the patterns of some items.
func NewHeadIndex[T any](items []T, patternOf func(T) Pattern) HeadIndex {
	x := HeadIndex{with: map[string][]int{}, below: map[string][]int{}}
	for i, item := range items {
		head := patternOf(item).head
		x.with[head] = append(x.with[head], i)
		for _, shorter := range shorterHeads(head) {
			x.below[shorter] = append(x.below[shorter], i)
		}
	}
	return x
}

// Near returns the places of the items whose leading literals agree with those of p, in rising order.
// They include all that meet p.
func (x HeadIndex) Near(p Pattern) []int {
	places := slices.Concat(x.with[p.head], x.below[p.head])
	for _, shorter := range shorterHeads(p.head) {
		places = append(places, x.with[shorter]...)
	}
	slices.Sort(places)
	return places
}

// shorterHeads returns "" and "a/" for "a/b/".
func shorterHeads(head string) (all []string) {
	for i := range len(head) {
		if i == 0 || head[i-1] == '/' {
			all = append(all, head[:i])
		}
	}
	return all
}
