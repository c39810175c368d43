package activity

import (
	"slices"
	"time"
)

// warmAlways is the number of aggregates up to which even unread windows are kept
// summed; see BenchmarkStep.
const warmAlways = 50_000

// warm precomputes results, so that readers do not wait. Run calls it at each step.
func (v *views) warm() { v.warmAt(aligned(time.Now())) }

// warmAt builds the snapshots of the windows that were read in the last minute. For
// the others it only updates the sums.
func (v *views) warmAt(now int64) {
	v.mu.Lock()
	always := len(v.keys.byID) <= warmAlways
	v.mu.Unlock()
	var unread []int
	for i, w := range Windows {
		switch asked := now-v.asked[i].Load() <= 60; {
		case asked:
			v.snapshotAt(i, now)
			if end := matrixEnd(i, now); !v.matrix[i].Load().endsWithin(end, end) {
				v.makeMatrix(i, end)
			}
			v.warmed[i] = matrixEnd(i, now)
		case always || w == time.Minute:
			unread = append(unread, i)
		}
	}
	v.refresh(unread, now)
	for _, i := range unread {
		if Windows[i] == time.Minute {
			v.snapshotAt(i, now)
		}
	}
	v.warming.Store(true)
}

// refresh updates the cached sums of the given windows.
func (v *views) refresh(windows []int, now int64) {
	if len(windows) == 0 {
		return
	}
	var due []int // for pairs
	for _, i := range windows {
		if end := matrixEnd(i, now); v.warmed[i] != end {
			v.warmed[i] = end
			due = append(due, i)
		}
	}
	for kd := range numKinds {
		these, pairs := windows, kd == kindNodeBackend
		if pairs {
			these = due
		}
		v.mu.Lock()
		keys := v.keys.of(kd).keys
		v.mu.Unlock()
		for part := range slices.Chunk(keys, matrixPart) {
			v.mu.Lock()
			for _, k := range part {
				rest := these
				if len(these) > 1 && these[0] == 0 && these[1] == 1 {
					k.refreshShort(now, &v.reading)
					rest = these[2:]
				}
				for _, i := range rest {
					at, w := now, int64(Windows[i]/time.Second)
					if pairs {
						at = matrixEnd(i, now)
					}
					k.refresh(i, w, at, pairs && matrixSteps[i] > fineStep, &v.reading)
				}
			}
			v.mu.Unlock()
		}
	}
}
