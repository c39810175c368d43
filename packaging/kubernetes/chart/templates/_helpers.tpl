{{/*
The prefix of all names. A StatefulSet's name may have 52 characters; a longer
prefix is cut and kept distinct by a hash.
*/}}
{{- define "binnacle.name" -}}
{{- $name := ternary .Release.Name (print .Release.Name "-binnacle") (contains "binnacle" .Release.Name) | replace "." "-" -}}
{{- if gt (len $name) 42 }}{{ trunc 35 $name }}-{{ sha256sum $name | trunc 6 }}{{ else }}{{ $name }}{{ end -}}
{{- end }}

{{- define "binnacle.tokenSecret" -}}
{{ .Values.gateway.tokenSecret | default (print (include "binnacle.name" .) "-join-token") }}
{{- end }}

{{- define "binnacle.readerSecret" -}}
{{ .Values.serviceMonitor.tokenSecret | default (print (include "binnacle.name" .) "-reader-token") }}
{{- end }}

{{/* The Secret by which managers admit each other; empty if there is none. */}}
{{- define "binnacle.joinSecret" -}}
{{- with .Values.manager.joinSecret }}{{ if .name }}{{ .name }}{{ else if .create }}{{ include "binnacle.name" $ }}-manager-group{{ end }}{{ end -}}
{{- end }}

{{- define "binnacle.managerScheme" -}}
{{ if or .Values.manager.config.tls (get .Values.manager.config "tls-cert") }}https{{ else }}http{{ end }}
{{- end }}

{{/* The templates below take a list of the root context and a component. */}}

{{- define "binnacle.selector" -}}
app.kubernetes.io/name: binnacle
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{- define "binnacle.labels" -}}
{{ include "binnacle.selector" . }}
app.kubernetes.io/version: {{ (first .).Chart.AppVersion | quote }}
{{- end }}

{{/* Metadata without the name. It ends with the labels, so that more can follow. */}}
{{- define "binnacle.metadata" -}}
namespace: {{ (first .).Release.Namespace | quote }}
labels:
  {{- include "binnacle.labels" . | nindent 2 }}
{{- end }}

{{- define "binnacle.pod" -}}
{{- $root := first . }}
{{- $values := get $root.Values (last .) -}}
automountServiceAccountToken: false
{{- /* Service links begin with BINNACLE_, like the programs' own variables. */}}
enableServiceLinks: false
securityContext:
  {{- toYaml $root.Values.podSecurityContext | nindent 2 }}
{{- with $root.Values.image.pullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- range $key, $value := pick $values "nodeSelector" "tolerations" "affinity" "topologySpreadConstraints" "priorityClassName" "serviceAccountName" }}
{{- if $value }}
{{ toYaml (dict $key $value) }}
{{- end }}
{{- end }}
{{- if not $values.topologySpreadConstraints }}
topologySpreadConstraints:
  {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
  - topologyKey: {{ . }}
    maxSkew: 1
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels:
        {{- include "binnacle.selector" $ | nindent 8 }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "binnacle.container" -}}
{{- $root := first . }}
{{- $image := $root.Values.image -}}
image: "{{ with $image.registry }}{{ trimSuffix "/" . }}/{{ end }}binnacle-{{ last . }}:{{ $image.tag | default $root.Chart.AppVersion }}"
imagePullPolicy: {{ $image.pullPolicy }}
command: [binnacle-{{ last . }}]
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
resources:
  {{- toYaml (get $root.Values (last .)).resources | nindent 2 }}
{{- end }}

{{/* Takes the persistence values of a component. */}}
{{- define "binnacle.claim" -}}
volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      accessModes: [ReadWriteOnce]
      {{- with .storageClass }}
      storageClassName: {{ quote . }}
      {{- end }}
      resources:
        requests:
          storage: {{ quote .size }}
{{- end }}
