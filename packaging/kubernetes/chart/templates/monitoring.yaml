{{- include "binnacle.addDefaults" . }}
{{- $name := include "binnacle.name" . }}
{{- $metadata := include "binnacle.metadata" (list . "monitoring") }}
{{- if .Values.dashboards.enabled }}
{{- range $path, $_ := .Files.Glob "files/dashboards/*.json" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard-{{ base $path | trimSuffix ".json" }}
  {{- $metadata | nindent 2 }}
    {{- with $.Values.dashboards.labels }}{{ toYaml . | nindent 4 }}{{ end }}
  annotations: {{ toJson $.Values.dashboards.annotations }}
data:
  binnacle-{{ base $path }}: |
    {{- $.Files.Get $path | trim | nindent 4 }}
{{- end }}
{{- end }}
{{- if and .Values.serviceMonitor.enabled .Values.manager.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}-manager
  {{- $metadata | nindent 2 }}
    {{- with .Values.serviceMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels:
      {{- include "binnacle.selector" (list . "manager") | nindent 6 }}
  endpoints:
    - port: {{ include "binnacle.managerScheme" . }}
      scheme: {{ include "binnacle.managerScheme" . }}
      interval: {{ .Values.serviceMonitor.interval }}
      authorization:
        credentials: {{ include "binnacle.readerToken" . }}
      {{- with .Values.serviceMonitor.tlsConfig }}
      tlsConfig: {{ toJson . }}
      {{- end }}
      # The rules and the dashboards select this job.
      relabelings:
        - {action: replace, targetLabel: job, replacement: binnacle-manager}
{{- end }}
{{- if .Values.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  {{- $metadata | nindent 2 }}
    {{- with .Values.prometheusRule.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  {{- .Files.Get "files/rules.yaml" | nindent 2 }}
{{- end }}
