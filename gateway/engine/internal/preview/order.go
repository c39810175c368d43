package preview

import (
	"slices"

	"github.com/binnacle-project/binnacle/api"
)

// diffOrder compares the order in which two replays started their calls. That order is chance
// among parallel backends, so for them it compares only whether they are parallel.
func diffOrder(was, is []*call) (out []difference) {
	before, after := pairCalls(was, is)
	wasParallel, isParallel := slices.ContainsFunc(was, isParallelCall), slices.ContainsFunc(is, isParallelCall)
	for j := range before {
		for i := range j {
			swapped := slices.Index(is, after[i]) > slices.Index(is, after[j])
			switch {
			case !wasParallel && (!isParallel && swapped || isParallelCall(after[i]) && isParallelCall(after[j])):
				out = append(out, orderDiffers(api.DiffCallOrderLost, before[i], before[j], !before[i].isRead() || !before[j].isRead()))
			case isParallel || !isParallelCall(before[i]) || !isParallelCall(before[j]):
			case swapped:
				out = append(out, orderDiffers(api.DiffCallOrderAdded, after[j], after[i], false))
			default:
				out = append(out, orderDiffers(api.DiffCallOrderAdded, after[i], after[j], false))
			}
		}
	}
	return out
}

func isParallelCall(c *call) bool { return c.Backend.Parallel }

func orderDiffers(kind string, first, second *call, breaking bool) difference {
	d := differs(kind, first.Backend.Name, breaking)
	d.Backend = second.Backend.Name
	return d
}

// pairCalls returns the calls that both replays make, in the order of was. A repeated call counts once.
func pairCalls(was, is []*call) (before, after []*call) {
	for _, c := range was {
		same := nearestCall(is, c)
		if same != nil && !slices.Contains(after, same) && same.Method == c.Method && parseURL(same.URL).Path == parseURL(c.URL).Path {
			before, after = append(before, c), append(after, same)
		}
	}
	return before, after
}
