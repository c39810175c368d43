# Rendered from the chart by `make manifests`. docs/reference/kubernetes.md explains its use.
apiVersion: v1
kind: ConfigMap
metadata:
  name: binnacle-gateway
  namespace: "binnacle"
  labels:
    app.kubernetes.io/name: binnacle
    app.kubernetes.io/instance: "binnacle"
    app.kubernetes.io/component: gateway
    app.kubernetes.io/version: "0.11.0"
data:
  krakend.json: |
    {
      "extra_config": {
        "@cluster": {
          "bootstrap": {
            "listen": ":9896",
            "peers": [
              "binnacle-gateway-peers.binnacle.svc.cluster.local:9896"
            ]
          },
          "manager": "binnacle-manager.binnacle.svc.cluster.local:9899",
          "state_dir": "/data/gateway",
          "token_file": "/run/secrets/binnacle/token"
        }
      },
      "port": 8080,
      "version": 3
    }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: binnacle-gateway
  namespace: "binnacle"
  labels:
    app.kubernetes.io/name: binnacle
    app.kubernetes.io/instance: "binnacle"
    app.kubernetes.io/component: gateway
    app.kubernetes.io/version: "0.11.0"
spec:
  replicas: 3
  minReadySeconds: 10
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 25%}
  selector:
    matchLabels:
      app.kubernetes.io/name: binnacle
      app.kubernetes.io/instance: "binnacle"
      app.kubernetes.io/component: gateway
  template:
    metadata:
      labels:
        app.kubernetes.io/name: binnacle
        app.kubernetes.io/instance: "binnacle"
        app.kubernetes.io/component: gateway
        app.kubernetes.io/version: "0.11.0"
      annotations:
        checksum/config: "e8d58ee54ab3385a82a16a425b26c1122e1e9404b25c54cfa62dd7989f766930"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: binnacle
              app.kubernetes.io/instance: "binnacle"
              app.kubernetes.io/component: gateway
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: binnacle
              app.kubernetes.io/instance: "binnacle"
              app.kubernetes.io/component: gateway
      terminationGracePeriodSeconds: 40
      containers:
        - name: gateway
          image: "binnacle-gateway:0.11.0"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          command: [binnacle-gateway]
          args:
            - run
            - --config=/etc/binnacle/krakend.json
            - --log-format=json
            # Rollouts spread their steps over zones, or else over machines.
            - --label=topology.kubernetes.io/zone=$(POD_ZONE)
            - --label=host=$(POD_HOST)
          env:
            - name: POD_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - name: POD_HOST
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 250m
              memory: 256Mi
          ports:
            - {name: traffic, containerPort: 8080}
            - {name: gossip-tcp, containerPort: 9898}
            - {name: gossip-udp, containerPort: 9898, protocol: UDP}
            - {name: bootstrap, containerPort: 9896}
          # A new pod gets no traffic until it runs the revision of its group.
          startupProbe:
            exec:
              command: [binnacle-gateway, health, "--state-dir=/data/gateway", --require-revision]
            periodSeconds: 3
            timeoutSeconds: 5
            failureThreshold: 1200
          readinessProbe:
            httpGet:
              path: "/__health"
              port: traffic
              scheme: HTTP
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          # A drained node fails its health check on purpose and must stay alive.
          livenessProbe:
            tcpSocket: {port: traffic}
            failureThreshold: 6
          lifecycle:
            preStop:
              sleep: {seconds: 5}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            - {name: config, mountPath: /etc/binnacle, readOnly: true}
            - {name: token, mountPath: /run/secrets/binnacle, readOnly: true}
      volumes:
        - name: data
          emptyDir: {}
        - name: tmp
          emptyDir: {}
        - name: config
          configMap: {name: binnacle-gateway}
        - name: token
          secret:
            secretName: "binnacle-credentials"
            items: [{key: "join-short-lived.default", path: token}]
            defaultMode: 288 # 0440
---
apiVersion: v1
kind: Service
metadata:
  name: binnacle-gateway
  namespace: "binnacle"
  labels:
    app.kubernetes.io/name: binnacle
    app.kubernetes.io/instance: "binnacle"
    app.kubernetes.io/component: gateway
    app.kubernetes.io/version: "0.11.0"
  annotations: {}
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: binnacle
    app.kubernetes.io/instance: "binnacle"
    app.kubernetes.io/component: gateway
  ports:
    - {name: traffic, port: 80, targetPort: traffic}
---
apiVersion: v1
kind: Service
metadata:
  name: binnacle-gateway-peers
  namespace: "binnacle"
  labels:
    app.kubernetes.io/name: binnacle
    app.kubernetes.io/instance: "binnacle"
    app.kubernetes.io/component: gateway
    app.kubernetes.io/version: "0.11.0"
