package traffic

import (
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// A readFunc reads the steps between some edges.
type readFunc = func(tally.Query, []time.Time) ([]tally.Tally, error)

// withHeirs returns a function that reads the rows of a renamed service as one, under its present group.
func withHeirs(heirs services.Heirs, read readFunc) readFunc {
	if len(heirs) == 0 {
		return read
	}
	return func(asked tally.Query, edges []time.Time) ([]tally.Tally, error) {
		asked.Keep = nil // The kept keys have the present groups.
		steps, err := read(asked, edges)
		for i, step := range steps {
			steps[i].Rows = make(map[tally.Key]*tally.Row, len(step.Rows))
			for k, row := range step.Rows {
				k.Group = heirs.Of(k.Group)
				steps[i].Rows[k] = withRow(steps[i].Rows[k], row)
			}
		}
		return steps, err
	}
}

// withRow adds a row to another, which may be nil.
func withRow(sum, row *tally.Row) *tally.Row {
	if sum == nil {
		return row
	}
	return tally.Total([]tally.Tally{
		{Rows: map[tally.Key]*tally.Row{{}: sum}},
		{Rows: map[tally.Key]*tally.Row{{}: row}},
	})
}
