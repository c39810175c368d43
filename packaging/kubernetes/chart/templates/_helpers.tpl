{{/*
The prefix of all names. A StatefulSet's name may have 52 characters; a longer
prefix is cut and kept distinct by a hash.
*/}}
{{- define "binnacle.name" -}}
{{- $chart := .Values.nameOverride | default "binnacle" -}}
{{- $name := .Values.fullnameOverride | default (ternary .Release.Name (print .Release.Name "-" $chart) (contains $chart .Release.Name)) | replace "." "-" -}}
{{- if gt (len $name) 42 }}{{ trunc 35 $name }}-{{ sha256sum $name | trunc 6 }}{{ else }}{{ $name }}{{ end -}}
{{- end }}

{{/*
"true" if lookup works, as under Helm and Flux. It is empty under "helm template" and
Argo CD. Helm may always list Secrets, and even an empty list has a kind.
*/}}
{{- define "binnacle.connected" -}}
{{- if not (hasKey . "connected") }}{{ $_ := set . "connected" (lookup "v1" "Secret" .Release.Namespace "" | empty | not) }}{{ end }}
{{- if .connected }}true{{ end -}}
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

{{/* What all pods have in common, also those of Jobs. */}}
{{- define "binnacle.basePod" -}}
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
{{- range $key, $value := pick $values "nodeSelector" "tolerations" "priorityClassName" "serviceAccountName" }}
{{- if $value }}
{{ toYaml (dict $key $value) }}
{{- end }}
{{- end }}
{{- end }}

{{- define "binnacle.pod" -}}
{{- $values := get (first .).Values (last .) }}
{{- include "binnacle.basePod" . }}
{{- range $key, $value := pick $values "affinity" "topologySpreadConstraints" "initContainers" }}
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
image: "{{ with $image.registry }}{{ trimSuffix "/" . }}/{{ end }}binnacle-{{ last . }}:{{ $image.tag | default $root.Chart.AppVersion }}{{ with get $image.digest (last .) }}@{{ . }}{{ end }}"
imagePullPolicy: {{ $image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

{{/* What the Services of both components have in common. */}}
{{- define "binnacle.service" -}}
{{- $service := (get (first .).Values (last .)).service -}}
type: {{ $service.type }}
{{- range $key, $value := pick $service "externalTrafficPolicy" "loadBalancerClass" "loadBalancerSourceRanges" }}
{{- if $value }}
{{ toYaml (dict $key $value) }}
{{- end }}
{{- end }}
selector:
  {{- include "binnacle.selector" . | nindent 2 }}
{{- end }}

{{/* The size of the claims. Kubernetes refuses to change it in an existing StatefulSet. */}}
{{- define "binnacle.claimSize" -}}
{{- $root := first . }}
{{- $existing := lookup "apps/v1" "StatefulSet" $root.Release.Namespace (print (include "binnacle.name" $root) "-" (last .)) }}
{{- with dig "spec" "volumeClaimTemplates" list $existing }}{{ (first .).spec.resources.requests.storage }}
{{- else }}{{ (get $root.Values (last .)).persistence.size }}{{ end -}}
{{- end }}

{{- define "binnacle.claim" -}}
volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      accessModes: [ReadWriteOnce]
      {{- with (get (first .).Values (last .)).persistence.storageClass }}
      storageClassName: {{ quote . }}
      {{- end }}
      resources:
        requests:
          storage: {{ include "binnacle.claimSize" . | quote }}
{{- end }}
