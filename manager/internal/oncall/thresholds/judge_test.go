package thresholds

import (
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

func minuteAt(n float64) time.Time { return time.Unix(int64(60*n), 0) }

func minutes(from, to float64) timerange.Spans {
	return timerange.Spans{{Since: minuteAt(from), Until: minuteAt(to)}}
}

func TestAGapSuspendsAVerdictOnlyIfItCouldChangeIt(t *testing.T) {
	lastMinute, lastExport := doubts{lost: minutes(9, 10)}, doubts{stopped: minutes(9, 9.2)}
	for _, tt := range []struct {
		condition string
		// These are of each minute.
		requests, hits float64
		doubts         doubts
		want           verdict
	}{
		{"requests below 10 in 5m", 1, 1, doubts{}, breached},
		{"requests below 10 in 5m", 2, 2, doubts{}, near},
		{"requests below 10 in 5m", 1, 1, lastMinute, unknown},
		{"requests below 10 in 5m", 1, 1, doubts{lost: minutes(3, 5)}, breached},
		{"requests below 10 in 5m", 9, 9, lastMinute, far},
		{"requests below 10 in 5m", 1, 1, lastExport, breached},
		{"requests below 10 in 1m", 0, 0, doubts{stopped: minutes(9, 10)}, unknown},
		{"requests below 10 in 5m", 1, 1, doubts{moved: minutes(6, 9)}, breached},
		{"requests below 9 in 5m", 1, 1, doubts{moved: minutes(0, 7)}, unknown},
		{"requests below 10 in 5m", 1, 1, doubts{first: minuteAt(7)}, young},
		{"requests above 1 in 5m", 1, 1, doubts{first: minuteAt(7)}, breached},
		{"402 above 0 in 5m", 9, 0, doubts{}, far},
		{"402 above 0 in 5m", 9, 0, lastMinute, unknown},
		{"402 above 0 in 5m", 9, 0, lastExport, far},
		{"402 above 0 in 5m", 9, 1, lastMinute, breached},
		{"share of failed above 5% in 5m", 100, 90, lastMinute, breached},
		{"share of failed above 5% in 5m", 100, 0, lastMinute, unknown},
		{"share of failed above 5% in 5m", 100, 90, doubts{lost: minutes(6, 10)}, unknown},
		{"share of failed above 5% in 5m", 3, 3, doubts{}, tooThin},
		{"share of served below 99% in 5m", 100, 100, doubts{}, far},
		{"p95 above 1s in 5m", 20, 1, doubts{}, near},
		{"p95 above 1s in 5m", 20, 2, doubts{}, breached},
		{"p99 above 1s in 5m", 10, 0, doubts{}, thin},
	} {
		c, err := api.ParseThresholdCondition(tt.condition)
		if err != nil {
			t.Fatal(err)
		}
		var s series
		for n := range 11 {
			s.edges = append(s.edges, minuteAt(float64(n)))
			s.sums = append(s.sums, count{requests: float64(n) * tt.requests, hits: float64(n) * tt.hits})
		}
		if got := judge(c, &s, tt.doubts, minuteAt(10)); got != tt.want {
			t.Errorf("%+v: got the verdict %d", tt, got)
		}
	}
}

func TestFlags(t *testing.T) {
	all, err := parseFlags([]string{"requests below 10 in 5m route=POST /checkout service=shop days=mon-fri hours=8:00-22:00 name=Few checkouts"})
	const want = "Few checkouts: requests below 10 in 5m at POST /checkout, warning, every mon, tue, wed, thu, fri from 08:00 to 22:00 (UTC)"
	if err != nil || all[0].String() != want || !all[0].choice.Services.Narrows() {
		t.Errorf("got %v, %v; want %s", all, err, want)
	}
	for _, settings := range []string{"endpoint=/a", "consumer=acme", "severity=page", "hours=8", "route=", "status=6xx"} {
		if CheckFlags([]string{"402 above 0 in 5m " + settings}) == nil {
			t.Errorf("%s: got no error", settings)
		}
	}
}