spec:
  clusterIP: None
  selector:
    app.kubernetes.io/name: binnacle
    app.kubernetes.io/instance: "binnacle"
    app.kubernetes.io/component: gateway
  ports:
    - {name: bootstrap, port: 9896, targetPort: bootstrap}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: binnacle-gateway
  namespace: "binnacle"
  labels:
    app.kubernetes.io/name: binnacle
    app.kubernetes.io/instance: "binnacle"
    app.kubernetes.io/component: gateway
    app.kubernetes.io/version: "0.11.0"
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: binnacle
      app.kubernetes.io/instance: "binnacle"
      app.kubernetes.io/component: gateway
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: binnacle-manager
  namespace: "binnacle"
  labels:
    app.kubernetes.io/name: binnacle
    app.kubernetes.io/instance: "binnacle"
    app.kubernetes.io/component: manager
    app.kubernetes.io/version: "0.11.0"
data:
  binnacle-manager-0.yaml: |
    name: binnacle-manager-0
    data-dir: /data/manager
    http-addr: ":9897"
    advertise-addr: binnacle-manager-0.binnacle-manager-peers.binnacle.svc.cluster.local:9899
    credentials-dir: /run/secrets/credentials
    members:
      - binnacle-manager-0.binnacle-manager-peers.binnacle.svc.cluster.local:9899
    anonymous-role: nobody
    forget-after: 1h
    log-format: json
    metrics-max-bytes: 8589934592
    seat-hold: 1m
    traces-max-bytes: 6442450944
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: binnacle-manager
  namespace: "binnacle"
  labels:
    app.kubernetes.io/name: binnacle
    app.kubernetes.io/instance: "binnacle"
    app.kubernetes.io/component: manager
    app.kubernetes.io/version: "0.11.0"
spec:
  replicas: 1
  serviceName: binnacle-manager-peers
  # A member of a group needs the others to become ready, so all start together.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: binnacle
      app.kubernetes.io/instance: "binnacle"
      app.kubernetes.io/component: manager
  template:
    metadata:
      labels:
        app.kubernetes.io/name: binnacle
        app.kubernetes.io/instance: "binnacle"
        app.kubernetes.io/component: manager
        app.kubernetes.io/version: "0.11.0"
      annotations:
        checksum/config: "d335bd5a4299a8701432a452a4ba9907c773379c868075afb5a3b3928f46859c"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: binnacle
              app.kubernetes.io/instance: "binnacle"
              app.kubernetes.io/component: manager
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: binnacle
              app.kubernetes.io/instance: "binnacle"
              app.kubernetes.io/component: manager
      terminationGracePeriodSeconds: 60
      containers:
        - name: manager
          image: "binnacle-manager:0.11.0"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          command: [binnacle-manager]
          args:
            - run
            - --config=/etc/binnacle/$(POD_NAME).yaml
            - --advertise=$(POD_IP)
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            # These are for the command line under "kubectl exec".
            - {name: BINNACLE_MANAGER, value: "http://localhost:9897"}
            - {name: BINNACLE_TOKEN_FILE, value: /run/secrets/credentials/admin}
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 250m
              memory: 1Gi
          ports:
            - {name: http, containerPort: 9897}
            - {name: nodes, containerPort: 9899}
            - {name: gossip-tcp, containerPort: 9898}
            - {name: gossip-udp, containerPort: 9898, protocol: UDP}
            - {name: otlp-grpc, containerPort: 4317}
            - {name: otlp-http, containerPort: 4318}
          # A large store may take minutes to replay its log.
          startupProbe:
            httpGet: {path: /healthz, port: http, scheme: HTTP}
            periodSeconds: 3
            failureThreshold: 300
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: HTTP}
            periodSeconds: 3
            timeoutSeconds: 3
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: HTTP}
            timeoutSeconds: 5
            failureThreshold: 6
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            - {name: config, mountPath: /etc/binnacle, readOnly: true}
            - {name: credentials, mountPath: /run/secrets/credentials, readOnly: true}
      volumes:
        - name: tmp
          emptyDir: {}
        - name: config
          configMap: {name: binnacle-manager}
        - name: credentials
          secret:
            secretName: "binnacle-credentials"
            defaultMode: 288
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: "20Gi"
---
apiVersion: v1
kind: Service
metadata:
  name: binnacle-manager
  namespace: "binnacle"
  labels:
    app.kubernetes.io/name: binnacle
    app.kubernetes.io/instance: "binnacle"
    app.kubernetes.io/component: manager
    app.kubernetes.io/version: "0.11.0"
  annotations: {}
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: binnacle
    app.kubernetes.io/instance: "binnacle"
    app.kubernetes.io/component: manager
  ports:
    - {name: http, port: 9897, targetPort: http}
    - {name: nodes, port: 9899, targetPort: nodes}
    - {name: otlp-grpc, port: 4317, targetPort: otlp-grpc, appProtocol: grpc}
    - {name: otlp-http, port: 4318, targetPort: otlp-http}
