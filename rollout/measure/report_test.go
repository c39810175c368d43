package measure

import (
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
)

func TestReportBeginsWithTheHarm(t *testing.T) {
	var r api.RolloutReport
	addLines(&r,
		map[string]api.ReportSide{"": {Requests: 1000, Errors: 104}, "GET /busy": {Requests: 900, Errors: 104}, "GET /u/{id}": {Requests: 100}},
		map[string]api.ReportSide{"": {Requests: 729, Incomplete: 29}, "GET /busy": {Requests: 700}, "GET /u/{user}": {Requests: 29, Incomplete: 29}})
	if len(r.Endpoints) != 2 || r.Endpoints[0].Before.Requests != 100 || !strings.Contains(r.Note, "GET /u/{user} got worse: 29 of 29") {
		t.Errorf("got %+v; want the renamed endpoint first, and in the note", r)
	}
}
