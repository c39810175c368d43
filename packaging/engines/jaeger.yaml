# One Jaeger v2 that keeps spans on its own disk for three days. To run several, replace badger
# with a storage that they share. docs/tasks/distributed-engine.md lists the variables.
receivers:
  otlp:
    protocols:
      http:
        endpoint: ${env:JAEGER_WRITE}

exporters:
  jaeger_storage_exporter:
    trace_storage: disk

extensions:
  jaeger_query:
    storage: {traces: disk}
    http:
      endpoint: ${env:JAEGER_READ}
    grpc:
      endpoint: ${env:JAEGER_GRPC:-127.0.0.1:16685}
  jaeger_storage:
    backends:
      disk:
        badger:
          ephemeral: false
          ttl: {spans: 72h}
          directories:
            keys: ${env:JAEGER_DATA}
            values: ${env:JAEGER_DATA}

service:
  extensions: [jaeger_storage, jaeger_query]
  pipelines:
    # There is no batch processor, because it would acknowledge spans that a crash loses.
    traces:
      receivers: [otlp]
      exporters: [jaeger_storage_exporter]
  telemetry:
    metrics: {level: none}
    logs: {level: warn}
