{{/* The URL to which a Job pushes gateway.config; empty if there is no Job. */}}
{{- define "binnacle.rollout" -}}
{{- $rollout := .Values.gateway.rollout }}
{{- $url := $rollout.manager }}
{{- if and (not $url) .Values.manager.enabled (not .Values.gateway.cluster.manager) (eq (include "binnacle.managerScheme" .) "http") }}
{{- $url = printf "http://%s-manager.%s.svc.%s:9897" (include "binnacle.name" .) .Release.Namespace .Values.clusterDomain }}
{{- end }}
{{- if and (not $url) (eq (toString $rollout.enabled) "true") }}
{{- fail "set gateway.rollout.manager to the URL of the API: the manager has TLS or is outside this release" }}
{{- end }}
{{- if and .Values.gateway.enabled $rollout.enabled }}{{ $url }}{{ end -}}
{{- end }}

{{/* What the Job pushes: gateway.config without the keys that belong to the node. */}}
{{- define "binnacle.revision" -}}
{{- $config := omit (deepCopy .Values.gateway.config) "port" "listen_ip" "tls" "plugin" }}
{{- with $config.extra_config }}{{ $_ := unset . "@cluster" }}{{ end }}
{{- toPrettyJson $config }}
{{- end }}

{{/* The keys that belong to the node, as JSON. Only a change of these replaces the pods. */}}
{{- define "binnacle.nodeFile" -}}
{{- $values := .Values.gateway }}
{{- $suffix := printf "%s.svc.%s" .Release.Namespace .Values.clusterDomain }}
{{- $name := include "binnacle.name" . }}
{{- $block := dig "extra_config" "@cluster" dict $values.config | deepCopy }}
{{- $_ := mergeOverwrite $block (dict "manager" (printf "%s-manager.%s:9899" $name $suffix) "token_file" "/run/secrets/binnacle/token" "state_dir" "/data/gateway") }}
{{- if $values.bootstrapFromPeers }}
{{- $_ := set $block "bootstrap" (dict "listen" ":9896" "peers" (list (printf "%s-gateway-peers.%s:9896" $name $suffix))) }}
{{- end }}
{{- $_ := mergeOverwrite $block (deepCopy $values.cluster) }}
{{- if and (include "binnacle.rollout" .) (not (hasKey $block "allow")) }}
{{- with include "binnacle.allow" . | fromJson }}{{ $_ := set $block "allow" . }}{{ end }}
{{- end }}
{{- $extra := dict "@cluster" $block }}
{{- with dig "extra_config" "router" "health_path" "" $values.config }}{{ $_ := set $extra "router" (dict "health_path" .) }}{{ end }}
{{- merge (dict "version" 3 "extra_config" $extra) (pick $values.config "port" "listen_ip" "tls" "plugin") | toJson }}
{{- end }}

{{/*
A node label that changes with @cluster.allow. The hook waits for pods with another value
to leave, because they may refuse the revision. Pods of a StatefulSet have no such label,
because a node keeps the labels of its enrollment. Without lookup there is none either:
allow may then shrink, and new pods could not become ready before the push.
*/}}
{{- define "binnacle.allowLabel" -}}
{{- if and (include "binnacle.connected" .) (include "binnacle.rollout" .) (eq .Values.gateway.kind "Deployment") -}}
allow={{ include "binnacle.nodeFile" . | fromJson | dig "extra_config" "@cluster" "allow" dict | toJson | sha256sum | trunc 8 }}
{{- end }}
{{- end }}

{{/*
The default of @cluster.allow, as JSON: the variables, mounts and Lua libraries that
gateway.config uses. It never shrinks, because new pods must be able to run the
previous revision until the Job has rolled out the next.
*/}}
{{- define "binnacle.allow" -}}
{{- $text := include "binnacle.revision" . }}
{{- $existing := lookup "v1" "ConfigMap" .Release.Namespace (print (include "binnacle.name" .) "-gateway") }}
{{- $allow := dict }}
{{- if dig "metadata" "annotations" "binnacle/default-allow" "" $existing }}
{{- $allow = get $existing.data "krakend.json" | fromJson | dig "extra_config" "@cluster" "allow" dict }}
{{- end }}
{{- range regexFindAll "\\$\\{env:\\w+" $text -1 }}
{{- $_ := set $allow "env" (append ($allow.env | default list) (trimPrefix "${env:" .) | uniq | sortAlpha) }}
{{- end }}
{{- range .Values.gateway.volumeMounts }}
{{- $path := ternary .mountPath (print (trimSuffix "/" .mountPath) "/") (hasKey . "subPath") }}
{{- if regexMatch (printf "(\"|\\$\\{file:)%s[/\"}]" (trimSuffix "/" .mountPath | regexQuoteMeta)) $text }}
{{- $_ := set $allow "files" (append ($allow.files | default list) $path | uniq | sortAlpha) }}
{{- end }}
{{- end }}
{{- if contains "\"allow_open_libs\": true" $text }}{{ $_ := set $allow "lua_libs" true }}{{ end }}
{{- toJson $allow }}
{{- end }}
