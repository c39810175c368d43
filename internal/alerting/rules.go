package alerting

import (
	"fmt"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// Rule is a situation that somebody should hear of.
type Rule struct {
	Name string
	// Expr is PromQL that has a result for as long as the situation lasts.
	Expr string
	// For is how long it must last before anybody is told.
	For      time.Duration
	Severity Severity
	// Summary says what is wrong, Description what it means and what to do. Both
	// may name labels of the result, as Prometheus writes them: {{ $labels.group }}.
	Summary     string
	Description string
	// Traffic is true for rules over the fleet's telemetry. They need the manager's
	// PromQL, or an engine to which it forwards; the others only its /metrics.
	Traffic bool
	// Redundant is true for rules that apply a fixed threshold to what incidents report. See
	// api.Alert.Redundant.
	Redundant bool
}

// Severity says how soon somebody should look.
type Severity string

// The severities.
const (
	Critical Severity = "critical" // now: traffic is or will soon be in danger
	Warning  Severity = "warning"  // today
)

// The rules that fire for the incidents which the manager finds in the traffic.
const (
	IncidentRule        = "BinnacleIncident"
	IncidentWarningRule = "BinnacleIncidentWarning"
)

// The rules whose alerts an incident can cover.
const (
	NodeDownRule      = "BinnacleNodeDown"
	NoReadyNodeRule   = "BinnacleNoReadyNode"
	RolloutFailedRule = "BinnacleRolloutFailed"
)

// ReopenWithin is how long after its end an incident is continued if its cause returns.
const ReopenWithin = 10 * time.Minute

// IsIncidentRule reports whether a rule is one of those for incidents.
func IsIncidentRule(name string) bool { return name == IncidentRule || name == IncidentWarningRule }

// IncidentOf returns the label "incident" of an alert of those rules, or "".
func IncidentOf(a api.Alert) string {
	if !IsIncidentRule(a.Name()) {
		return ""
	}
	return a.Labels["incident"]
}

// IsOfSilentGateways reports whether an alert is that of an incident whose gateways do not report.
func IsOfSilentGateways(a api.Alert) bool { return strings.HasPrefix(IncidentOf(a), "unreported/") }

// Key returns the api.Incident.Key of an alert's incident.
func Key(a api.Alert) string {
	if in := IncidentOf(a); in != "" {
		return "incident/" + in
	}
	return fmt.Sprintf("alert/%s/%x", a.Name(), model.LabelsToSignature(a.Labels))
}

// These descriptions are the same for every incident and for every problem.
const (
	incidentDescription = "The overview links to the endpoints and to example requests. `binnacle incidents` lists this and earlier incidents."
	troubleDescription  = "Run `binnacle status` to list all that needs attention."
)

// IsGeneric reports whether a description says nothing about its alert. Chats do not get it.
func IsGeneric(description string) bool {
	return description == incidentDescription || description == troubleDescription
}

// incidentRule fires for each incident of one severity. The sentence changes as the incident does,
// so it is looked up and is not one of the alert's labels. Grafana's templates have no queries.
func incidentRule(name string, severity Severity) Rule {
	return Rule{
		Name: name, Severity: severity, Expr: fmt.Sprintf(`max by (job, incident, group) (binnacle_incident{severity=%q})`, severity),
		Summary: `{{ with printf "binnacle_incident{incident=%q,group=%q}" $labels.incident $labels.group | query }}{{ . | first | label "summary" }}` +
			`{{ else }}Incident {{ $labels.incident }}{{ end }}`,
		Description: incidentDescription,
	}
}

// IncidentAlert returns the alert that the built-in rule for a severity raises for one group of an incident. It
// has no name if there is no such rule.
func IncidentAlert(key string, g binnacle.Group, severity api.Severity, sentence string) api.Alert {
	rule := map[api.Severity]string{api.Critical: IncidentRule, api.Warning: IncidentWarningRule}[severity]
	labels := map[string]string{"alertname": rule, "severity": string(severity), binnacle.LabelJob: binnacle.ServiceManager}
	labels["incident"] = binnacle.Line(strings.TrimPrefix(key, "incident/"))
	if g != "" {
		labels[binnacle.LabelGroup] = binnacle.Line(string(g))
	}
	return api.Alert{Labels: labels, Annotations: map[string]string{"summary": binnacle.Line(sentence), "description": incidentDescription}}
}

// Rules returns the table. Rules about the whole cluster drop the label instance, so
// that all managers of a group raise the same alert.
func Rules() []Rule {
	return []Rule{
		{
			Name: "BinnacleManagerAway", Expr: `up{job="binnacle-manager"} == 0`, For: 5 * time.Minute, Severity: Warning,
			Summary:     "The manager {{ $labels.instance }} is not responding",
			Description: "Gateways keep serving their current configuration until their leases expire (--lease-life). Changes and monitoring are unavailable until the manager is back.",
		},
		{
			Name: "BinnacleNoQuorum", Expr: `binnacle_manager_writable == 0`, For: time.Minute, Severity: Critical,
			Summary:     "The manager {{ $labels.instance }} cannot change the control state",
			Description: "It cannot reach a majority of its group. Gateways keep serving, but rollouts and enrollments are blocked. Run `binnacle managers` to see which managers are missing.",
		},
		{
			Name: "BinnacleManagerSilent", Expr: `max by (job) (binnacle_manager_peers_silent) > 0`, For: 2 * time.Minute, Severity: Warning,
			Summary:     "A manager of the group is unreachable",
			Description: "The group keeps working while a majority is available. Run `binnacle managers` to see which manager is missing.",
		},
		{
			Name: "BinnacleReplicationLag", Expr: `binnacle_replication_lag_seconds > 1`, For: 5 * time.Minute, Severity: Warning,
			Summary:     "Manager {{ $labels.instance }} is behind on telemetry replication",
			Description: "If a manager fails now, its unreplicated telemetry is lost. Run `binnacle managers` to see the lag, and check this manager's disk, CPU and network.",
		},
		{
			Name: NodeDownRule, Severity: Critical, // --down-after has passed already
			Expr:        `max by (job, group, node) (binnacle_node_down) and on (job) binnacle_nodes{state="down"} > 0`,
			Summary:     "Node {{ $labels.node }} of {{ $labels.group }} is down",
			Description: "It has been removed from service discovery. Run `binnacle nodes` to see why, or `binnacle nodes forget` if the node is gone permanently.",
		},
		{
			Name: "BinnacleNodeOutOfMemory", Expr: `max by (job, group, node) (binnacle_node_out_of_memory) > 0`, Severity: Critical,
			Summary:     "The worker of node {{ $labels.node }} in {{ $labels.group }} ran out of memory or was killed",
			Description: "Its in-flight requests failed, and it was restarted. Give the node more memory, or lower the gateway's limits.",
		},
		{
			Name: NoReadyNodeRule, For: time.Minute, Severity: Critical,
			Expr:        `max by (job) (binnacle_nodes_ready) == 0 and sum by (job) (binnacle_nodes{state!="left"}) > 0`,
			Summary:     "Service discovery lists no nodes for load balancers",
			Description: "Nodes are registered, but none is ready. Run `binnacle nodes` to see why.",
		},
		{
			Name: "BinnacleReadOnly", For: time.Minute, Severity: Critical,
			Expr:        `binnacle_state_read_only > 0 or binnacle_metrics_read_only > 0 or binnacle_traces_read_only > 0`,
			Summary:     "The manager {{ $labels.instance }} has stopped writing to disk",
			Description: "Its disk is full or failing. Traffic is not affected, but changes and telemetry are rejected until you free space in its data directory.",
		},
		{
			Name: "BinnacleDiskLow", Expr: `binnacle_state_disk_free_bytes < 2^30`, For: 10 * time.Minute, Severity: Warning,
			Summary:     "The manager {{ $labels.instance }} has less than 1 GiB of free disk",
			Description: "It will soon reject telemetry and changes. Free space in its data directory; or set --metrics-max-bytes and --traces-max-bytes.",
		},
		{
			Name: "BinnacleCertificateEnds", Expr: `binnacle_certificate_expiry_timestamp_seconds - time() < 14 * 86400`, Severity: Warning,
			Summary:     "The certificate of the manager {{ $labels.instance }} has expired or expires within two weeks",
			Description: "Replace the files of its certificate and key. The manager reads them without a restart.",
		},
		{
			Name: "BinnacleNodeCertificateEnds", Severity: Warning,
			Expr:        `min by (job, group, node, file) (binnacle_node_certificate_expiry_timestamp_seconds) - time() < 14 * 86400`,
			Summary:     "The certificate {{ $labels.file }} of node {{ $labels.node }} has expired or expires within two weeks",
			Description: "Replace the certificate and its key on the node, which reloads them automatically. Run `binnacle nodes show` to see the expiry date.",
		},
		{
			Name: "BinnacleNodeCertificateIgnored", For: time.Minute, Severity: Warning,
			Expr:        `max by (job, group, node, file) (binnacle_node_certificate_ignored) > 0`,
			Summary:     "Node {{ $labels.node }} cannot reload its certificate {{ $labels.file }}",
			Description: "It still uses the previous certificate, but a new worker may fail to start. Run `binnacle nodes show` to see what is wrong with the files.",
		},
		{
			Name: UndeliveredRule, Expr: `binnacle_alerts_receiver_failing > 0`, Severity: Warning, // It has failed for two minutes already.
			Summary:     "The manager {{ $labels.instance }} cannot deliver alerts to the receiver {{ $labels.receiver }}",
			Description: "Delivery is being retried. Run `binnacle alert` to see the error.",
		},
		{
			Name: UnreachedRule, Expr: `binnacle_alerts_unreached > 0`, Severity: Critical,
			Summary:     "A critical alert has reached nobody: the manager {{ $labels.instance }} cannot deliver it to the receiver {{ $labels.receiver }}",
			Description: "No other receiver has taken it within two minutes. Run `binnacle alert` to see the alert, and why it is not delivered.",
		},
		{
			Name: "BinnacleTelemetryLate", For: 5 * time.Minute, Severity: Warning,
			// A log to which nobody writes is not late.
			Expr:        `time() - binnacle_metrics_log_last_sync_timestamp_seconds > 30 and on (job, instance) increase(binnacle_metrics_points_total[2m]) > 0`,
			Summary:     "Telemetry accepted by {{ $labels.instance }} has not been synced to disk",
			Description: "A power failure would lose the data received since the last sync. Check whether the disk of its data directory is slow or failing.",
		},
		{
			Name: "BinnacleTelemetryRefused", For: 15 * time.Minute, Severity: Warning,
			Expr:    `sum by (job, instance, reason) (rate(binnacle_metrics_points_rejected_total[5m])) > 0`,
			Summary: "The manager {{ $labels.instance }} is rejecting metric data points: {{ $labels.reason }}",
			Description: `{{ if match "limit" $labels.reason }}` +
				"Run `binnacle events` to see the senders. The series limits are --metrics-max-series and --metrics-max-series-per-node." +
				"{{ else }}Run `binnacle senders` to see who sends them, and what to change.{{ end }}",
		},
		{
			Name: "BinnacleDamage", Severity: Warning,
			Expr:        risen("binnacle_metrics_blocks_quarantined_total", "1h") + " or " + risen("binnacle_traces_files_quarantined_total", "1h"),
			Summary:     "The manager {{ $labels.instance }} has quarantined damaged files",
			Description: "All other data is still readable. Run `binnacle events` to list the files, and follow the playbook for damaged files to restore them.",
		},
		{
			Name: "BinnacleBackupFailed", Severity: Warning, Expr: risen("binnacle_backups_failed_total", "2h"),
			Summary:     "The manager {{ $labels.instance }} could not back up its control state",
			Description: "Check the manager's log for the error. Earlier backups are kept.",
		},
		{
			Name: "BinnacleLicenseEnds", Expr: `min by (job) (binnacle_license_expires_seconds) < 14 * 86400`, Severity: Warning,
			Summary:     "The license has expired or expires within two weeks",
			Description: "Run `binnacle license` to see the date, and `binnacle license simulate` to see what will happen. Nodes keep serving, but are eventually limited to the fallback rate.",
		},
		{
			Name: "BinnacleLicenseProblem", Expr: `binnacle_license_problem == 1`, For: 10 * time.Minute, Severity: Warning,
			Summary:     "A license file or key of {{ $labels.instance }} cannot be read",
			Description: "The last valid license remains in effect. Run `binnacle license` to see the error.",
		},
		{
			Name: "BinnacleRolloutAsks", Severity: Warning, Expr: `max by (job, group) (binnacle_rollout_asking) > 0`,
			Summary:     "A rollout of {{ $labels.group }} needs a manual decision",
			Description: "Its gate saw too little traffic to decide. Review it with `binnacle rollout status`, then run `binnacle rollout promote` or `binnacle rollout abort`.",
		},
		{
			Name: RolloutFailedRule, Severity: Warning, Expr: `max by (job, group) (binnacle_rollout_failed) > 0`,
			Summary:     "A rollout of {{ $labels.group }} failed",
			Description: "Its nodes roll back automatically. Run `binnacle rollout status` to see the reason. The alert resolves at the group's next rollout, or after a day.",
		},
		incidentRule(IncidentRule, Critical),
		incidentRule(IncidentWarningRule, Warning),
		troubleRule(TroubleRule, Critical),
		troubleRule(TroubleWarningRule, Warning),
		{
			Name: BackendErrorsRule, For: 3 * time.Minute, Severity: Critical, Traffic: true, Redundant: true,
			// For is longer than the window, so one short burst does not fire. Nor do a few
			// errors of a backend that is rarely called.
			Expr: `(sum by (server_address, server_port) (increase(backend:http_client_request_duration_seconds_count{outcome="error"}[2m])) >= 5)` +
				` / sum by (server_address, server_port) (increase(backend:http_client_request_duration_seconds_count[2m])) > 0.1`,
			Summary:     "Backend {{ $labels.server_address }}{{ with $labels.server_port }}:{{ . }}{{ end }} has an error rate above 10 %",
			Description: "Run `binnacle backends show` to see which nodes are affected. If all of them are, check the backend; otherwise check the network of those nodes.",
		},
		{
			Name: GroupBackendErrorsRule, For: 3 * time.Minute, Severity: Critical, Traffic: true, Redundant: true,
			// The rule above adds up all groups, so the calls of one can hide the errors of another.
			Expr: `(sum by (group, server_address, server_port) (increase(backend:http_client_request_duration_seconds_count{outcome="error"}[2m])) >= 5)` +
				` / sum by (group, server_address, server_port) (increase(backend:http_client_request_duration_seconds_count[2m])) > 0.1` +
				` and on (server_address, server_port) count by (server_address, server_port)` +
				` (count by (group, server_address, server_port) (backend:http_client_request_duration_seconds_count)) > 1`,
			Summary: "Backend {{ $labels.server_address }}{{ with $labels.server_port }}:{{ . }}{{ end }} has an error rate above 10 %" +
				inService,
			Description: "Other services call a backend of the same name. Run `binnacle backends show` to see which nodes are affected.",
		},
		{
			Name: "BinnacleBackendHostEjected", For: 30 * time.Second, Severity: Warning, Traffic: true, Redundant: true,
			// The window is short, because the series of a replaced revision end without a zero.
			Expr:        `count by (group, server_address, server_port) (max by (group, instance, server_address, server_port) (last_over_time(binnacle_gateway_backend_ejected[25s])) == 1)`,
			Summary:     "Backend host {{ $labels.server_address }}:{{ $labels.server_port }} is ejected{{ with $labels.group }} in {{ . }}{{ end }}",
			Description: "Nodes send its calls to the backend's healthy hosts, if there are any, and keep retrying it. Run `binnacle backends show` to see the error and the affected nodes.",
		},
		{
			Name: FleetErrorsRule, For: 5 * time.Minute, Severity: Critical, Traffic: true, Redundant: true,
			Expr: `sum by (group) (rate(group:http_server_request_duration_seconds_count{outcome="error"}[5m]))` +
				` / sum by (group) (rate(group:http_server_request_duration_seconds_count[5m])) > 0.05`,
			Summary:     "Error rate above 5 %" + inService,
			Description: "Open the manager's overview page to see the affected nodes and backends, and when the errors began.",
		},
		{
			Name: "BinnacleRemoteRefuses", Expr: `binnacle_forward_refusing == 1`, Severity: Critical,
			Summary:     "Remote storage is rejecting the {{ $labels.signal }} of {{ $labels.instance }}",
			Description: "Run `binnacle status` to see its response. Check the URL, the token and the tenant before the queue fills up.",
		},
		{
			Name: "BinnacleRemoteAway", Expr: `binnacle_forward_lag_seconds > 60 or binnacle_remote_up == 0`, For: 3 * time.Minute, Severity: Warning,
			Summary:     "Remote storage for {{ $labels.signal }} is unreachable or lagging",
			Description: "Telemetry is queued on the disk of {{ $labels.instance }}. Gates and alerts that query remote storage are delayed.",
		},
		{
			Name: "BinnacleRemoteLoss", Expr: `increase(binnacle_forward_items_total{result!="sent"}[10m]) > 0`, Severity: Warning,
			Summary:     "Some {{ $labels.signal }} did not reach remote storage: {{ $labels.result }}",
			Description: "Check `binnacle status` and the log of {{ $labels.instance }} for the reason.",
		},
	}
}

// risen returns an expression for counters that rose within a window. A counter
// that begins within it counts from 0: the first event of a kind would be missed
// otherwise, since increase needs a value from before.
func risen(counter, window string) string {
	return fmt.Sprintf("(increase(%[1]s[%[2]s]) > 0 or (%[1]s unless last_over_time(%[1]s[%[2]s] offset %[2]s)) > 0)", counter, window)
}

// inService ends a summary with the name of the alert's service. Without the manager's own series, it names the group.
const inService = ` {{ with printf "binnacle_service_name_info{group=%q}" $labels.group | query }}in {{ . | first | label "name" }}` +
	`{{ else }}{{ with $labels.group }}in group {{ . }}{{ else }}on unmanaged gateways{{ end }}{{ end }}`
