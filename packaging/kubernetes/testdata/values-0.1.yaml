# The defaults of the chart 0.1.0.
image:
  registry: ""
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []
clusterDomain: cluster.local
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
manager:
  enabled: true
  replicas: 1
  config:
    anonymous-role: nobody
    log-format: json
    seat-hold: 1m
    forget-after: 1h
    metrics-max-bytes: 8589934592
    traces-max-bytes: 6442450944
  joinSecret:
    create: true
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
  topologySpreadConstraints: []
  priorityClassName: ""
  serviceAccountName: ""
gateway:
  enabled: true
  kind: Deployment
  replicas: 3
  config:
    version: 3
    port: 8080
    endpoints: []
  cluster: {}
  tokenSecret: ""
  waitForRevision: auto
  bootstrapFromPeers: false
  preStopSeconds: 5
  terminationGracePeriodSeconds: 40
  maxUnavailable: 1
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
  topologySpreadConstraints: []
  priorityClassName: ""
  serviceAccountName: ""
networkPolicy:
  enabled: true
  trafficFrom: []
  apiFrom:
    - namespaceSelector: {}
  otlpFrom:
    - namespaceSelector: {}
  nodesFrom:
    - podSelector:
        matchLabels:
          app.kubernetes.io/name: binnacle
dashboards:
  enabled: false
  labels:
    grafana_dashboard: "1"
  annotations:
    grafana_folder: Binnacle
serviceMonitor:
  enabled: false
  labels: {}
  interval: 30s
  tokenSecret: ""
  tlsConfig: {}
prometheusRule:
  enabled: false
  labels: {}
