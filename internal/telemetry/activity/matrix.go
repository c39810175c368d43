package activity

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// matrix is the shared snapshot of all node and backend pairs over one window. It is
// separate because it is much larger than the rest, and read less.
type matrix struct {
	at   int64             // when it was due, Unix seconds
	rows []api.ActivityRow // by backend, then node
}

// matrixSteps is how often the matrix of each window is computed, in seconds. Summing
// tens of thousands of pairs is costly, and an hour hardly changes in two seconds.
// All other aggregates are computed every refreshSeconds.
var matrixSteps = [numWindows]int64{refreshSeconds, refreshSeconds, 10, 60}

// matrixPart is how many pairs are read per lock, so that ingest waits at most a few
// milliseconds.
const matrixPart = 1000

// matrixOf returns the current matrix of Windows[i].
func (v *readings) matrixOf(i int) *matrix { return v.matrixAt(i, aligned(time.Now())) }

func (v *readings) matrixAt(i int, now int64) *matrix {
	end := now - now%matrixSteps[i]
	if m := v.matrix[i].Load(); m != nil && m.at == end {
		return m
	}
	v.making.Lock() // others who need it wait for this one
	defer v.making.Unlock()
	if m := v.matrix[i].Load(); m != nil && m.at == end {
		return m
	}
	p := v.progressAt(now * second)
	v.mu.Lock()
	all, drops := v.keys.of(kindNodeBackend), v.keys.drops
	v.mu.Unlock()
	m := &matrix{at: end, rows: make([]api.ActivityRow, 0, len(all))}
	for part := range slices.Chunk(all, matrixPart) {
		v.mu.Lock()
		m.rows = v.rowsLocked(part, i, p, m.rows)
		v.mu.Unlock()
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.keys.drops == drops { // or it may hold a node that was forgotten meanwhile
		v.matrix[i].Store(m)
	}
	return m
}
