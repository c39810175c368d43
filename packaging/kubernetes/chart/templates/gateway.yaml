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
{{- $manager := printf "%s-manager.%s.svc.%s:9899" (include "binnacle.name" .) .Release.Namespace .Values.clusterDomain }}
{{- $block := dict "manager" $manager "token_file" "/run/secrets/binnacle/token" "state_dir" "/data/gateway" }}
{{- if $values.bootstrapFromPeers }}
{{- $peers := printf "%s-peers.%s.svc.%s:9896" $name .Release.Namespace .Values.clusterDomain }}
{{- $_ := set $block "bootstrap" (dict "listen" ":9896" "peers" (list $peers)) }}
{{- end }}
{{- $config := mergeOverwrite (deepCopy $values.config) (dict "extra_config" (dict "@cluster" (mergeOverwrite $block $values.cluster))) }}
{{- if dig "extra_config" "router" "disable_health" false $config }}
{{- fail "remove disable_health from gateway.config: the readiness probe needs the health endpoint" }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  {{- include "binnacle.metadata" $component | nindent 2 }}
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
  {{- if not (kindIs "invalid" $values.replicas) }}
  replicas: {{ $values.replicas }}
  {{- end }}
  minReadySeconds: 10
  {{- if $stateful }}
  serviceName: {{ $name }}
  podManagementPolicy: Parallel
  {{- include "binnacle.claim" $values.persistence | nindent 2 }}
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
        checksum/config: {{ toJson $config | sha256sum | quote }}
        {{- with $values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "binnacle.pod" $component | nindent 6 }}
      terminationGracePeriodSeconds: {{ $values.terminationGracePeriodSeconds }}
      containers:
        - name: gateway
          {{- include "binnacle.container" $component | nindent 10 }}
          args: [run, --config=/etc/binnacle/krakend.json, --log-format=json]
          {{- with $values.env }}
          env:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - {name: traffic, containerPort: {{ int $config.port }}}
            - {name: gossip-tcp, containerPort: 9898}
            - {name: gossip-udp, containerPort: 9898, protocol: UDP}
            {{- if $values.bootstrapFromPeers }}
            - {name: bootstrap, containerPort: 9896}
            {{- end }}
          {{- if eq (toString $values.waitForRevision) "auto" | ternary (empty $config.endpoints) $values.waitForRevision }}
          # A new pod gets no traffic until it runs the revision of its group.
          startupProbe:
            exec:
              command: [binnacle-gateway, health, {{ print "--state-dir=" (dig "extra_config" "@cluster" "state_dir" "" $config) | quote }}]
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
      volumes:
        {{- if not $stateful }}
        - name: data
          emptyDir: {}
        {{- end }}
        - name: tmp
          emptyDir: {}
        - name: config
          configMap: {name: {{ $name }}}
        # The token may come later: the gateway reads it at each attempt to enroll.
        - name: token
          secret: {secretName: {{ include "binnacle.tokenSecret" . | quote }}, optional: true, defaultMode: 288} # 0440
        {{- with $values.volumes }}{{ toYaml . | nindent 8 }}{{ end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  {{- include "binnacle.metadata" $component | nindent 2 }}
  annotations: {{ toJson $values.service.annotations }}
spec:
  type: {{ $values.service.type }}
  selector:
    {{- include "binnacle.selector" $component | nindent 4 }}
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
