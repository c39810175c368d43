package activity

import (
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// matrix is the shared snapshot of all node and backend pairs over one window. It is
// separate because it is much larger than the rest, and read less.
type matrix struct {
	at   int64             // the window's end, Unix seconds
	rows []api.ActivityRow // by backend, then node
}

// matrixSteps is how often the matrix of each window advances, in seconds. Summing
// tens of thousands of pairs is costly, and an hour hardly changes in two seconds.
// All other aggregates advance every fineStep.
var matrixSteps = [numWindows]int64{fineStep, fineStep, 10, 60}

// matrixEnd returns where the matrix of Windows[i] ends at now.
func matrixEnd(i int, now int64) int64 { return now - now%matrixSteps[i] }

// matrixOf returns the matrix of Windows[i] as of now.
func (v *views) matrixOf(i int) *matrix {
	now := aligned(time.Now())
	v.asked[i].Store(now)
	return v.matrixAt(i, now)
}

// matrixAt returns the matrix of Windows[i] at now. While Run is building the next
// one, it returns the previous.
func (v *views) matrixAt(i int, now int64) *matrix {
	end := matrixEnd(i, now)
	oldest := end
	if v.warming.Load() && now == end {
		oldest -= matrixSteps[i]
	}
	if m := v.matrix[i].Load(); m.endsWithin(oldest, end) {
		return m
	}
	return v.makeMatrix(i, end)
}

// endsWithin reports whether m exists and ends in [oldest, now].
func (m *matrix) endsWithin(oldest, now int64) bool {
	return m != nil && m.at >= oldest && m.at <= now
}

// matrixPart is how many pairs are read per lock, so that ingest waits at most about
// a millisecond.
const matrixPart = 1000

func (v *views) makeMatrix(i int, end int64) *matrix {
	v.making.Lock() // others who need it wait for this one
	defer v.making.Unlock()
	if m := v.matrix[i].Load(); m.endsWithin(end, end) {
		return m
	}
	v.mu.Lock()
	all, drops := v.keys.of(kindNodeBackend), v.keys.drops
	v.mu.Unlock()
	m := &matrix{at: end, rows: make([]api.ActivityRow, 0, len(all.keys))}
	for from := 0; from < len(all.keys); from += matrixPart {
		to := min(from+matrixPart, len(all.keys))
		v.mu.Lock()
		m.rows = v.rowsLocked(ordered{all.keys[from:to], all.names[from:to]}, i, end, matrixSteps[i] > fineStep, m.rows)
		v.mu.Unlock()
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.keys.drops == drops { // or it may hold a node that was forgotten meanwhile
		v.matrix[i].Store(m)
	}
	return m
}
