image:
  # Where you pushed binnacle-manager and binnacle-gateway, such as registry.example.com/platform.
  registry: ""
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

clusterDomain: cluster.local

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  # Otherwise every start would make the keys readable by the group.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

manager:
  enabled: true
  # 1, or a group of 3 or 5. Remove managers from the group before you lower it.
  replicas: 1
  # Flags of "binnacle-manager run". The chart sets addresses, folders and the group.
  config:
    # Sidecars and port forwards arrive from loopback, so loopback needs a token too.
    anonymous-role: nobody
    log-format: json
    # Each new pod of a Deployment is a new node. These release the old ones soon.
    seat-hold: 1m
    forget-after: 1h
    # 8 GiB and 6 GiB. Raise them together with persistence.size.
    metrics-max-bytes: 8589934592
    traces-max-bytes: 6442450944
  # Managers admit each other by a shared secret.
  joinSecret:
    # Generates one at the first install, unless name is set.
    create: true
    # Your own Secret, with 32 or more random characters under the key "secret".
    # Use it with "helm template" and Argo CD, which would generate a new one each time.
    name: ""
  persistence:
    size: 20Gi
    storageClass: ""
  service:
    type: ClusterIP
    annotations: {}
  resources:
    requests: {cpu: 250m, memory: 1Gi}
    limits: {memory: 2Gi}
  env: []
  volumes: []
  volumeMounts: []
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  # Without any, pods are spread over machines and zones where possible.
  topologySpreadConstraints: []
  priorityClassName: ""
  serviceAccountName: ""

gateway:
  enabled: true
  # Pods of a StatefulSet keep their identity and their last good revision on a volume.
  kind: Deployment
  # null leaves the number to an autoscaler.
  replicas: 3
  # The KrakenD configuration that a gateway serves until it gets a revision.
  config:
    version: 3
    port: 8080
    endpoints: []
  # Keys of the @cluster block, such as group, labels and allow. Set manager to
  # join a manager outside this release.
  cluster: {}
  # The Secret with a join token under the key "token". The default is NAME-join-token.
  tokenSecret: ""
  # true keeps traffic from a new pod until it has joined and got its group's revision.
  # false lets it serve config at once, even without a manager. auto waits only if
  # config has no endpoints.
  waitForRevision: auto
  # Lets a new pod get its revision from running pods while no manager answers.
  bootstrapFromPeers: false
  # A deleted pod serves this long before it drains, so that proxies drop it first.
  preStopSeconds: 5
  # This must exceed preStopSeconds plus drain_delay (5 s) and max_shutdown_wait_time (10 s).
  terminationGracePeriodSeconds: 40
  # How many gateways may be evicted at once: a number or a percentage.
  maxUnavailable: 1
  # Only for a StatefulSet.
  persistence:
    size: 1Gi
    storageClass: ""
  service:
    type: ClusterIP
    port: 80
    annotations: {}
  resources:
    requests: {cpu: 250m, memory: 256Mi}
    limits: {memory: 1Gi}
  env: []
  volumes: []
  volumeMounts: []
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  # Without any, pods are spread over machines and zones where possible.
  topologySpreadConstraints: []
  priorityClassName: ""
  serviceAccountName: ""

# Restricts incoming connections. Each list holds NetworkPolicy peers; an empty
# list admits everybody.
networkPolicy:
  enabled: true
  # The gateways' traffic port.
  trafficFrom: []
  # The page, the API and /metrics.
  apiFrom:
    - namespaceSelector: {}
  # OTLP from other senders.
  otlpFrom:
    - namespaceSelector: {}
  # The node port and gossip. The pods of this release are always admitted.
  nodesFrom:
    - podSelector:
        matchLabels:
          app.kubernetes.io/name: binnacle

# One ConfigMap per dashboard, for Grafana's sidecar.
dashboards:
  enabled: false
  labels:
    grafana_dashboard: "1"
  annotations:
    grafana_folder: Binnacle

# The next two need the Prometheus Operator.
serviceMonitor:
  enabled: false
  labels: {}
  interval: 30s
  # The Secret with a viewer's token under the key "token". The default is NAME-reader-token.
  tokenSecret: ""
  tlsConfig: {}

prometheusRule:
  enabled: false
  labels: {}
