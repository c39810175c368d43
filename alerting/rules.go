package alerting

import (
	"fmt"
	"time"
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

// incidentRule fires for each incident of one severity. The sentence changes as the incident does,
// so it is looked up and is not one of the alert's labels. Grafana's templates have no queries.
func incidentRule(name string, severity Severity) Rule {
	return Rule{
		Name: name, Severity: severity, Expr: fmt.Sprintf(`max by (job, incident, group) (binnacle_incident{severity=%q})`, severity),
		Summary: `{{ with printf "binnacle_incident{incident=%q}" $labels.incident | query }}{{ . | first | label "summary" }}` +
			`{{ else }}Incident {{ $labels.incident }}{{ end }}`,
		Description: "The overview links to the endpoints and to example requests. `binnacle incidents` lists this and earlier incidents.",
	}
}

// Rules returns the table. Rules about the whole cluster drop the label instance, so
// that all managers of a group raise the same alert.
func Rules() []Rule {
	return []Rule{
		{
			Name: "BinnacleManagerAway", Expr: `up{job="binnacle-manager"} == 0`, For: 5 * time.Minute, Severity: Warning,
			Summary:     "The manager {{ $labels.instance }} does not answer",
			Description: "Gateways go on serving with what they have, for as long as their leases last (--lease-life). Nothing can be changed or seen until the manager is back.",
		},
		{
			Name: "BinnacleNoQuorum", Expr: `binnacle_manager_writable == 0`, For: time.Minute, Severity: Critical,
			Summary:     "The manager {{ $labels.instance }} cannot change the control state",
			Description: "It does not reach a majority of its group. Gateways go on serving; rollouts and enrollments wait. `binnacle managers` says who is missing.",
		},
		{
			Name: "BinnacleManagerSilent", Expr: `max by (job) (binnacle_manager_peers_silent) > 0`, For: 2 * time.Minute, Severity: Warning,
			Summary:     "A manager of the group does not answer the others",
			Description: "The group works as long as a majority is left. `binnacle managers` says who is missing.",
		},
		{
			Name: "BinnacleReplicationLag", Expr: `binnacle_replication_lag_seconds > 1`, For: 5 * time.Minute, Severity: Warning,
			Summary:     "Manager {{ $labels.instance }} is behind the telemetry of its group",
			Description: "A manager that is lost now takes with it what no other has fetched. `binnacle managers` shows the lag. Check this manager's disk, processor and network.",
		},
		{
			Name: "BinnacleNodeDown", Severity: Critical, // --down-after has passed already
			Expr:        `max by (job, group, node) (binnacle_node_down) and on (job) binnacle_nodes{state="down"} > 0`,
			Summary:     "Node {{ $labels.node }} of {{ $labels.group }} is down",
			Description: "Discovery no longer lists it. `binnacle nodes` says why; `binnacle nodes forget` removes a node that is gone for good.",
		},
		{
			Name: "BinnacleNodeOutOfMemory", Expr: `max by (job, group, node) (binnacle_node_out_of_memory) > 0`, Severity: Critical,
			Summary:     "The worker of node {{ $labels.node }} in {{ $labels.group }} ran out of memory or was killed",
			Description: "Its requests in flight failed, and it was restarted. Give the node more memory, or lower the gateway's limits.",
		},
		{
			Name: "BinnacleNoReadyNode", For: time.Minute, Severity: Critical,
			Expr:        `max by (job) (binnacle_nodes_ready) == 0 and sum by (job) (binnacle_nodes{state!="left"}) > 0`,
			Summary:     "Load balancers are told of no node at all",
			Description: "Nodes are registered, and none is ready: `binnacle nodes` says why for each.",
		},
		{
			Name: "BinnacleReadOnly", For: time.Minute, Severity: Critical,
			Expr:        `binnacle_state_read_only > 0 or binnacle_metrics_read_only > 0 or binnacle_traces_read_only > 0`,
			Summary:     "The manager {{ $labels.instance }} writes nothing any more",
			Description: "Its disk is full or fails. Traffic goes on; changes and telemetry are refused until there is room below --data-dir.",
		},
		{
			Name: "BinnacleDiskLow", Expr: `binnacle_state_disk_free_bytes < 2^30`, For: 10 * time.Minute, Severity: Warning,
			Summary:     "The manager {{ $labels.instance }} has less than 1 GiB of free disk",
			Description: "It will soon refuse telemetry and changes. Free some space below --data-dir, or set --metrics-max-bytes and --traces-max-bytes.",
		},
		{
			Name: "BinnacleCertificateEnds", Expr: `binnacle_certificate_expiry_timestamp_seconds - time() < 14 * 86400`, Severity: Warning,
			Summary:     "The certificate of the manager {{ $labels.instance }} ends within two weeks, or has ended",
			Description: "Replace the files of --tls-cert and --tls-key. The manager reads them without a restart.",
		},
		{
			Name: "BinnacleNodeCertificateEnds", Severity: Warning,
			Expr:        `min by (job, group, node, file) (binnacle_node_certificate_expiry_timestamp_seconds) - time() < 14 * 86400`,
			Summary:     "The certificate {{ $labels.file }} of node {{ $labels.node }} is less than two weeks from its expiry, or past it",
			Description: "Replace the certificate and its key on the node, which loads them by itself. `binnacle nodes show` has the date.",
		},
		{
			Name: "BinnacleNodeCertificateIgnored", For: time.Minute, Severity: Warning,
			Expr:        `max by (job, group, node, file) (binnacle_node_certificate_ignored) > 0`,
			Summary:     "Node {{ $labels.node }} ignores the new content of its certificate {{ $labels.file }}",
			Description: "It uses the previous certificate, but a new worker may not start. `binnacle nodes show` says what is wrong with the files.",
		},
		{
			Name: "BinnacleAlertsUndelivered", For: 10 * time.Minute, Severity: Warning,
			Expr:        `binnacle_alerts_waiting > 0 and increase(binnacle_alerts_send_failures_total[15m]) > 0`,
			Summary:     "The manager {{ $labels.instance }} cannot deliver alerts to {{ $labels.receiver }}",
			Description: "It keeps trying. `binnacle alert` has the reason.",
		},
		{
			Name: "BinnacleTelemetryLate", For: 5 * time.Minute, Severity: Warning,
			// A log to which nobody writes is not late.
			Expr:        `time() - binnacle_metrics_log_last_sync_timestamp_seconds > 30 and on (job, instance) increase(binnacle_metrics_points_total[2m]) > 0`,
			Summary:     "Telemetry that {{ $labels.instance }} took is not yet on its disk",
			Description: "A loss of power would cost what came in since. Look at the disk below --data-dir: it is slow or fails.",
		},
		{
			Name: "BinnacleTelemetryRefused", For: 15 * time.Minute, Severity: Warning,
			Expr:        `sum by (job, instance, reason) (rate(binnacle_metrics_points_rejected_total[5m])) > 0`,
			Summary:     "The manager {{ $labels.instance }} refuses points of metrics: {{ $labels.reason }}",
			Description: "`binnacle events` names the senders. The limits on series are --metrics-max-series and --metrics-max-series-per-node.",
		},
		{
			Name: "BinnacleDamage", Severity: Warning,
			Expr:        risen("binnacle_metrics_blocks_quarantined_total", "1h") + " or " + risen("binnacle_traces_files_quarantined_total", "1h"),
			Summary:     "Files of the manager {{ $labels.instance }} were damaged, and put aside",
			Description: "All else is read as before. `binnacle events` names the files, and the playbook of damaged files says how to bring them back.",
		},
		{
			Name: "BinnacleBackupFailed", Severity: Warning, Expr: risen("binnacle_backups_failed_total", "2h"),
			Summary:     "The manager {{ $labels.instance }} could not back up its control state",
			Description: "The log has the reason. Earlier backups stay.",
		},
		{
			Name: "BinnacleLicenseEnds", Expr: `min by (job) (binnacle_license_expires_seconds) < 14 * 86400`, Severity: Warning,
			Summary:     "The license ends within two weeks, or has ended",
			Description: "`binnacle license` has the day, `binnacle license simulate` what happens then. Traffic goes on in any case, later under the fallback rate.",
		},
		{
			Name: "BinnacleLicenseProblem", Expr: `binnacle_license_problem == 1`, For: 10 * time.Minute, Severity: Warning,
			Summary:     "A license file or key of {{ $labels.instance }} cannot be read",
			Description: "The last valid license stays in force. `binnacle license` has the reason.",
		},
		{
			Name: "BinnacleRolloutAsks", Severity: Warning, Expr: `max by (job, group) (binnacle_rollout_asking) > 0`,
			Summary:     "A rollout of {{ $labels.group }} waits for a person",
			Description: "Its gate saw too little traffic to decide. `binnacle rollout status` shows what is known; `binnacle rollout promote` or `abort` decides.",
		},
		{
			Name: "BinnacleRolloutFailed", Severity: Warning, Expr: `max by (job, group) (binnacle_rollout_failed) > 0`,
			Summary:     "A rollout of {{ $labels.group }} failed",
			Description: "Its nodes go back to the revision before by themselves. `binnacle rollout status` has the reason. The alert ends with the group's next rollout, or after a day.",
		},
		incidentRule(IncidentRule, Critical),
		incidentRule(IncidentWarningRule, Warning),
		{
			Name: "BinnacleBackendErrors", For: 3 * time.Minute, Severity: Critical, Traffic: true,
			// For is longer than the window, so one short burst does not fire. Nor do a few
			// errors of a backend that is rarely called.
			Expr: `(sum by (server_address, server_port) (increase(backend:http_client_request_duration_seconds_count{outcome="error"}[2m])) >= 5)` +
				` / sum by (server_address, server_port) (increase(backend:http_client_request_duration_seconds_count[2m])) > 0.1`,
			Summary:     "Backend {{ $labels.server_address }}{{ with $labels.server_port }}:{{ . }}{{ end }} fails more than 10 % of its calls",
			Description: "`binnacle backends show` says from which nodes. If it fails from all of them, it is broken; otherwise those nodes are cut off from it.",
		},
		{
			Name: "BinnacleBackendHostEjected", For: 30 * time.Second, Severity: Warning, Traffic: true,
			// The window is short, because the series of a replaced revision end without a zero.
			Expr:        `count by (group, server_address, server_port) (max by (group, instance, server_address, server_port) (last_over_time(binnacle_gateway_backend_ejected[25s])) == 1)`,
			Summary:     "Backend host {{ $labels.server_address }}:{{ $labels.server_port }} is ejected{{ with $labels.group }} in {{ . }}{{ end }}",
			Description: "Nodes send its calls to the backend's other hosts, if any work, and keep trying it. `binnacle backends show` says why it fails, and from which nodes.",
		},
		{
			Name: "BinnacleFleetErrors", For: 5 * time.Minute, Severity: Critical, Traffic: true,
			Expr: `sum by (group) (rate(group:http_server_request_duration_seconds_count{outcome="error"}[5m]))` +
				` / sum by (group) (rate(group:http_server_request_duration_seconds_count[5m])) > 0.05`,
			Summary:     "More than 5 % of the answers of {{ with $labels.group }}{{ . }}{{ else }}unmanaged gateways{{ end }} are errors",
			Description: "The page says on which nodes and backends, and since when.",
		},
		{
			Name: "BinnacleRemoteRefuses", Expr: `binnacle_forward_refusing == 1`, Severity: Critical,
			Summary:     "The remote engine refuses the {{ $labels.signal }} of {{ $labels.instance }}",
			Description: "`binnacle status` has its answer. Check the URL, the token and the tenant before the queue is full.",
		},
		{
			Name: "BinnacleRemoteAway", Expr: `binnacle_forward_lag_seconds > 60 or binnacle_remote_up == 0`, For: 3 * time.Minute, Severity: Warning,
			Summary:     "The remote engine for {{ $labels.signal }} is away or behind",
			Description: "Telemetry waits on the disk of {{ $labels.instance }}. Gates and alerts that need the engine wait too.",
		},
		{
			Name: "BinnacleRemoteLoss", Expr: `increase(binnacle_forward_items_total{result!="sent"}[10m]) > 0`, Severity: Warning,
			Summary:     "Some {{ $labels.signal }} did not reach the remote engine: {{ $labels.result }}",
			Description: "`binnacle status` and the log of {{ $labels.instance }} have the reason.",
		},
	}
}

// risen returns an expression for counters that rose within a window. A counter
// that begins within it counts from 0: the first event of a kind would be missed
// otherwise, since increase needs a value from before.
func risen(counter, window string) string {
	return fmt.Sprintf("(increase(%[1]s[%[2]s]) > 0 or (%[1]s unless last_over_time(%[1]s[%[2]s] offset %[2]s)) > 0)", counter, window)
}
