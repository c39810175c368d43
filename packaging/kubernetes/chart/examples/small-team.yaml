# One manager for a few KrakenDs that you deploy yourself.
gateway:
  enabled: false

manager:
  # With two KrakenDs and 5 to 8 requests a second, six managers used about 0.02 cores each,
  # and at most 159 MiB in their first half hour. The limit leaves room for history and queries.
  resources:
    requests: {cpu: 50m, memory: 256Mi}
    limits: {memory: 1Gi}
  persistence:
    size: 5Gi
  config:
    # 2 GiB and 1 GiB. The rest of the claim is for the control state, the audit log and
    # backups, and for the 512 MiB that the manager keeps free.
    metrics-max-bytes: 2147483648
    traces-max-bytes: 1073741824
