# Names begin with RELEASE-binnacle. These replace its second part, or all of it.
nameOverride: ""
fullnameOverride: ""

image:
  # Where you pushed binnacle-manager and binnacle-gateway, such as registry.example.com/platform.
  # `make publish` fills this in.
  registry: ""
  # The default is the chart's appVersion.
  tag: ""
  # Pins each image, as "sha256:...".
  digest:
    manager: ""
    gateway: ""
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

# The admin, reader and join secrets, and without gateways the one for OTLP.
# Helm generates the Secret NAME-credentials unless it
# exists. "helm template" and Argo CD generate none, so create it as docs/reference/kubernetes.md shows.
credentials:
  # Your own Secret, if it has another name.
  existingSecret: ""

manager:
  enabled: true
  # 1, or a group of 3 or 5.
  replicas: 1
  # Flags of "binnacle-manager run". The chart sets addresses, folders and the group.
  config:
    # Sidecars and port forwards arrive from loopback, so the API needs a token there too.
    # OTLP from loopback needs none, unless it comes from a known proxy such as Istio's sidecar.
    anonymous-role: nobody
    log-format: json
    # These release replaced pods whose join token is not short-lived.
    seat-hold: 1m
    forget-after: 1h
    # 8 GiB and 6 GiB. Raise them together with persistence.size.
    metrics-max-bytes: 8589934592
    traces-max-bytes: 6442450944
  # Managers admit each other by a shared secret.
  joinSecret:
    # Helm generates the Secret NAME-manager-group, unless it exists or name is set.
    create: true
    # Your own Secret, with 32 or more random characters under the key "secret".
    name: ""
  # Restores a backup instead of creating a new cluster. It has no effect on an existing one.
  restore:
    # The source of a volume with the backup, such as {secret: {secretName: backup}}.
    volume: {}
    file: binnacle.backup
    # The Secret with the age identity for the backup, under the key "identity".
    identitySecret: ""
    # Confirms that the original is gone. Otherwise the managers send no alerts until all services report to them.
    confirm: false
  # Lets one pod go on alone after the quorum is lost for good. It acts once for each label.
  recover:
    label: ""
    ordinal: 0
  persistence:
    # This applies at the first install. Later, resize the claims themselves.
    size: 20Gi
    storageClass: ""
  service:
    type: ClusterIP
    annotations: {}
    externalTrafficPolicy: ""
    loadBalancerClass: ""
    loadBalancerSourceRanges: []
  # These publish the page and the API. They have the same keys as those of the gateway.
  ingress:
    enabled: false
  httpRoute:
    enabled: false
  resources:
    requests: {cpu: 250m, memory: 1Gi}
    limits: {memory: 2Gi}
  env: []
  envFrom: []
  initContainers: []
  sidecars: []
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
  # false installs only managers, for gateways that you deploy yourself.
  enabled: true
  # Pods of a StatefulSet keep their identity and their last good revision on a volume.
  kind: Deployment
  # null leaves the number to your own autoscaler.
  replicas: 3
  # A HorizontalPodAutoscaler, which takes the place of replicas.
  autoscaling:
    enabled: false
    minReplicas: 3
    maxReplicas: 10
    targetCPUUtilizationPercentage: 70
    # These replace the CPU target.
    metrics: []
    behavior: {}
  # The KrakenD configuration. It is stored in a ConfigMap, so keep secrets out of it.
  config:
    version: 3
    port: 8080
    endpoints: []
  # A Job rolls out each change of config, and fails the upgrade if a gate fails.
  rollout:
    # auto runs it if this release has a manager without TLS, or if manager is set below.
    # Without the Job, pods serve config only while their group has no revision.
    enabled: auto
    # steps has gates, and all has none.
    strategy: steps
    # Helm's --timeout must cover these. A step with little traffic lasts four times as long.
    steps: 1/30s,100%/30s
    # What follows a step that had too little traffic for a verdict: promote or abort.
    inconclusive: promote
    # true replaces a configuration that was edited on the page or pushed by somebody else.
    overwriteEdits: false
    # The repository's web address. It makes the configuration read-only on the page.
    gitURL: ""
    # The commit that is shown with the revision.
    commit: ""
    # More flags of "binnacle config push", such as --expect=rate_limit. A change that loses a protection fails
    # the Job, whose log has the flag that accepts it, such as "--accept=protection_lost:GET /orders".
    args: []
    # The URL of the API, for a manager with TLS or outside this release.
    manager: ""
    # The Secret with its certificate authority, under the key "ca.crt".
    caSecret: ""
    # The Secret with an operator's token under the key "token", instead of the credentials.
    tokenSecret: ""
    resources:
      requests: {cpu: 50m, memory: 64Mi}
      limits: {memory: 256Mi}
    podAnnotations: {}
    podLabels: {}
  # Keys of the @cluster block, such as group, labels and allow. Set manager to
  # join a manager outside this release.
  cluster: {}
  # The Secret with a join token under the key "token", instead of the credentials.
  tokenSecret: ""
  # auto and true keep traffic from a new pod until it has its group's revision.
  # false lets it serve config at once, even if that is outdated or has failed its gate.
  waitForRevision: auto
  # Lets a new pod get its revision from running pods while no manager answers.
  bootstrapFromPeers: true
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
    externalTrafficPolicy: ""
    loadBalancerClass: ""
    loadBalancerSourceRanges: []
  ingress:
    enabled: false
    className: ""
    annotations: {}
    # Without any, the rule matches all hosts.
    hosts: []
    path: /
    tls: []
  # This needs the Gateway API.
  httpRoute:
    enabled: false
    annotations: {}
    parentRefs: []
    hostnames: []
    path: /
  resources:
    requests: {cpu: 250m, memory: 256Mi}
    limits: {memory: 1Gi}
  env: []
  envFrom: []
  initContainers: []
  sidecars: []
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
  # The page, the API and /metrics. The rollout Job is always admitted.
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
  # The Secret with a viewer's token under the key "token", instead of the credentials.
  tokenSecret: ""
  tlsConfig: {}

prometheusRule:
  enabled: false
  labels: {}

# More objects of the release. Each is a map or a string, and may use templates.
extraObjects: []
