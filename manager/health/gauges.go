package health

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/internal/self/exposition"
)

// outOfMemoryFor is how long a node needs attention after it ran out of memory.
const outOfMemoryFor = 15 * time.Minute

// WriteMetrics writes, as Prometheus text, the gauges that the built-in alert rules read. They come from the list of
// Troubles, so an alert lasts as long as its line. Those of memory and certificates make alerts that become lines.
func WriteMetrics(w io.Writer, s *Seen) {
	gauges := map[string]int{} // two nodes may have one name
	for i := range s.Rollouts {
		gauges[ofGroup(gaugeAsking, s.Rollouts[i].Group)] = 0
		gauges[ofGroup(gaugeFailed, s.Rollouts[i].Group)] = 0
	}
	others := map[string][]line{} // by the labels of their alert
	for _, l := range list(s) {
		switch {
		case l.gauge != "" && strings.HasPrefix(l.Key, rolloutKey):
			gauges[l.gauge] = 1
		case l.gauge != "":
			gauges[l.gauge]++
		case l.Severity != api.Info && !l.isTold():
			labels := fmt.Sprintf(`trouble="%s",group="%s",severity="%s"`, label(alerting.TroubleKind(l.Key)), label(string(l.Group)), label(string(l.Severity)))
			others[labels] = append(others[labels], l)
		}
	}
	for labels, alike := range others {
		gauges[fmt.Sprintf(`binnacle_trouble{%s,summary="%s"}`, labels, label(sentenceOf(alike)))] = len(alike)
	}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if n.Ledger != nil && !n.Ledger.OutOfMemory.IsZero() && s.Now.Sub(n.Ledger.OutOfMemory) < outOfMemoryFor {
			gauges[ofNode("binnacle_node_out_of_memory", n)]++
		}
	}
	for _, series := range slices.Sorted(maps.Keys(gauges)) {
		fmt.Fprintln(w, series, gauges[series])
	}
	writeCertificates(w, s.Nodes)
}

const gaugeAsking, gaugeFailed = "binnacle_rollout_asking", "binnacle_rollout_failed"

func ofGroup(gauge string, g binnacle.Group) string { return fmt.Sprintf(`%s{group=%q}`, gauge, g) }

func ofNode(gauge string, n *api.Node) string {
	return fmt.Sprintf(`%s{group=%q,node="%s"}`, gauge, n.Group, label(nameOf(n)))
}

// isTold reports whether a line without a gauge needs no binnacle_trouble. A rollout has its own rules only in the
// states that have a gauge.
func (l *line) isTold() bool {
	if l.Key == "license/expired" { // its own rule is a mere warning, and has no date
		return false
	}
	return l.followsRollout || (alerting.HasOwnRule(l.Key) && !strings.HasPrefix(l.Key, rolloutKey))
}

// sentenceOf returns the sentence of the first of some lines, and counts the others.
func sentenceOf(alike []line) string {
	// A label is stored with each series, and a line can quote a long error.
	const maxBytes = 400

	first := alike[0]
	text := words.Clip(first.Subject+" "+first.Text, maxBytes)
	if strings.HasPrefix(first.Key, nodeKey) {
		text = "Node " + text
	}
	if len(alike) > 1 {
		text += " (and " + words.Exact(len(alike)-1) + " more of this kind)"
	}
	return text
}

// label returns a text as the value of a label.
func label(text string) string { return exposition.Escape(binnacle.Line(text)) }
