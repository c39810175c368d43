{{/*
"helm upgrade --reuse-values" keeps the defaults of the installed chart, which may lack
newer sections. This fills them in, so every template with such values begins with it.
Other missing keys stay missing, because that is how Helm passes on a null.
*/}}
{{- define "binnacle.addDefaults" -}}
{{- $chart := .Files.Get "files/values.yaml" | fromYaml }}
{{- range list "credentials" "image.digest" "manager.restore" "manager.recover" "manager.ingress" "manager.httpRoute" "gateway.autoscaling" "gateway.rollout" "gateway.ingress" "gateway.httpRoute" }}
{{- $values := $.Values }}
{{- $defaults := $chart }}
{{- range splitList "." . }}
{{- if not (hasKey $values .) }}{{ $_ := set $values . dict }}{{ end }}
{{- $values = get $values . }}
{{- $defaults = get $defaults . }}
{{- end }}
{{- range $key, $default := $defaults }}
{{- if not (hasKey $values $key) }}{{ $_ := set $values $key $default }}{{ end }}
{{- end }}
{{- end }}
{{- end }}

{{/*
"true" if the images are of version 0.1. Their programs know no declared credentials, no
list of members and no unattended push, so they get the objects of the chart 0.1.
*/}}
{{- define "binnacle.oldImages" -}}
{{- if regexMatch "^v?0\\.1($|[^0-9])" (.Values.image.version | default .Values.image.tag | default "") }}
{{- $used := dict "credentials.existingSecret" .Values.credentials.existingSecret "manager.restore" .Values.manager.restore.volume "manager.recover" .Values.manager.recover.label "gateway.rollout" (or .Values.gateway.rollout.manager (eq (toString .Values.gateway.rollout.enabled) "true")) }}
{{- range $name, $value := $used }}
{{- if $value }}{{ fail (printf "%s needs images of 0.2.0 or later: remove it, or raise image.tag" $name) }}{{ end }}
{{- end -}}
true
{{- end }}
{{- end }}
