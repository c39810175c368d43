{{- if .Values.manager.enabled }}
{{- $name := print (include "binnacle.name" .) "-manager" }}
{{- $component := list . "manager" }}
{{- $values := .Values.manager }}
{{- $secret := include "binnacle.joinSecret" . }}
{{- $scheme := include "binnacle.managerScheme" . | upper }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "binnacle.metadata" $component | nindent 2 }}
spec:
  replicas: {{ $values.replicas }}
  serviceName: {{ $name }}-peers
  # A member of a group needs the others to become ready, so all start together.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels:
      {{- include "binnacle.selector" $component | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "binnacle.labels" $component | nindent 8 }}
        {{- with $values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        checksum/config: {{ toJson $values.config | sha256sum | quote }}
        {{- with $values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "binnacle.pod" $component | nindent 6 }}
      terminationGracePeriodSeconds: 60
      containers:
        - name: manager
          {{- include "binnacle.container" $component | nindent 10 }}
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
            - {name: BINNACLE_MANAGER, value: "{{ lower $scheme }}://localhost:9897"}
            - {name: BINNACLE_TOKEN_FILE, value: /data/manager/tokens/admin.token}
            {{- if $values.config.tls }}
            - {name: BINNACLE_CA_FILE, value: /data/manager/tls/ca.pem}
            {{- end }}
            {{- with $values.env }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: http, containerPort: 9897}
            - {name: nodes, containerPort: 9899}
            - {name: gossip-tcp, containerPort: 9898}
            - {name: gossip-udp, containerPort: 9898, protocol: UDP}
            - {name: otlp-grpc, containerPort: 4317}
            - {name: otlp-http, containerPort: 4318}
          # A large store may take minutes to replay its log.
          startupProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 3
            failureThreshold: 300
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 3
            timeoutSeconds: 3
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            timeoutSeconds: 5
            failureThreshold: 6
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            - {name: config, mountPath: /etc/binnacle, readOnly: true}
            {{- if $secret }}
            - {name: join-secret, mountPath: /run/secrets/binnacle, readOnly: true}
            {{- end }}
            {{- with $values.volumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: tmp
          emptyDir: {}
        - name: config
          configMap: {name: {{ $name }}}
        {{- if $secret }}
        - name: join-secret
          secret: {secretName: {{ quote $secret }}, defaultMode: 288} # 0440
        {{- end }}
        {{- with $values.volumes }}{{ toYaml . | nindent 8 }}{{ end }}
  {{- include "binnacle.claim" $values.persistence | nindent 2 }}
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
    - {name: {{ lower $scheme }}, port: 9897, targetPort: http}
    - {name: nodes, port: 9899, targetPort: nodes}
    - {name: otlp-grpc, port: 4317, targetPort: otlp-grpc, appProtocol: grpc}
    - {name: otlp-http, port: 4318, targetPort: otlp-http}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peers
  {{- include "binnacle.metadata" $component | nindent 2 }}
spec:
  clusterIP: None
  # Managers must find each other before they are ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "binnacle.selector" $component | nindent 4 }}
  ports:
    - {name: nodes, port: 9899, targetPort: nodes}
{{- if gt (int $values.replicas) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  {{- include "binnacle.metadata" $component | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "binnacle.selector" $component | nindent 6 }}
{{- end }}
{{- end }}
