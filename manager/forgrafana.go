package manager

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/prometheus/common/model"

	tsmetrics "github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/manager/internal/self/exposition"
)

// This file writes what only dashboards need into the manager's own store.

// writePageURL tells dashboards where their links to the page lead.
func (m *Manager) writePageURL(w io.Writer) {
	fmt.Fprintf(w, `binnacle_page_info{url="%s"} 1`+"\n", exposition.Escape(m.linkedPageURL()))
}

func (m *Manager) linkedPageURL() string {
	own, _, _ := m.PageURL()
	return strings.TrimSuffix(cmp.Or(m.receivers.PageURL(), own), "/")
}

// firstDashboard returns the address to which the page links, or "".
func (o Options) firstDashboard() string {
	if o.GrafanaURL == "" {
		return ""
	}
	base, _, _ := strings.Cut(o.GrafanaURL, "?")
	query := o.GrafanaURL[len(base):] // It may choose the data source of this cluster.
	return strings.TrimSuffix(base, "/") + "/d/binnacle-overview" + query
}

// newEventCounters returns the event counters that are in text but not in known, set to 0, and
// adds them to known. A new group's counters have usually risen by their first copy.
func newEventCounters(text []byte, known map[string]bool) (zeros []byte) {
	for line := range bytes.Lines(text) {
		if name := line[:bytes.LastIndexByte(line, '}')+1]; bytes.HasPrefix(name, []byte("binnacle_events_total{")) && !known[string(name)] {
			known[string(name)] = true
			zeros = fmt.Appendf(zeros, "%s 0\n", name)
		}
	}
	return zeros
}

// describeMetrics gives Binnacle's own metrics the descriptions that Grafana's query editor shows.
func (m *Manager) describeMetrics() {
	for name, help := range exposition.Descriptions() {
		if !strings.HasPrefix(name, "binnacle_") {
			continue // other senders use these names too
		}
		kind := model.MetricTypeUnknown
		if strings.HasSuffix(name, "_total") {
			kind = model.MetricTypeCounter
		}
		m.metrics.Describe(name, tsmetrics.Metadata{Type: kind, Help: help})
	}
}
