{{- include "binnacle.addDefaults" . }}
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
        checksum/config: {{ include (print .Template.BasePath "/manager-config.yaml") . | sha256sum | quote }}
        {{- with $values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "binnacle.pod" $component | nindent 6 }}
      terminationGracePeriodSeconds: 60
      containers:
        - name: manager
          {{- include "binnacle.container" $component | nindent 10 }}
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
            - {name: BINNACLE_MANAGER, value: "{{ lower $scheme }}://localhost:9897"}
            - {name: BINNACLE_TOKEN_FILE, value: /run/secrets/credentials/admin}
            {{- if $values.config.tls }}
            - {name: BINNACLE_CA_FILE, value: /data/manager/tls/ca.pem}
            {{- end }}
            {{- with $values.env }}{{ toYaml . | nindent 12 }}{{ end }}
          {{- with $values.envFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
          resources:
            {{- toYaml $values.resources | nindent 12 }}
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
            - {name: credentials, mountPath: /run/secrets/credentials, readOnly: true}
            {{- if $values.restore.volume }}
            - {name: restore, mountPath: /run/restore, readOnly: true}
            - {name: restore-identity, mountPath: /run/secrets/restore, readOnly: true}
            {{- end }}
            {{- with $values.volumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
        {{- with $values.sidecars }}{{ toYaml . | nindent 8 }}{{ end }}
      volumes:
        - name: tmp
          emptyDir: {}
        - name: config
          configMap: {name: {{ $name }}}
        {{- if $secret }}
        - name: join-secret
          secret: {secretName: {{ quote $secret }}, defaultMode: 288} # 0440
        {{- end }}
        - name: credentials
          secret:
            secretName: {{ include "binnacle.credentials" . | quote }}
            defaultMode: 288
            {{- if not (or .Values.credentials.existingSecret (include "binnacle.connected" .)) }}
            # Until it is created, an upgraded manager works with the tokens that it has stored.
            optional: true
            {{- end }}
        {{- with $values.restore.volume }}
        - name: restore
          {{- toYaml . | nindent 10 }}
        - name: restore-identity
          secret:
            secretName: {{ required "manager.restore needs identitySecret to decrypt the cluster key" $values.restore.identitySecret | quote }}
            defaultMode: 288
            # Delete it after the restore.
            optional: true
        {{- end }}
        {{- with $values.volumes }}{{ toYaml . | nindent 8 }}{{ end }}
  {{- include "binnacle.claim" $component | nindent 2 }}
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
