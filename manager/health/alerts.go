package health

import (
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/alerting"
	"github.com/binnacle-project/binnacle/api"
)

const alertsLink = "/alerts"

// alertTroubles lists the firing alerts that the known troubles do not cover, and
// the receivers that do not take their alerts.
func alertTroubles(s *Seen, known []api.Trouble) (out []api.Trouble) {
	listed := map[string]bool{}
	for _, t := range known {
		listed[t.Key] = true
	}
	for _, a := range s.Alerts.Firing {
		severity := a.Severity()
		switch {
		case a.Redundant && a.Name() == "BinnacleBackendHostEjected": // if it harms clients, there is an incident too
			severity = api.Info
		case a.Redundant || covered(a, listed):
			continue
		}
		out = append(out, api.Trouble{
			Key: alerting.Key(a), Severity: severity,
			Subject: "Alert:", Text: strings.TrimSuffix(a.Summary(), "."), Link: alertsLink, Since: a.Since,
		})
	}
	for _, r := range s.Alerts.Receivers {
		if r.Error != "" && r.Waiting > 0 {
			out = append(out, api.Trouble{
				Key: "receiver/" + r.Name, Severity: api.Warning, Subject: "Receiver " + r.Name, Text: "is not accepting alerts: " + r.Error, Link: alertsLink,
			})
		}
	}
	return out
}

// lineOf has the rules that come from the same facts as a trouble, which is newer and has more detail.
// key is a pattern for the trouble's key. Its subject ends with the alert's label, if one is named.
var lineOf = map[string]struct{ key, label string }{
	"BinnacleNodeDown":          {nodeKey + "*/state", "node"},
	"BinnacleRolloutAsks":       {rolloutKey + "*", binnacle.LabelGroup},
	"BinnacleRolloutFailed":     {rolloutKey + "*", binnacle.LabelGroup},
	"BinnacleAlertsUndelivered": {"receiver/*", "receiver"},
	"BinnacleNoQuorum":          {key: "managers/quorum"},
	"BinnacleManagerSilent":     {key: "managers/*/silent"},
	"BinnacleRemoteRefuses":     {key: remoteKey + "*/refusing"},
	"BinnacleRemoteAway":        {key: remoteKey + "*/behind"},
	"BinnacleRemoteLoss":        {key: remoteKey + "*/lost"},
	"BinnacleLicenseEnds":       {key: "license/*"},
}

// covered reports whether a trouble says the same as an alert.
func covered(a api.Alert, listed map[string]bool) bool {
	if a.Name() == "BinnacleLicenseEnds" {
		return listed["license/warning"] || listed["license/expired"]
	}
	_, ok := lineOf[a.Name()]
	return ok || alerting.IsIncidentRule(a.Name())
}

// StandsFor reports whether an incident is the trouble that the summary shows in place of an alert.
func StandsFor(in *api.Incident, a api.Alert) bool {
	line := lineOf[a.Name()]
	fits, _ := path.Match(line.key, in.Key) // the patterns are valid
	return fits && len(in.Summary) > 0 && (line.label == "" || strings.HasSuffix(in.Summary[0].Text, " "+a.Labels[line.label]))
}

// outOfMemoryFor is how long a node needs attention after it ran out of memory.
const outOfMemoryFor = 15 * time.Minute

// WriteMetrics writes, as Prometheus text, which nodes are down or ran out of memory, when their
// certificates expire, and which groups have a rollout that needs a person. Alerts on them last as long as the page
// shows them.
func WriteMetrics(w io.Writer, s *Seen) {
	nodes := map[string]int{} // two nodes may have one name
	count := func(series string, n *api.Node) {
		nodes[fmt.Sprintf(series, n.Group, labelValue.Replace(binnacle.Line(nameOf(n))))]++
	}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if n.Managed && n.State == api.Down {
			count(`binnacle_node_down{group=%q,node="%s"}`, n)
		}
		if n.Ledger != nil && !n.Ledger.OutOfMemory.IsZero() && s.Now.Sub(n.Ledger.OutOfMemory) < outOfMemoryFor {
			count(`binnacle_node_out_of_memory{group=%q,node="%s"}`, n)
		}
	}
	for _, series := range slices.Sorted(maps.Keys(nodes)) {
		fmt.Fprintln(w, series, nodes[series])
	}

	writeCertificates(w, s.Nodes)

	asking, failed := map[binnacle.Group]int{}, map[binnacle.Group]int{}
	for i := range s.Rollouts {
		asking[s.Rollouts[i].Group] = 0
	}
	for _, r := range latestRollouts(s) {
		switch {
		case r.State == api.RolloutFailed || r.State == api.RolloutRollingBack:
			failed[r.Group] = 1
		case asks(&r):
			asking[r.Group] = 1
		}
	}
	for _, g := range slices.Sorted(maps.Keys(asking)) {
		fmt.Fprintf(w, `binnacle_rollout_asking{group=%q} %d`+"\n", g, asking[g])
		fmt.Fprintf(w, `binnacle_rollout_failed{group=%q} %d`+"\n", g, failed[g])
	}
}

var labelValue = strings.NewReplacer(`\`, `\\`, `"`, `\"`)
