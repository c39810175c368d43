{{- if .Values.manager.enabled }}
{{- $name := print (include "binnacle.name" .) "-manager" }}
{{- $component := list . "manager" }}
{{- $values := .Values.manager }}
{{- $domain := printf "%s-peers.%s.svc.%s" $name .Release.Namespace .Values.clusterDomain }}
{{- $secret := include "binnacle.joinSecret" . }}
{{- $ordinals := until (int $values.replicas) }}
{{- if and (rest $ordinals) (not $secret) }}
{{- fail "a group of managers needs manager.joinSecret.create or manager.joinSecret.name" }}
{{- end }}
{{- range list "name" "data-dir" "http-addr" "node-addr" "advertise" "advertise-addr" "join" "join-or-create" "join-secret-file" }}
{{- if hasKey $values.config . }}{{ fail (printf "remove manager.config.%s: the chart sets it" .) }}{{ end }}
{{- end }}
# Each pod has its own file, because only the first may create the cluster.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  {{- include "binnacle.metadata" $component | nindent 2 }}
data:
  {{- range $i := $ordinals }}
  {{ $name }}-{{ $i }}.yaml: |
    name: {{ $name }}-{{ $i }}
    data-dir: /data/manager
    http-addr: ":9897"
    advertise-addr: {{ $name }}-{{ $i }}.{{ $domain }}:9899
    {{- if $secret }}
    join-secret-file: /run/secrets/binnacle/secret
    {{- end }}
    {{- with without $ordinals $i }}
    join: {{ range $n, $peer := . }}{{ if $n }},{{ end }}{{ $name }}-{{ $peer }}.{{ $domain }}:9899{{ end }}
    join-or-create: {{ eq $i 0 }}
    {{- end }}
    {{- with $values.config }}{{ toYaml . | nindent 4 }}{{ end }}
  {{- end }}
{{- if and $secret (not $values.joinSecret.name) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-group
  {{- include "binnacle.metadata" $component | nindent 2 }}
data:
  secret: {{ lookup "v1" "Secret" .Release.Namespace $secret | dig "data" "secret" (randAlphaNum 48 | b64enc) | quote }}
{{- end }}
{{- end }}
