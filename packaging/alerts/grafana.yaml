# Alerts of Binnacle for Grafana's own alerting, over the provisioned data source.
apiVersion: 1
groups:
  - folder: Binnacle
    interval: 1m
    name: binnacle
    orgId: 1
    rules:
      - uid: binnacle-manager-away
        title: BinnacleManagerAway
        condition: fires
        for: 5m
        noDataState: OK
        execErrState: Error
        labels:
          severity: warning
        annotations:
          description: Gateways keep serving their current configuration until their leases expire (--lease-life). Changes and monitoring are unavailable until the manager is back.
          summary: The manager {{ $labels.instance }} is not responding
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (up{job="binnacle-manager"} == 0) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-no-quorum
        title: BinnacleNoQuorum
        condition: fires
        for: 1m
        noDataState: OK
        execErrState: Error
        labels:
          severity: critical
        annotations:
          description: It cannot reach a majority of its group. Gateways keep serving, but rollouts and enrollments are blocked. Run `binnacle managers` to see which managers are missing.
          summary: The manager {{ $labels.instance }} cannot change the control state
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (binnacle_manager_writable == 0) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-manager-silent
        title: BinnacleManagerSilent
        condition: fires
        for: 2m
        noDataState: OK
        execErrState: Error
        labels:
          severity: warning
        annotations:
          description: The group keeps working while a majority is available. Run `binnacle managers` to see which manager is missing.
          summary: A manager of the group is unreachable
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (max by (job) (binnacle_manager_peers_silent) > 0) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-replication-lag
        title: BinnacleReplicationLag
        condition: fires
        for: 5m
        noDataState: OK
        execErrState: Error
        labels:
          severity: warning
        annotations:
          description: If a manager fails now, its unreplicated telemetry is lost. Run `binnacle managers` to see the lag, and check this manager's disk, CPU and network.
          summary: Manager {{ $labels.instance }} is behind on telemetry replication
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (binnacle_replication_lag_seconds > 1) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-node-down
        title: BinnacleNodeDown
        condition: fires
        for: 0s
        noDataState: OK
        execErrState: Error
        labels:
          severity: critical
        annotations:
          description: It has been removed from service discovery. Run `binnacle nodes` to see why, or `binnacle nodes forget` if the node is gone permanently.
          summary: Node {{ $labels.node }} of {{ $labels.group }} is down
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (max by (job, group, node) (binnacle_node_down) and on (job) binnacle_nodes{state="down"} > 0) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-node-out-of-memory
        title: BinnacleNodeOutOfMemory
        condition: fires
        for: 0s
        noDataState: OK
        execErrState: Error
        labels:
          severity: critical
        annotations:
          description: Its in-flight requests failed, and it was restarted. Give the node more memory, or lower the gateway's limits.
          summary: The worker of node {{ $labels.node }} in {{ $labels.group }} ran out of memory or was killed
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (max by (job, group, node) (binnacle_node_out_of_memory) > 0) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-no-ready-node
        title: BinnacleNoReadyNode
        condition: fires
        for: 1m
        noDataState: OK
        execErrState: Error
        labels:
          severity: critical
        annotations:
          description: Nodes are registered, but none is ready. Run `binnacle nodes` to see why.
          summary: Service discovery lists no nodes for load balancers
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (max by (job) (binnacle_nodes_ready) == 0 and sum by (job) (binnacle_nodes{state!="left"}) > 0) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-read-only
        title: BinnacleReadOnly
        condition: fires
        for: 1m
        noDataState: OK
        execErrState: Error
        labels:
          severity: critical
        annotations:
          description: Its disk is full or failing. Traffic is not affected, but changes and telemetry are rejected until you free space in its data directory.
          summary: The manager {{ $labels.instance }} has stopped writing to disk
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (binnacle_state_read_only > 0 or binnacle_metrics_read_only > 0 or binnacle_traces_read_only > 0) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-disk-low
        title: BinnacleDiskLow
        condition: fires
        for: 10m
        noDataState: OK
        execErrState: Error
        labels:
          severity: warning
        annotations:
          description: It will soon reject telemetry and changes. Free space in its data directory; or set --metrics-max-bytes and --traces-max-bytes.
          summary: The manager {{ $labels.instance }} has less than 1 GiB of free disk
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (binnacle_state_disk_free_bytes < 2^30) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-certificate-ends
        title: BinnacleCertificateEnds
        condition: fires
        for: 0s
        noDataState: OK
        execErrState: Error
        labels:
          severity: warning
        annotations:
          description: Replace the files of its certificate and key. The manager reads them without a restart.
          summary: The certificate of the manager {{ $labels.instance }} has expired or expires within two weeks
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (binnacle_certificate_expiry_timestamp_seconds - time() < 14 * 86400) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-node-certificate-ends
        title: BinnacleNodeCertificateEnds
        condition: fires
        for: 0s
        noDataState: OK
        execErrState: Error
        labels:
          severity: warning
        annotations:
          description: Replace the certificate and its key on the node, which reloads them automatically. Run `binnacle nodes show` to see the expiry date.
          summary: The certificate {{ $labels.file }} of node {{ $labels.node }} has expired or expires within two weeks
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (min by (job, group, node, file) (binnacle_node_certificate_expiry_timestamp_seconds) - time() < 14 * 86400) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-node-certificate-ignored
        title: BinnacleNodeCertificateIgnored
        condition: fires
        for: 1m
        noDataState: OK
        execErrState: Error
        labels:
          severity: warning
        annotations:
          description: It still uses the previous certificate, but a new worker may fail to start. Run `binnacle nodes show` to see what is wrong with the files.
          summary: Node {{ $labels.node }} cannot reload its certificate {{ $labels.file }}
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (max by (job, group, node, file) (binnacle_node_certificate_ignored) > 0) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-alerts-undelivered
        title: BinnacleAlertsUndelivered
        condition: fires
        for: 0s
        noDataState: OK
        execErrState: Error
        labels:
          severity: warning
        annotations:
          description: Delivery is being retried. Run `binnacle alert` to see the error.
          summary: The manager {{ $labels.instance }} cannot deliver alerts to the receiver {{ $labels.receiver }}
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (binnacle_alerts_receiver_failing > 0) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-alert-reaches-nobody
        title: BinnacleAlertReachesNobody
        condition: fires
        for: 0s
        noDataState: OK
        execErrState: Error
        labels:
          severity: critical
        annotations:
          description: No other receiver has taken it within two minutes. Run `binnacle alert` to see the alert, and why it is not delivered.
          summary: 'A critical alert has reached nobody: the manager {{ $labels.instance }} cannot deliver it to the receiver {{ $labels.receiver }}'
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (binnacle_alerts_unreached > 0) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-telemetry-late
        title: BinnacleTelemetryLate
        condition: fires
        for: 5m
        noDataState: OK
        execErrState: Error
        labels:
          severity: warning
        annotations:
          description: A power failure would lose the data received since the last sync. Check whether the disk of its data directory is slow or failing.
          summary: Telemetry accepted by {{ $labels.instance }} has not been synced to disk
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (time() - binnacle_metrics_log_last_sync_timestamp_seconds > 30 and on (job, instance) increase(binnacle_metrics_points_total[2m]) > 0) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-telemetry-refused
        title: BinnacleTelemetryRefused
        condition: fires
        for: 15m
        noDataState: OK
        execErrState: Error
        labels:
          severity: warning
        annotations:
          description: '{{ if match "limit" $labels.reason }}Run `binnacle events` to see the senders. The series limits are --metrics-max-series and --metrics-max-series-per-node.{{ else }}Run `binnacle senders` to see who sends them, and what to change.{{ end }}'
          summary: 'The manager {{ $labels.instance }} is rejecting metric data points: {{ $labels.reason }}'
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (sum by (job, instance, reason) (rate(binnacle_metrics_points_rejected_total[5m])) > 0) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-damage
        title: BinnacleDamage
        condition: fires
        for: 0s
        noDataState: OK
        execErrState: Error
        labels:
          severity: warning
        annotations:
          description: All other data is still readable. Run `binnacle events` to list the files, and follow the playbook for damaged files to restore them.
          summary: The manager {{ $labels.instance }} has quarantined damaged files
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: ((increase(binnacle_metrics_blocks_quarantined_total[1h]) > 0 or (binnacle_metrics_blocks_quarantined_total unless last_over_time(binnacle_metrics_blocks_quarantined_total[1h] offset 1h)) > 0) or (increase(binnacle_traces_files_quarantined_total[1h]) > 0 or (binnacle_traces_files_quarantined_total unless last_over_time(binnacle_traces_files_quarantined_total[1h] offset 1h)) > 0)) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-backup-failed
        title: BinnacleBackupFailed
        condition: fires
        for: 0s
        noDataState: OK
        execErrState: Error
        labels:
          severity: warning
        annotations:
          description: Check the manager's log for the error. Earlier backups are kept.
          summary: The manager {{ $labels.instance }} could not back up its control state
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: ((increase(binnacle_backups_failed_total[2h]) > 0 or (binnacle_backups_failed_total unless last_over_time(binnacle_backups_failed_total[2h] offset 2h)) > 0)) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-license-ends
        title: BinnacleLicenseEnds
        condition: fires
        for: 0s
        noDataState: OK
        execErrState: Error
        labels:
          severity: warning
        annotations:
          description: Run `binnacle license` to see the date, and `binnacle license simulate` to see what will happen. Nodes keep serving, but are eventually limited to the fallback rate.
          summary: The license has expired or expires within two weeks
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (min by (job) (binnacle_license_expires_seconds) < 14 * 86400) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-license-problem
        title: BinnacleLicenseProblem
        condition: fires
        for: 10m
        noDataState: OK
        execErrState: Error
        labels:
          severity: warning
        annotations:
          description: The last valid license remains in effect. Run `binnacle license` to see the error.
          summary: A license file or key of {{ $labels.instance }} cannot be read
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (binnacle_license_problem == 1) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-rollout-asks
        title: BinnacleRolloutAsks
        condition: fires
        for: 0s
        noDataState: OK
        execErrState: Error
        labels:
          severity: warning
        annotations:
          description: Its gate saw too little traffic to decide. Review it with `binnacle rollout status`, then run `binnacle rollout promote` or `binnacle rollout abort`.
          summary: A rollout of {{ $labels.group }} needs a manual decision
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (max by (job, group) (binnacle_rollout_asking) > 0) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-rollout-failed
        title: BinnacleRolloutFailed
        condition: fires
        for: 0s
        noDataState: OK
        execErrState: Error
        labels:
          severity: warning
        annotations:
          description: Its nodes roll back automatically. Run `binnacle rollout status` to see the reason. The alert resolves at the group's next rollout, or after a day.
          summary: A rollout of {{ $labels.group }} failed
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (max by (job, group) (binnacle_rollout_failed) > 0) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-incident
        title: BinnacleIncident
        condition: fires
        for: 0s
        noDataState: OK
        execErrState: Error
        labels:
          severity: critical
        annotations:
          description: The overview links to the endpoints and to example requests. `binnacle incidents` lists this and earlier incidents.
          summary: '{{ with printf "binnacle_incident{incident=%q,group=%q}" $labels.incident $labels.group | query }}{{ . | first | label "summary" }}{{ else }}Incident {{ $labels.incident }}{{ end }}'
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (max by (job, incident, group) (binnacle_incident{severity="critical"})) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-incident-warning
        title: BinnacleIncidentWarning
        condition: fires
        for: 0s
        noDataState: OK
        execErrState: Error
        labels:
          severity: warning
        annotations:
          description: The overview links to the endpoints and to example requests. `binnacle incidents` lists this and earlier incidents.
          summary: '{{ with printf "binnacle_incident{incident=%q,group=%q}" $labels.incident $labels.group | query }}{{ . | first | label "summary" }}{{ else }}Incident {{ $labels.incident }}{{ end }}'
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (max by (job, incident, group) (binnacle_incident{severity="warning"})) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-trouble
        title: BinnacleTrouble
        condition: fires
        for: 30s
        noDataState: OK
        execErrState: Error
        labels:
          severity: critical
        annotations:
          description: Run `binnacle status` to list all that needs attention.
          summary: '{{ with printf "binnacle_trouble{trouble=%q,group=%q,severity=''critical''}" $labels.trouble $labels.group | query }}{{ . | first | label "summary" }}{{ else }}Trouble {{ $labels.trouble }}{{ end }}'
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (max by (job, trouble, group) (binnacle_trouble{severity="critical"})) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-trouble-warning
        title: BinnacleTroubleWarning
        condition: fires
        for: 30s
        noDataState: OK
        execErrState: Error
        labels:
          severity: warning
        annotations:
          description: Run `binnacle status` to list all that needs attention.
          summary: '{{ with printf "binnacle_trouble{trouble=%q,group=%q,severity=''warning''}" $labels.trouble $labels.group | query }}{{ . | first | label "summary" }}{{ else }}Trouble {{ $labels.trouble }}{{ end }}'
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (max by (job, trouble, group) (binnacle_trouble{severity="warning"})) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-backend-errors
        title: BinnacleBackendErrors
        condition: fires
        for: 3m
        noDataState: OK
        execErrState: Error
        labels:
          severity: critical
        annotations:
          description: Run `binnacle backends show` to see which nodes are affected. If all of them are, check the backend; otherwise check the network of those nodes.
          summary: Backend {{ $labels.server_address }}{{ with $labels.server_port }}:{{ . }}{{ end }} has an error rate above 10 %
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: ((sum by (server_address, server_port) (increase(backend:http_client_request_duration_seconds_count{outcome="error"}[2m])) >= 5) / sum by (server_address, server_port) (increase(backend:http_client_request_duration_seconds_count[2m])) > 0.1) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-group-backend-errors
        title: BinnacleGroupBackendErrors
        condition: fires
        for: 3m
        noDataState: OK
        execErrState: Error
        labels:
          severity: critical
        annotations:
          description: Other services call a backend of the same name. Run `binnacle backends show` to see which nodes are affected.
          summary: Backend {{ $labels.server_address }}{{ with $labels.server_port }}:{{ . }}{{ end }} has an error rate above 10 % {{ with printf "binnacle_service_name_info{group=%q}" $labels.group | query }}in {{ . | first | label "name" }}{{ else }}{{ with $labels.group }}in group {{ . }}{{ else }}on unmanaged gateways{{ end }}{{ end }}
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: ((sum by (group, server_address, server_port) (increase(backend:http_client_request_duration_seconds_count{outcome="error"}[2m])) >= 5) / sum by (group, server_address, server_port) (increase(backend:http_client_request_duration_seconds_count[2m])) > 0.1 and on (server_address, server_port) count by (server_address, server_port) (count by (group, server_address, server_port) (backend:http_client_request_duration_seconds_count)) > 1) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-backend-host-ejected
        title: BinnacleBackendHostEjected
        condition: fires
        for: 30s
        noDataState: OK
        execErrState: Error
        labels:
          severity: warning
        annotations:
          description: Nodes send its calls to the backend's healthy hosts, if there are any, and keep retrying it. Run `binnacle backends show` to see the error and the affected nodes.
          summary: Backend host {{ $labels.server_address }}:{{ $labels.server_port }} is ejected{{ with $labels.group }} in {{ . }}{{ end }}
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (count by (group, server_address, server_port) (max by (group, instance, server_address, server_port) (last_over_time(binnacle_gateway_backend_ejected[25s])) == 1)) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-fleet-errors
        title: BinnacleFleetErrors
        condition: fires
        for: 5m
        noDataState: OK
        execErrState: Error
        labels:
          severity: critical
        annotations:
          description: Open the manager's overview page to see the affected nodes and backends, and when the errors began.
          summary: Error rate above 5 % {{ with printf "binnacle_service_name_info{group=%q}" $labels.group | query }}in {{ . | first | label "name" }}{{ else }}{{ with $labels.group }}in group {{ . }}{{ else }}on unmanaged gateways{{ end }}{{ end }}
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (sum by (group) (rate(group:http_server_request_duration_seconds_count{outcome="error"}[5m])) / sum by (group) (rate(group:http_server_request_duration_seconds_count[5m])) > 0.05) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-remote-refuses
        title: BinnacleRemoteRefuses
        condition: fires
        for: 0s
        noDataState: OK
        execErrState: Error
        labels:
          severity: critical
        annotations:
          description: Run `binnacle status` to see its response. Check the URL, the token and the tenant before the queue fills up.
          summary: Remote storage is rejecting the {{ $labels.signal }} of {{ $labels.instance }}
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (binnacle_forward_refusing == 1) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-remote-away
        title: BinnacleRemoteAway
        condition: fires
        for: 3m
        noDataState: OK
        execErrState: Error
        labels:
          severity: warning
        annotations:
          description: Telemetry is queued on the disk of {{ $labels.instance }}. Gates and alerts that query remote storage are delayed.
          summary: Remote storage for {{ $labels.signal }} is unreachable or lagging
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (binnacle_forward_lag_seconds > 60 or binnacle_remote_up == 0) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
      - uid: binnacle-remote-loss
        title: BinnacleRemoteLoss
        condition: fires
        for: 0s
        noDataState: OK
        execErrState: Error
        labels:
          severity: warning
        annotations:
          description: Check `binnacle status` and the log of {{ $labels.instance }} for the reason.
          summary: 'Some {{ $labels.signal }} did not reach remote storage: {{ $labels.result }}'
        data:
          - refId: situation
            datasourceUid: binnacle-metrics
            relativeTimeRange:
              from: 600
              to: 0
            model:
              expr: (increase(binnacle_forward_items_total{result!="sent"}[10m]) > 0) ^ 0
              instant: true
              refId: situation
          - refId: fires
            datasourceUid: __expr__
            relativeTimeRange:
              from: 600
              to: 0
            model:
              conditions:
                - evaluator:
                    params:
                      - 0
                    type: gt
              expression: situation
              refId: fires
              type: threshold
