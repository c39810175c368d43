{{- define "binnacle.credentials" -}}
{{ .Values.credentials.existingSecret | default (print (include "binnacle.name" .) "-credentials") }}
{{- end }}

{{- define "binnacle.group" -}}
{{ .Values.gateway.cluster.group | default (dig "extra_config" "@cluster" "group" "default" .Values.gateway.config) }}
{{- end }}

{{/* The key of the gateways' join secret. The manager reads its meaning from this name. */}}
{{- define "binnacle.joinKey" -}}
{{ if eq .Values.gateway.kind "Deployment" }}join-short-lived{{ else }}join{{ end }}.{{ include "binnacle.group" . }}
{{- end }}

{{/*
The Secret by which managers admit each other; empty if there is none. A single manager
needs none, so nobody has to prepare it where it cannot be generated.
*/}}
{{- define "binnacle.joinSecret" -}}
{{- $values := .Values.manager }}
{{- if $values.joinSecret.name }}{{ $values.joinSecret.name }}
{{- else if and $values.joinSecret.create (or (gt (int $values.replicas) 1) (include "binnacle.connected" .)) }}{{ include "binnacle.name" . }}-manager-group
{{- end -}}
{{- end }}

{{/*
The name and key of a Secret with a token, as JSON. It takes a list of the root context,
the value that names such a Secret, the suffix of its default name, and a key of the
credentials. A Secret with the default name was made by a person and stays in use.
*/}}
{{- define "binnacle.token" -}}
{{- $root := first . }}
{{- $default := print (include "binnacle.name" $root) (index . 2) }}
{{- $declared := or $root.Values.manager.enabled $root.Values.credentials.existingSecret }}
{{- if or (index . 1) (not $declared) (lookup "v1" "Secret" $root.Release.Namespace $default) }}
{{- dict "name" (index . 1 | default $default) "key" "token" | toJson }}
{{- else }}
{{- dict "name" (include "binnacle.credentials" $root) "key" (last .) | toJson }}
{{- end }}
{{- end }}

{{- define "binnacle.joinToken" -}}
{{ include "binnacle.token" (list . .Values.gateway.tokenSecret "-join-token" (include "binnacle.joinKey" .)) }}
{{- end }}

{{- define "binnacle.readerToken" -}}
{{ include "binnacle.token" (list . .Values.serviceMonitor.tokenSecret "-reader-token" "reader") }}
{{- end }}
