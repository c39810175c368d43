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
