package manager

import (
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

func TestSummaryText(t *testing.T) {
	at := time.Unix(100, 0)
	incidents := []api.Incident{{Severity: api.Critical}, {Severity: api.Critical}, {Severity: api.Warning, Until: at}}
	text := string(summaryText(at, `https://eu/"a"`, map[api.NodeState]int{api.Alive: 3}, incidents))
	for _, line := range []string{
		`binnacle_cluster_report_timestamp_seconds{url="https://eu/\"a\""} 100`,
		`binnacle_cluster_gateways{state="alive"} 3`,
		`binnacle_cluster_gateways{state="down"} 0`,
		`binnacle_cluster_open_incidents{severity="critical"} 2`,
		`binnacle_cluster_open_incidents{severity="warning"} 0`,
	} {
		if !strings.Contains(text, line+"\n") {
			t.Errorf("the summary lacks %s:\n%s", line, text)
		}
	}
}
