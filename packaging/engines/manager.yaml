# Settings for each manager of a cluster whose telemetry is in Cortex and Jaeger.
telemetry:
  metrics:
    # This is the HAProxy of haproxy-cortex.cfg, on the manager's own machine.
    write: http://127.0.0.1:9010/api/v1/otlp
    read: http://127.0.0.1:9010/prometheus
    # The file names the cluster's tenant, as in "X-Scope-OrgID: eu".
    headers-file: /etc/binnacle/cortex.headers
    # With a day of its own, the manager goes on alerting while Cortex is away.
    retention: 24h
  traces:
    write: http://jaeger:4318
    read: http://jaeger:16686
    retention: 0
