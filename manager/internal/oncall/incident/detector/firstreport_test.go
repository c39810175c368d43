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

// A manager that starts on a full disk gets exports without requests, and then one with all since its last stored one.
func TestAnExportThatMakesUpForAGapCoversItsTime(t *testing.T) {
	const interval, gap, perSecond = 5 * time.Second, time.Minute, 10
	now := time.Unix(1e9, 0)
	j := newJudge(nil)
	for _, at := range []time.Time{now.Add(-2 * interval), now.Add(-interval)} {
		j.observe(&tally.Export{Node: "gateway", Since: at, Until: at, IsLate: true}, at)
	}
	served := tally.Count{Key: tally.Key{Method: "GET", Route: "/a", Status: 200}, N: perSecond * gap.Seconds()}
	j.observe(&tally.Export{Node: "gateway", Since: now.Add(-gap), Until: now, Responses: []tally.Timed{{Count: served}}}, now)
	if got := j.group("").seconds; got < gap.Seconds()-1 {
		t.Errorf("the reports cover %v s; want %v", got, gap)
	}
}
