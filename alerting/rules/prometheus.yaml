# Alerts of Binnacle, for Prometheus, vmalert and all that reads such files.
# The first group needs the manager's /metrics, scraped with job="binnacle-manager".
# The second one needs the fleet's telemetry: the manager's own PromQL, or an engine
# to which it forwards.
groups:
  - name: binnacle-manager
    rules:
      - alert: BinnacleManagerAway
        expr: up{job="binnacle-manager"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          description: Gateways go on serving with what they have, for as long as their leases last (--lease-life). Nothing can be changed or seen until the manager is back.
          summary: The manager {{ $labels.instance }} does not answer
      - alert: BinnacleNoQuorum
        expr: binnacle_manager_writable == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          description: It does not reach a majority of its group. Gateways go on serving; rollouts and enrollments wait. `binnacle managers` says who is missing.
          summary: The manager {{ $labels.instance }} cannot change the control state
      - alert: BinnacleManagerSilent
        expr: max by (job) (binnacle_manager_peers_silent) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          description: The group works as long as a majority is left. `binnacle managers` says who is missing.
          summary: A manager of the group does not answer the others
      - alert: BinnacleReplicationLag
        expr: binnacle_replication_lag_seconds > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          description: A manager that is lost now takes with it what no other has fetched. `binnacle managers` shows the lag. Check this manager's disk, processor and network.
          summary: Manager {{ $labels.instance }} is behind the telemetry of its group
      - alert: BinnacleNodeDown
        expr: max by (job, group, node) (binnacle_node_down) and on (job) binnacle_nodes{state="down"} > 0
        labels:
          severity: critical
        annotations:
          description: Discovery no longer lists it. `binnacle nodes` says why; `binnacle nodes forget` removes a node that is gone for good.
          summary: Node {{ $labels.node }} of {{ $labels.group }} is down
      - alert: BinnacleNodeOutOfMemory
        expr: max by (job, group, node) (binnacle_node_out_of_memory) > 0
        labels:
          severity: critical
        annotations:
          description: Its requests in flight failed, and it was restarted. Give the node more memory, or lower the gateway's limits.
          summary: The worker of node {{ $labels.node }} in {{ $labels.group }} ran out of memory or was killed
      - alert: BinnacleNoReadyNode
        expr: max by (job) (binnacle_nodes_ready) == 0 and sum by (job) (binnacle_nodes{state!="left"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          description: 'Nodes are registered, and none is ready: `binnacle nodes` says why for each.'
          summary: Load balancers are told of no node at all
      - alert: BinnacleReadOnly
        expr: binnacle_state_read_only > 0 or binnacle_metrics_read_only > 0 or binnacle_traces_read_only > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          description: Its disk is full or fails. Traffic goes on; changes and telemetry are refused until there is room below --data-dir.
          summary: The manager {{ $labels.instance }} writes nothing any more
      - alert: BinnacleDiskLow
        expr: binnacle_state_disk_free_bytes < 2^30
        for: 10m
        labels:
          severity: warning
        annotations:
          description: It will soon refuse telemetry and changes. Free some space below --data-dir, or set --metrics-max-bytes and --traces-max-bytes.
          summary: The manager {{ $labels.instance }} has less than 1 GiB of free disk
      - alert: BinnacleCertificateEnds
        expr: binnacle_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels:
          severity: warning
        annotations:
          description: Replace the files of --tls-cert and --tls-key. The manager reads them without a restart.
          summary: The certificate of the manager {{ $labels.instance }} ends within two weeks, or has ended
      - alert: BinnacleNodeCertificateEnds
        expr: min by (job, group, node, file) (binnacle_node_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
        labels:
          severity: warning
        annotations:
          description: Replace the certificate and its key on the node, which loads them by itself. `binnacle nodes show` has the date.
          summary: The certificate {{ $labels.file }} of node {{ $labels.node }} is less than two weeks from its expiry, or past it
      - alert: BinnacleNodeCertificateIgnored
        expr: max by (job, group, node, file) (binnacle_node_certificate_ignored) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          description: It uses the previous certificate, but a new worker may not start. `binnacle nodes show` says what is wrong with the files.
          summary: Node {{ $labels.node }} ignores the new content of its certificate {{ $labels.file }}
      - alert: BinnacleAlertsUndelivered
        expr: binnacle_alerts_waiting > 0 and increase(binnacle_alerts_send_failures_total[15m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          description: It keeps trying. `binnacle alert` has the reason.
          summary: The manager {{ $labels.instance }} cannot deliver alerts to {{ $labels.receiver }}
      - alert: BinnacleTelemetryLate
        expr: time() - binnacle_metrics_log_last_sync_timestamp_seconds > 30 and on (job, instance) increase(binnacle_metrics_points_total[2m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          description: 'A loss of power would cost what came in since. Look at the disk below --data-dir: it is slow or fails.'
          summary: Telemetry that {{ $labels.instance }} took is not yet on its disk
      - alert: BinnacleTelemetryRefused
        expr: sum by (job, instance, reason) (rate(binnacle_metrics_points_rejected_total[5m])) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          description: '`binnacle events` names the senders. The limits on series are --metrics-max-series and --metrics-max-series-per-node.'
          summary: 'The manager {{ $labels.instance }} refuses points of metrics: {{ $labels.reason }}'
      - alert: BinnacleDamage
        expr: (increase(binnacle_metrics_blocks_quarantined_total[1h]) > 0 or (binnacle_metrics_blocks_quarantined_total unless last_over_time(binnacle_metrics_blocks_quarantined_total[1h] offset 1h)) > 0) or (increase(binnacle_traces_files_quarantined_total[1h]) > 0 or (binnacle_traces_files_quarantined_total unless last_over_time(binnacle_traces_files_quarantined_total[1h] offset 1h)) > 0)
        labels:
          severity: warning
        annotations:
          description: All else is read as before. `binnacle events` names the files, and the playbook of damaged files says how to bring them back.
          summary: Files of the manager {{ $labels.instance }} were damaged, and put aside
      - alert: BinnacleBackupFailed
        expr: (increase(binnacle_backups_failed_total[2h]) > 0 or (binnacle_backups_failed_total unless last_over_time(binnacle_backups_failed_total[2h] offset 2h)) > 0)
        labels:
          severity: warning
        annotations:
          description: The log has the reason. Earlier backups stay.
          summary: The manager {{ $labels.instance }} could not back up its control state
      - alert: BinnacleLicenseEnds
        expr: min by (job) (binnacle_license_expires_seconds) < 14 * 86400
        labels:
          severity: warning
        annotations:
          description: '`binnacle license` has the day, `binnacle license simulate` what happens then. Traffic goes on in any case, later under the fallback rate.'
          summary: The license ends within two weeks, or has ended
      - alert: BinnacleLicenseProblem
        expr: binnacle_license_problem == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          description: The last valid license stays in force. `binnacle license` has the reason.
          summary: A license file or key of {{ $labels.instance }} cannot be read
      - alert: BinnacleRolloutAsks
        expr: max by (job, group) (binnacle_rollout_asking) > 0
        labels:
          severity: warning
        annotations:
          description: Its gate saw too little traffic to decide. `binnacle rollout status` shows what is known; `binnacle rollout promote` or `abort` decides.
          summary: A rollout of {{ $labels.group }} waits for a person
      - alert: BinnacleRolloutFailed
        expr: max by (job, group) (binnacle_rollout_failed) > 0
        labels:
          severity: warning
        annotations:
          description: Its nodes go back to the revision before by themselves. `binnacle rollout status` has the reason. The alert ends with the group's next rollout, or after a day.
          summary: A rollout of {{ $labels.group }} failed
      - alert: BinnacleIncident
        expr: max by (job, incident, group) (binnacle_incident{severity="critical"})
        labels:
          severity: critical
        annotations:
          description: The overview links to the endpoints and to example requests. `binnacle incidents` lists this and earlier incidents.
          summary: '{{ with printf "binnacle_incident{incident=%q}" $labels.incident | query }}{{ . | first | label "summary" }}{{ else }}Incident {{ $labels.incident }}{{ end }}'
      - alert: BinnacleIncidentWarning
        expr: max by (job, incident, group) (binnacle_incident{severity="warning"})
        labels:
          severity: warning
        annotations:
          description: The overview links to the endpoints and to example requests. `binnacle incidents` lists this and earlier incidents.
          summary: '{{ with printf "binnacle_incident{incident=%q}" $labels.incident | query }}{{ . | first | label "summary" }}{{ else }}Incident {{ $labels.incident }}{{ end }}'
      - alert: BinnacleRemoteRefuses
        expr: binnacle_forward_refusing == 1
        labels:
          severity: critical
        annotations:
          description: '`binnacle status` has its answer. Check the URL, the token and the tenant before the queue is full.'
          summary: The remote engine refuses the {{ $labels.signal }} of {{ $labels.instance }}
      - alert: BinnacleRemoteAway
        expr: binnacle_forward_lag_seconds > 60 or binnacle_remote_up == 0
        for: 3m
        labels:
          severity: warning
        annotations:
          description: Telemetry waits on the disk of {{ $labels.instance }}. Gates and alerts that need the engine wait too.
          summary: The remote engine for {{ $labels.signal }} is away or behind
      - alert: BinnacleRemoteLoss
        expr: increase(binnacle_forward_items_total{result!="sent"}[10m]) > 0
        labels:
          severity: warning
        annotations:
          description: '`binnacle status` and the log of {{ $labels.instance }} have the reason.'
          summary: 'Some {{ $labels.signal }} did not reach the remote engine: {{ $labels.result }}'
  - name: binnacle-traffic
    rules:
      - alert: BinnacleBackendErrors
        expr: (sum by (server_address, server_port) (increase(backend:http_client_request_duration_seconds_count{outcome="error"}[2m])) >= 5) / sum by (server_address, server_port) (increase(backend:http_client_request_duration_seconds_count[2m])) > 0.1
        for: 3m
        labels:
          severity: critical
        annotations:
          description: '`binnacle backends show` says from which nodes. If it fails from all of them, it is broken; otherwise those nodes are cut off from it.'
          summary: Backend {{ $labels.server_address }}{{ with $labels.server_port }}:{{ . }}{{ end }} fails more than 10 % of its calls
      - alert: BinnacleBackendHostEjected
        expr: count by (group, server_address, server_port) (max by (group, instance, server_address, server_port) (last_over_time(binnacle_gateway_backend_ejected[25s])) == 1)
        for: 30s
        labels:
          severity: warning
        annotations:
          description: Nodes send its calls to the backend's other hosts, if any work, and keep trying it. `binnacle backends show` says why it fails, and from which nodes.
          summary: Backend host {{ $labels.server_address }}:{{ $labels.server_port }} is ejected{{ with $labels.group }} in {{ . }}{{ end }}
      - alert: BinnacleFleetErrors
        expr: sum by (group) (rate(group:http_server_request_duration_seconds_count{outcome="error"}[5m])) / sum by (group) (rate(group:http_server_request_duration_seconds_count[5m])) > 0.05
        for: 5m
        labels:
          severity: critical
        annotations:
          description: The page says on which nodes and backends, and since when.
          summary: More than 5 % of the answers of {{ with $labels.group }}{{ . }}{{ else }}unmanaged gateways{{ end }} are errors
