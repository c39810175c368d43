package detector

import (
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// A gateway's first export to a new manager has all its requests, and can follow a part without any.
func TestFirstReportKeepsItsTimeAfterAnEmptyOne(t *testing.T) {
	const age = 130 * time.Second
	now := time.Unix(1e9, 0)
	j := newJudge(nil)
	j.observe(&tally.Export{Node: "gateway", Since: now, Until: now}, now)
	j.observe(&tally.Export{Node: "gateway", Since: now.Add(-age), Until: now}, now)
	if got := j.group("").seconds; got < age.Seconds()-1 {
		t.Errorf("the reports cover %v s; want %v", got, age)
	}
}
