package gate

// ownZ is the z-score of the lower bound on the canary nodes' past error rate. It is
// high enough that ordinary nodes rarely look worse than their group.
const ownZ = 2.33

// OwnParts is the number of periods into which the history is split for OwnShare.
const OwnParts = 3

// OwnShare returns a lower bound on the error rate that the canary's nodes had in
// every period of the history. It returns 0 unless they were worse than the group in
// each. A node that always has more errors, because of its zone or its traffic,
// should not fail a revision.
func OwnShare(own, group []Counts) float64 {
	least := 1.0
	for i, c := range own {
		lower, _ := wilson(c, ownZ)
		if lower <= group[i].Share() {
			return 0
		}
		least = min(least, lower)
	}
	return least
}
