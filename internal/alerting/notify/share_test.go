package notify

import (
	"strconv"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// The followers compare their queues with the control state at the moments at which the leader writes to it.
func TestFollowersKeepWhatTheLeaderHasStored(t *testing.T) {
	const count = 50
	var alerts []api.Alert
	for i := range count {
		labels := map[string]string{"alertname": "Rule" + strconv.Itoa(i), "severity": "critical"}
		alerts = append(alerts, api.Alert{Labels: labels})
	}
	withTrio(t, Settings{}, func(g *trio) {
		for range 2 * count {
			g.fire(alerts...)
			time.Sleep(pagerDutyPause)
		}
		testkit.Step(time.Minute)
		if got := len(g.pager.Events()); got != count {
			t.Errorf("PagerDuty got %d events; want one for each of %d alerts", got, count)
		}
	})
}