---
apiVersion: v1
kind: Service
metadata:
  name: binnacle-manager-peers
  namespace: "binnacle"
  labels:
    app.kubernetes.io/name: binnacle
    app.kubernetes.io/instance: "binnacle"
    app.kubernetes.io/component: manager
    app.kubernetes.io/version: "0.11.0"
spec:
  clusterIP: None
  # Managers must find each other before they are ready.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: binnacle
    app.kubernetes.io/instance: "binnacle"
    app.kubernetes.io/component: manager
  ports:
    - {name: nodes, port: 9899, targetPort: nodes}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: binnacle-manager
  namespace: "binnacle"
  labels:
    app.kubernetes.io/name: binnacle
    app.kubernetes.io/instance: "binnacle"
    app.kubernetes.io/component: manager
    app.kubernetes.io/version: "0.11.0"
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: binnacle
      app.kubernetes.io/instance: "binnacle"
      app.kubernetes.io/component: manager
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: 9898}
        - {port: 9898, protocol: UDP}
        - {port: 9899}
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: binnacle
              app.kubernetes.io/instance: "binnacle"
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: binnacle
    - ports: [{port: 9897}]
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: binnacle
              app.kubernetes.io/instance: "binnacle"
              app.kubernetes.io/component: rollout
        - namespaceSelector: {}
    - ports: [{port: 4317}, {port: 4318}]
      from: [{"namespaceSelector":{}}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: binnacle-gateway
  namespace: "binnacle"
  labels:
    app.kubernetes.io/name: binnacle
    app.kubernetes.io/instance: "binnacle"
    app.kubernetes.io/component: gateway
    app.kubernetes.io/version: "0.11.0"
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: binnacle
      app.kubernetes.io/instance: "binnacle"
      app.kubernetes.io/component: gateway
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: 9898}
        - {port: 9898, protocol: UDP}
        - {port: 9896}
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: binnacle
              app.kubernetes.io/instance: "binnacle"
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: binnacle
    - ports: [{port: 8080}]
      from: []
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: binnacle-rollout
  namespace: "binnacle"
  labels:
    app.kubernetes.io/name: binnacle
    app.kubernetes.io/instance: "binnacle"
    app.kubernetes.io/component: rollout
    app.kubernetes.io/version: "0.11.0"
data:
  krakend.json: |
    {
      "endpoints": [],
      "version": 3
    }
---
# A Job cannot be changed, so its name depends on its content. Argo CD runs it at each sync.
apiVersion: batch/v1
kind: Job
metadata:
  name: binnacle-rollout-ff4a7d0f
  namespace: "binnacle"
  labels:
    app.kubernetes.io/name: binnacle
    app.kubernetes.io/instance: "binnacle"
    app.kubernetes.io/component: rollout
    app.kubernetes.io/version: "0.11.0"
  annotations:
    argocd.argoproj.io/hook: Sync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation
spec:
  ttlSecondsAfterFinished: 600
  backoffLimit: 3
  podFailurePolicy:
    rules:
      - action: Ignore
        onPodConditions: [{type: DisruptionTarget, status: "True"}]
      # A configuration that was refused or has failed is not tried again.
      - action: FailJob
        onExitCodes: {containerName: push, operator: In, values: [2, 3, 4, 6, 7]}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: binnacle
        app.kubernetes.io/instance: "binnacle"
        app.kubernetes.io/component: rollout
        app.kubernetes.io/version: "0.11.0"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      restartPolicy: Never
      containers:
        - name: push
          image: "binnacle-manager:0.11.0"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          command: [binnacle]
          args:
            - config
            - push
            - /etc/binnacle/krakend.json
            - --format=krakend
            - --wait-for-manager=10m
            - --group=default
            - --rollout=steps
            - "--steps=1/30s,100%/30s"
            - --inconclusive=promote
            - --keep-edits
          env:
            - {name: BINNACLE_MANAGER, value: "http://binnacle-manager.binnacle.svc.cluster.local:9897"}
            - {name: BINNACLE_TOKEN_FILE, value: /run/secrets/binnacle/token}
          resources:
            limits:
              memory: 256Mi
            requests:
              cpu: 50m
              memory: 64Mi
          volumeMounts:
            - {name: config, mountPath: /etc/binnacle, readOnly: true}
            - {name: token, mountPath: /run/secrets/binnacle, readOnly: true}
      volumes:
        - name: config
          configMap: {name: binnacle-rollout}
        - name: token
          secret:
            secretName: "binnacle-credentials"
            items: [{key: admin.rollout, path: token}]
            defaultMode: 288 # 0440
