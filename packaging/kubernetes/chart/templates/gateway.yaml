{{- include "binnacle.addDefaults" . }}
{{- if .Values.gateway.enabled }}
{{- $name := print (include "binnacle.name" .) "-gateway" }}
{{- $component := list . "gateway" }}
{{- $values := .Values.gateway }}
{{- $stateful := eq $values.kind "StatefulSet" }}
{{- if not (or .Values.manager.enabled $values.cluster.manager) }}
{{- fail "without a manager in this release, set gateway.cluster.manager to HOST:PORT" }}
{{- end }}
{{- if le (int $values.terminationGracePeriodSeconds) (int $values.preStopSeconds) }}
{{- fail "gateway.terminationGracePeriodSeconds must exceed gateway.preStopSeconds, or no time is left to drain" }}
{{- end }}
{{- $rollout := include "binnacle.rollout" . }}
{{- $wait := ne (toString $values.waitForRevision) "false" }}
{{- $node := include "binnacle.nodeFile" . | fromJson }}
{{- $config := ternary $node (mergeOverwrite (deepCopy $values.config) $node) (and $wait (not (empty $rollout))) }}
{{- $token := include "binnacle.joinToken" . | fromJson }}
{{- if dig "extra_config" "router" "disable_health" false $values.config }}
{{- fail "remove disable_health from gateway.config: the readiness probe needs the health endpoint" }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  {{- include "binnacle.metadata" $component | nindent 2 }}
  {{- if and (dig "extra_config" "@cluster" "allow" "" $node) (not (hasKey $values.cluster "allow")) }}
  annotations:
    binnacle/default-allow: "true"
  {{- end }}
data:
  krakend.json: |
    {{- toPrettyJson $config | nindent 4 }}
---
apiVersion: apps/v1
kind: {{ $values.kind }}
metadata:
  name: {{ $name }}
  {{- include "binnacle.metadata" $component | nindent 2 }}
spec:
  {{- if not (or $values.autoscaling.enabled (kindIs "invalid" $values.replicas)) }}
  replicas: {{ $values.replicas }}
  {{- end }}
  minReadySeconds: 10
  {{- if $stateful }}
  serviceName: {{ $name }}
  podManagementPolicy: Parallel
  {{- include "binnacle.claim" $component | nindent 2 }}
  {{- else }}
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 25%}
  {{- end }}
  selector:
    matchLabels:
      {{- include "binnacle.selector" $component | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "binnacle.labels" $component | nindent 8 }}
        {{- with $values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        checksum/config: {{ ternary $config $node (empty $rollout) | toJson | sha256sum | quote }}
        {{- with $values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "binnacle.pod" $component | nindent 6 }}
      terminationGracePeriodSeconds: {{ $values.terminationGracePeriodSeconds }}
      containers:
        - name: gateway
          {{- include "binnacle.container" $component | nindent 10 }}
          command: [binnacle-gateway]
          args:
            - run
            - --config=/etc/binnacle/krakend.json
            - --log-format=json
            # Rollouts spread their steps over zones, or else over machines.
            - --label=topology.kubernetes.io/zone=$(POD_ZONE)
            - --label=host=$(POD_HOST)
            {{- with include "binnacle.allowLabel" . }}
            - --label={{ . }}
            {{- end }}
          env:
            - name: POD_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - name: POD_HOST
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            {{- with $values.env }}{{ toYaml . | nindent 12 }}{{ end }}
          {{- with $values.envFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
          resources:
            {{- toYaml $values.resources | nindent 12 }}
          ports:
            - {name: traffic, containerPort: {{ int $config.port }}}
            - {name: gossip-tcp, containerPort: 9898}
            - {name: gossip-udp, containerPort: 9898, protocol: UDP}
            {{- if $values.bootstrapFromPeers }}
            - {name: bootstrap, containerPort: 9896}
            {{- end }}
          {{- if $wait }}
          # A new pod gets no traffic until it runs the revision of its group.
          startupProbe:
            exec:
              command: [binnacle-gateway, health, {{ print "--state-dir=" (dig "extra_config" "@cluster" "state_dir" "" $config) | quote }}{{ if $rollout }}, --require-revision{{ end }}]
            periodSeconds: 3
            timeoutSeconds: 5
            failureThreshold: 1200
          {{- end }}
          readinessProbe:
            httpGet:
              path: {{ dig "extra_config" "router" "health_path" "/__health" $config | quote }}
              port: traffic
              scheme: {{ if and $config.tls (not $config.tls.disabled) }}HTTPS{{ else }}HTTP{{ end }}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          # A drained node fails its health check on purpose and must stay alive.
          livenessProbe:
            tcpSocket: {port: traffic}
            failureThreshold: 6
          lifecycle:
            preStop:
              sleep: {seconds: {{ $values.preStopSeconds }}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            - {name: config, mountPath: /etc/binnacle, readOnly: true}
            - {name: token, mountPath: /run/secrets/binnacle, readOnly: true}
            {{- with $values.volumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
        {{- with $values.sidecars }}{{ toYaml . | nindent 8 }}{{ end }}
      volumes:
        {{- if not $stateful }}
        - name: data
          emptyDir: {}
        {{- end }}
        - name: tmp
          emptyDir: {}
        - name: config
          configMap: {name: {{ $name }}}
        - name: token
          secret:
            secretName: {{ quote $token.name }}
            items: [{key: {{ quote $token.key }}, path: token}]
            defaultMode: 288 # 0440
            {{- if eq $token.key "token" }}
            # A token that a person creates may come later.
            optional: true
            {{- end }}
        {{- with $values.volumes }}{{ toYaml . | nindent 8 }}{{ end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  {{- include "binnacle.metadata" $component | nindent 2 }}
  annotations: {{ toJson $values.service.annotations }}
spec:
  {{- include "binnacle.service" $component | nindent 2 }}
  ports:
    - {name: traffic, port: {{ $values.service.port }}, targetPort: traffic}
{{- if $values.bootstrapFromPeers }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peers
  {{- include "binnacle.metadata" $component | nindent 2 }}
spec:
  clusterIP: None
  selector:
    {{- include "binnacle.selector" $component | nindent 4 }}
  ports:
    - {name: bootstrap, port: 9896, targetPort: bootstrap}
{{- end }}
{{- with $values.autoscaling }}
{{- if .enabled }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ $name }}
  {{- include "binnacle.metadata" $component | nindent 2 }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: {{ $values.kind }}, name: {{ $name }}}
  minReplicas: {{ .minReplicas }}
  maxReplicas: {{ .maxReplicas }}
  metrics:
    {{- if .metrics }}
    {{- toYaml .metrics | nindent 4 }}
    {{- else }}
    - type: ContainerResource
      containerResource:
        name: cpu
        container: gateway
        target: {type: Utilization, averageUtilization: {{ .targetCPUUtilizationPercentage }}}
    {{- end }}
  {{- with .behavior }}
  behavior: {{ toJson . }}
  {{- end }}
{{- end }}
{{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  {{- include "binnacle.metadata" $component | nindent 2 }}
spec:
  maxUnavailable: {{ $values.maxUnavailable }}
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "binnacle.selector" $component | nindent 6 }}
{{- end }}
