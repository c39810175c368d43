package failures

import (
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// The usual share of a young manager is a guess, which must not excuse the first requests of an outage.
func TestAnOutageHasTheFewFailuresOfItsFirstStep(t *testing.T) {
	at := time.Unix(1e9, 0)
	var steps []Step
	for _, failed := range []float64{0, 0, 0, 2, 50, 50} {
		steps = append(steps, Step{Period{at, at.Add(tally.Step)}, harm.Ratio{Requests: 50, Harmed: failed}, failed})
		at = at.Add(tally.Step)
	}
	s := Search{Known: Period{Since: steps[4].Since}, Usual: 0.007, Blur: 2 * tally.Step}
	if got := s.CourseOf(steps).Harmed; got != 102 {
		t.Errorf("got %v requests; want 102", got)
	}
}
