package manager

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/fleet/nodes"
	"github.com/binnacle-project/binnacle/manager/internal/self/exposition"
)

// sendSummary gives the remote engine the state of the whole cluster, for the dashboard that shows
// several clusters. Only the leader writes it, and its series name no manager. So a group counts
// once, and the next leader continues the same series.
func (m *Manager) sendSummary(ctx context.Context, at time.Time) error {
	if m.remotes.metrics == nil || !m.store.Leads() {
		return nil
	}
	incidents, err := m.incidents.List(ctx, at, time.Time{})
	if err != nil {
		return fmt.Errorf("list the incidents: %w", err)
	}
	view := nodes.View{Senders: m.senders, Registry: m.registry, Activity: m.activity}
	text := summaryText(at, m.linkedPageURL(), view.States(at), incidents)
	write := func(w io.Writer) { _, _ = w.Write(text) }
	return m.replication.Scrape(m.remotes.tap(ctx), write, labels.FromStrings(binnacle.LabelJob, binnacle.ServiceManager), at)
}

// summaryText includes counts of 0, because an engine would go on showing the last value of a series that ended.
func summaryText(at time.Time, pageURL string, gateways map[api.NodeState]int, incidents []api.Incident) []byte {
	var text bytes.Buffer
	fmt.Fprintf(&text, `binnacle_cluster_report_timestamp_seconds{url="%s"} %d`+"\n", exposition.Escape(pageURL), at.Unix())
	for _, state := range []api.NodeState{api.Alive, api.Suspect, api.Unreachable, api.Down, api.Left} {
		fmt.Fprintf(&text, `binnacle_cluster_gateways{state="%s"} %d`+"\n", state, gateways[state])
	}
	open := map[api.Severity]int{}
	for _, in := range incidents {
		if in.Until.IsZero() {
			open[in.Severity]++
		}
	}
	for _, severity := range []api.Severity{api.Info, api.Warning, api.Critical} {
		fmt.Fprintf(&text, `binnacle_cluster_open_incidents{severity="%s"} %d`+"\n", severity, open[severity])
	}
	return text.Bytes()
}
